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
#include "electionlab/sweep/trials.h"

namespace electionlab {

/// One protocol of the catalog, with factories for its clusters, trials and checker rules. Each
/// method validates its arguments, and throws `InvalidArgument` with the name of an invalid one.
class CatalogEntry {
 public:
    /// `any` must outlive this entry. If `any` supports only 64 members, `large` may be a variant
    /// of the same protocol for larger clusters.
    explicit CatalogEntry(const AnyProtocol& any, const AnyProtocol* large = nullptr)
        : protocol_(&any), large_(large != nullptr ? large : &any) {}

    /// The protocol's name, messages, state fields and options.
    [[nodiscard]] const Description& describe() const { return protocol_->describe(); }
    /// Validates a dictionary of options for a cluster of `nodes` members, and returns it with the
    /// defaults filled in.
    Value check_options(const Value& options, NodeId nodes) const;
    /// Returns one sentence of warning for each option that is allowed but risky.
    [[nodiscard]] std::vector<std::string> option_warnings(const Value& options,
                                                           NodeId nodes) const;
    /// Creates a cluster at time 0.
    [[nodiscard]] std::unique_ptr<Cluster> make_cluster(const Value& options, NodeId nodes,
                                                        const Value& config, bool record) const;
    /// Returns a factory for objects that run trials of `experiment`. Each thread calls the factory
    /// to get its own runner.
    [[nodiscard]] RunnerFactory make_trials(const Value& options, NodeId nodes, const Value& config,
                                            Experiment experiment) const;
    /// Creates the transition rules for the model checker, which run the same handlers as a
    /// simulation.
    [[nodiscard]] std::unique_ptr<check::Rules> make_rules(
        const Value& options, NodeId nodes, const check::RulesRequest& request) const;

    /// The variant of the protocol that the engine runs for a cluster of `nodes` members.
    [[nodiscard]] const AnyProtocol& protocol(NodeId nodes = 1) const {
        return nodes <= small ? *protocol_ : *large_;
    }

 private:
    static constexpr NodeId small = 64;

    [[nodiscard]] std::shared_ptr<const void> read_options(const Value& options, NodeId nodes,
                                                           NodeId limit) const;

    const AnyProtocol* protocol_;
    const AnyProtocol* large_;
};

/// All built-in protocols, in the order of the list in catalog.cpp.
std::span<const CatalogEntry> catalog();

/// The protocols whose leaders write to a shared resource (see services/workload.h). Each has the
/// name of its base protocol followed by "_with_workload".
std::span<const CatalogEntry> catalog_with_workload();

/// Finds a built-in protocol, a variant with a workload, or a loaded protocol (see loaded.h) by its
/// name. If there is none, it throws `InvalidArgument` with the names of the built-in protocols.
const CatalogEntry& find_protocol(std::string_view name);

}  // namespace electionlab
