// The catalog finds a protocol by its name. To add a protocol, add it to the list in catalog.cpp.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/core/value.h"
#include "electionlab/node/any_protocol.h"
#include "electionlab/sim/cluster.h"
#include "electionlab/sweep/silences.h"
#include "electionlab/sweep/trials.h"

namespace electionlab {

class TrialRunner;

/// One protocol of the catalog. An entry has factory methods for running the protocol in a single
/// simulation, in a sweep of many simulations, or in the model checker. If an argument is invalid,
/// these methods throw an `InvalidArgument` that names the argument.
class CatalogEntry {
 public:
    /// Creates an entry for the protocol `any`, which must outlive the entry. The optional `large`
    /// is a variant of the same protocol. The entry uses that variant for clusters of more than 64
    /// members.
    explicit CatalogEntry(const AnyProtocol& any, const AnyProtocol* large = nullptr)
        : protocol_(&any), large_(large != nullptr ? large : &any) {}

    /// Creates an entry that shares the ownership of `owned` with all its clusters and runners.
    explicit CatalogEntry(std::shared_ptr<const AnyProtocol> owned)
        : protocol_(owned.get()), large_(protocol_), owned_(std::move(owned)) {}

    /// The protocol's name, messages, state fields and options.
    [[nodiscard]] const Description& describe() const { return protocol_->describe(); }
    /// Validates a dictionary of options for a cluster of `nodes` members, and returns it with the
    /// defaults filled in. Both dictionaries name nodes by their `labels`.
    Value check_options(const Value& options, NodeId nodes, const NodeLabels& labels = {}) const;
    /// Returns a warning message for each option whose value is allowed but risky.
    [[nodiscard]] std::vector<std::string> option_warnings(const Value& options,
                                                           NodeId nodes) const;
    /// Returns the links between the members, in the form of `Topology::to_value`.
    [[nodiscard]] Value topology(const Value& options, NodeId nodes) const;
    [[nodiscard]] Facts facts(const Value& options, NodeId nodes) const;
    /// Creates a cluster at time 0. If `config` has the entry "labels", all nodes in `options`, in
    /// `config` and in later actions are named by these labels.
    [[nodiscard]] std::unique_ptr<Cluster> make_cluster(const Value& options, NodeId nodes,
                                                        const Value& config, bool record) const;
    /// Returns a factory that creates runners. A runner executes trials of `experiment`, where each
    /// trial is one simulation. Each thread calls the factory to get its own runner.
    [[nodiscard]] RunnerFactory make_trials(const Value& options, NodeId nodes, const Value& config,
                                            Experiment experiment) const;
    /// Samples runs with forced silences (see sweep/silences.h).
    [[nodiscard]] silences::Table sample_silences(const Value& options, NodeId nodes,
                                                  const Value& config, const Value& request,
                                                  const std::atomic<bool>& stop) const;
    /// Like `make_trials`, but the factory returns the `TrialRunner` itself.
    [[nodiscard]] std::function<std::shared_ptr<TrialRunner>()> make_runners(
        const Value& options, NodeId nodes, const Value& config, Experiment experiment) const;
    /// Creates the transition rules for the model checker. These rules run the same protocol
    /// handlers as a simulation does.
    [[nodiscard]] std::unique_ptr<check::Rules> make_rules(
        const Value& options, NodeId nodes, const check::RulesRequest& request) const;

    /// The variant of the protocol that the engine runs for a cluster of `nodes` members.
    [[nodiscard]] const AnyProtocol& protocol(NodeId nodes = 1) const {
        return nodes <= max_small_nodes ? *protocol_ : *large_;
    }

 private:
    static constexpr NodeId max_small_nodes = 64;

    [[nodiscard]] std::shared_ptr<const void> read_options(const Value& options, NodeId nodes,
                                                           NodeId limit,
                                                           const NodeLabels& labels = {}) const;

    const AnyProtocol* protocol_;
    const AnyProtocol* large_;
    std::shared_ptr<const AnyProtocol> owned_{};
};

/// All built-in protocols, in the order of the list in catalog.cpp.
std::span<const CatalogEntry> catalog();

/// The protocols whose leaders write to a shared resource (see services/workload.h). Each has the
/// name of its base protocol followed by "_with_workload".
std::span<const CatalogEntry> catalog_with_workload();

/// Finds a protocol by its name. It searches the built-in protocols, their variants with a
/// workload, and the protocols loaded from libraries (see loaded.h). If the name is unknown, it
/// throws an `InvalidArgument` that lists the built-in protocols.
const CatalogEntry& find_protocol(std::string_view name);

}  // namespace electionlab
