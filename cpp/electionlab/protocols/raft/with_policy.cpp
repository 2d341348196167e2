#include "electionlab/protocols/raft/with_policy.h"

#include <string>

namespace electionlab {

MemoryWithPolicy::MemoryWithPolicy(const ValueType& raft, const ValueType& policy)
    : ValueType(raft.size() + sizeof(Own) + policy.size(),
                raft.is_trivial() && policy.is_trivial()),
      raft_(&raft),
      policy_(&policy) {}

void MemoryWithPolicy::reset_policy(void* memory) const {
    own(memory) = {};
    policy_->destroy(policy(memory));
    policy_->create(policy(memory));
}

void MemoryWithPolicy::create(void* at) const {
    raft_->create(at);
    ::new (static_cast<void*>(&own(at))) Own{};
    policy_->create(policy(at));
}

void MemoryWithPolicy::destroy(void* value) const {
    raft_->destroy(value);
    policy_->destroy(policy(value));
}

void MemoryWithPolicy::assign(void* to, const void* from) const {
    raft_->assign(to, from);
    own(to) = own(from);
    policy_->assign(policy(to), policy(from));
}

EL_SMALL bool MemoryWithPolicy::equal(const void* a, const void* b) const {
    return raft_->equal(a, b) && own(a) == own(b) && policy_->equal(policy(a), policy(b));
}

EL_SMALL void MemoryWithPolicy::hash(std::uint64_t& hash, const void* value) const {
    raft_->hash(hash, value);
    hash_into(hash, own(value));
    policy_->hash(hash, policy(value));
}

EL_SMALL Value MemoryWithPolicy::to_value(const void* value) const {
    Value::Dict fields = *raft_->to_value(value).get_if<Value::Dict>();
    fields.emplace_back("timeout_policy", policy_->to_value(policy(value)));
    return fields;
}

namespace {

[[noreturn]] EL_SMALL void refuse_policy_timeout(const TimerSpec& timer, const std::string& rule) {
    const bool is_shaped = timer.policy == TimeoutPolicy::from_distribution;
    const RandomTimeout timeout{timer.min, timer.max, is_shaped ? timer.distribution : nullptr};
    invalid("timeout_policy.timeout()", show(timeout.to_value()), rule);
}

}  // namespace

void check_policy_timeout(const TimerSpec& timer, const RaftOptions& options) {
    const bool is_shaped = timer.policy == TimeoutPolicy::from_distribution;
    if (const char* rule = options.broken_rule({timer.min, timer.max}, is_shaped)) {
        refuse_policy_timeout(timer, rule);
    }
}

EL_SMALL void refuse_timeout_within_lease(const TimerSpec& timer, const RaftOptions& options) {
    refuse_policy_timeout(timer, "with reads='lease', a follower must wait at least " +
                                     show(options.election_timeout.min.to_ms()) +
                                     " ms, the minimum of election_timeout_ms, because the "
                                     "leader's lease relies on it");
}

}  // namespace electionlab
