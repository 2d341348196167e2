// Every protocol by name, ready to be run. The list stands in catalog.cpp; a new protocol adds one
// line there.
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

/// A protocol and what can be done with it. Arguments are checked; `InvalidArgument` names a bad
/// one.
class CatalogEntry {
 public:
    /// `any` must outlive it. `large` is the same protocol with room for more than 64 members, if
    /// the first has none.
    explicit CatalogEntry(const AnyProtocol& any, const AnyProtocol* large = nullptr)
        : protocol_(&any), large_(large != nullptr ? large : &any) {}

    /// What the protocol is: names, fields, options.
    [[nodiscard]] const Description& describe() const { return protocol_->describe(); }
    /// Checks options (a dictionary) for so many nodes and returns them whole, defaults filled in.
    Value check_options(const Value& options, NodeId nodes) const;
    /// What a user should know of options that are allowed; one sentence each.
    [[nodiscard]] std::vector<std::string> option_warnings(const Value& options,
                                                           NodeId nodes) const;
    /// A cluster at time 0.
    [[nodiscard]] std::unique_ptr<Cluster> make_cluster(const Value& options, NodeId nodes,
                                                        const Value& config, bool record) const;
    /// Makes runners of trials, one for each thread.
    [[nodiscard]] RunnerFactory make_trials(const Value& options, NodeId nodes, const Value& config,
                                            Experiment experiment) const;
    /// What the checker explores: the same handlers.
    [[nodiscard]] std::unique_ptr<check::Rules> make_rules(
        const Value& options, NodeId nodes, const check::RulesRequest& request) const;

    /// What the engine runs with so many members.
    [[nodiscard]] const AnyProtocol& protocol(NodeId nodes = 1) const {
        return nodes <= small ? *protocol_ : *large_;
    }

 private:
    static constexpr NodeId small = 64;

    [[nodiscard]] std::shared_ptr<const void> read_options(const Value& options, NodeId nodes,
                                                           NodeId most) const;

    const AnyProtocol* protocol_;
    const AnyProtocol* large_;
};

/// All protocols, in the order of the list.
std::span<const CatalogEntry> catalog();

/// Protocols with a resource that their leaders work on (services/workload.h), each under its
/// protocol's name and "_with_workload".
std::span<const CatalogEntry> catalog_with_workload();

/// The entry of that name in either list, or a loaded one (loaded.h); `InvalidArgument` lists the
/// names of all protocols.
const CatalogEntry& find_protocol(std::string_view name);

}  // namespace electionlab
