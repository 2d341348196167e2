// The built-in protocols, with one setter for each option. docs/protocols/ explains the options.
// Written by dev/generate/cpp_protocols.py; do not edit.
#pragma once

#include "electionlab/api/protocol_choice.h"

// clang-format off
#define EL_SETTER(name, unit, Type) \
    auto& name(const Type& to) { set(#name unit, to); return *this; }

namespace electionlab::api {

struct Raft : ProtocolChoice {
    explicit Raft(NodeId nodes) : ProtocolChoice("raft", nodes) {}
    EL_SETTER(election_timeout, "_ms", Delay)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(timeout_policy, "", std::string)
    EL_SETTER(tick, "_ms", Duration)
    EL_SETTER(candidate_timeout_ms, "", Value::List)
    EL_SETTER(retry_interval, "_ms", Duration)
    EL_SETTER(logs, "", Value::List)
    EL_SETTER(terms, "", Value::List)
    EL_SETTER(allow_impossible, "", bool)
    EL_SETTER(pre_vote, "", bool)
    EL_SETTER(check_quorum, "", bool)
    EL_SETTER(quorum_timeout, "_ms", Duration)
    EL_SETTER(leader_stickiness, "", bool)
    EL_SETTER(stickiness_by_ticks, "", bool)
    EL_SETTER(reads, "", std::string)
    EL_SETTER(clock_drift_bound_ppm, "", std::int64_t)
    EL_SETTER(priorities, "", Value::List)
    EL_SETTER(non_voters, "", Value::List)
    EL_SETTER(witnesses, "", Value::List)
    EL_SETTER(quorum, "", Value)
    EL_SETTER(backoff_limit, "_ms", Duration)
    EL_SETTER(priority_takeover, "", bool)
    EL_SETTER(failure_detector, "", bool)
    EL_SETTER(streams_heartbeats, "", bool)
    EL_SETTER(heartbeats_wait_for_disk, "", bool)
    EL_SETTER(vote_requests_wait_for_disk, "", bool)
    EL_SETTER(election_timer_waits_for_disk, "", bool)
    EL_SETTER(mutations, "", Value::List)
};
struct Bully : ProtocolChoice {
    explicit Bully(NodeId nodes) : ProtocolChoice("bully", nodes) {}
    EL_SETTER(answer_timeout, "_ms", Duration)
    EL_SETTER(coordinator_timeout, "_ms", Duration)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(leader_timeout, "_ms", Delay)
    EL_SETTER(minimum_nodes, "", std::int64_t)
    EL_SETTER(announce_at_once, "", bool)
    EL_SETTER(mutations, "", Value::List)
};
struct Ring : ProtocolChoice {
    explicit Ring(NodeId nodes) : ProtocolChoice("ring", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(ack_timeout, "_ms", Duration)
    EL_SETTER(round_timeout, "_ms", Duration)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(leader_timeout, "_ms", Delay)
    EL_SETTER(shuffle, "", Value)
    EL_SETTER(mutations, "", Value::List)
};
struct LeLann : ProtocolChoice {
    explicit LeLann(NodeId nodes) : ProtocolChoice("le_lann", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(shuffle, "", Value)
};
struct ChangRoberts : ProtocolChoice {
    explicit ChangRoberts(NodeId nodes) : ProtocolChoice("chang_roberts", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(shuffle, "", Value)
};
struct Franklin : ProtocolChoice {
    explicit Franklin(NodeId nodes) : ProtocolChoice("franklin", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(shuffle, "", Value)
};
struct Peterson : ProtocolChoice {
    explicit Peterson(NodeId nodes) : ProtocolChoice("peterson", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(shuffle, "", Value)
    EL_SETTER(variant, "", std::string)
};
struct HirschbergSinclair : ProtocolChoice {
    explicit HirschbergSinclair(NodeId nodes) : ProtocolChoice("hirschberg_sinclair", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(shuffle, "", Value)
};
struct ItaiRodeh : ProtocolChoice {
    explicit ItaiRodeh(NodeId nodes) : ProtocolChoice("itai_rodeh", nodes) {}
    EL_SETTER(order, "", Value::List)
    EL_SETTER(initiators, "", Value::List)
    EL_SETTER(ids, "", std::int64_t)
    EL_SETTER(ring_size, "", std::int64_t)
    EL_SETTER(shuffle, "", Value)
};
struct FloodMax : ProtocolChoice {
    explicit FloodMax(NodeId nodes) : ProtocolChoice("flood_max", nodes) {}
    EL_SETTER(variant, "", std::string)
    EL_SETTER(topology, "", std::string)
    EL_SETTER(edges, "", Value::List)
    EL_SETTER(order, "", Value::List)
    EL_SETTER(columns, "", std::int64_t)
    EL_SETTER(diameter, "", std::int64_t)
    EL_SETTER(round, "_ms", Duration)
};
struct ZkRecipe : ProtocolChoice {
    explicit ZkRecipe(NodeId nodes) : ProtocolChoice("zk_recipe", nodes) {}
    EL_SETTER(session_timeout, "_ms", Duration)
    EL_SETTER(tick, "_ms", Duration)
    EL_SETTER(connect_timeout, "_ms", Delay)
    EL_SETTER(ping_interval, "_ms", Delay)
    EL_SETTER(watch, "", std::string)
    EL_SETTER(step_down_on_disconnect, "", bool)
    EL_SETTER(protected_create, "", bool)
    EL_SETTER(poll_interval, "_ms", Duration)
    EL_SETTER(mutations, "", Value::List)
};
struct ZkLock : ProtocolChoice {
    explicit ZkLock(NodeId nodes) : ProtocolChoice("zk_lock", nodes) {}
    EL_SETTER(session_timeout, "_ms", Duration)
    EL_SETTER(tick, "_ms", Duration)
    EL_SETTER(connect_timeout, "_ms", Delay)
    EL_SETTER(ping_interval, "_ms", Delay)
    EL_SETTER(flavour, "", std::string)
    EL_SETTER(step_down_on_disconnect, "", bool)
    EL_SETTER(fence_timeout, "_ms", Duration)
    EL_SETTER(unfenced, "", std::string)
    EL_SETTER(rejoin_delay, "_ms", Duration)
};
struct Zab : ProtocolChoice {
    explicit Zab(NodeId nodes) : ProtocolChoice("zab", nodes) {}
    EL_SETTER(tick, "_ms", Duration)
    EL_SETTER(init_limit, "", std::int64_t)
    EL_SETTER(sync_limit, "", std::int64_t)
    EL_SETTER(finalize_wait, "_ms", Duration)
    EL_SETTER(min_notification_interval, "_ms", Duration)
    EL_SETTER(max_notification_interval, "_ms", Duration)
    EL_SETTER(connect_retry, "_ms", Duration)
    EL_SETTER(connect_tries, "", std::int64_t)
    EL_SETTER(histories, "", Value::List)
    EL_SETTER(allow_impossible, "", bool)
    EL_SETTER(mutations, "", Value::List)
};
struct GarciaMolina : ProtocolChoice {
    explicit GarciaMolina(NodeId nodes) : ProtocolChoice("garcia_molina", nodes) {}
    EL_SETTER(answer_timeout, "_ms", Duration)
    EL_SETTER(check_interval, "_ms", Duration)
    EL_SETTER(leader_timeout, "_ms", Duration)
};
struct Invitation : ProtocolChoice {
    explicit Invitation(NodeId nodes) : ProtocolChoice("invitation", nodes) {}
    EL_SETTER(check_interval, "_ms", Duration)
    EL_SETTER(answer_timeout, "_ms", Duration)
    EL_SETTER(invitation_timeout, "_ms", Duration)
    EL_SETTER(merge_delay, "_ms", Duration)
    EL_SETTER(leader_timeout, "_ms", Duration)
};
struct Lease : ProtocolChoice {
    explicit Lease(NodeId nodes) : ProtocolChoice("lease", nodes) {}
    EL_SETTER(lease_ttl, "_ms", Duration)
    EL_SETTER(renew_interval, "_ms", Duration)
    EL_SETTER(retry_interval, "_ms", Delay)
    EL_SETTER(clock_drift_bound_ppm, "", std::int64_t)
    EL_SETTER(count_from, "", std::string)
    EL_SETTER(durable_grants, "", bool)
};
struct KubernetesLease : ProtocolChoice {
    explicit KubernetesLease(NodeId nodes) : ProtocolChoice("kubernetes_lease", nodes) {}
    EL_SETTER(lease_duration, "_ms", Duration)
    EL_SETTER(renew_deadline, "_ms", Duration)
    EL_SETTER(retry_period, "_ms", Duration)
    EL_SETTER(jitter_percent, "", std::int64_t)
    EL_SETTER(request_timeout, "_ms", Duration)
    EL_SETTER(release_on_cancel, "", bool)
    EL_SETTER(stable_identity, "", bool)
    EL_SETTER(mutations, "", Value::List)
};
struct EtcdRecipe : ProtocolChoice {
    explicit EtcdRecipe(NodeId nodes) : ProtocolChoice("etcd_recipe", nodes) {}
    EL_SETTER(session_ttl, "_ms", Duration)
    EL_SETTER(count_from, "", std::string)
    EL_SETTER(keep_alive_poll, "_ms", Duration)
    EL_SETTER(deadline_poll, "_ms", Duration)
    EL_SETTER(server_poll, "_ms", Duration)
    EL_SETTER(promote_extend, "_ms", Duration)
    EL_SETTER(retry_interval, "_ms", Duration)
    EL_SETTER(watch_check, "_ms", Duration)
};
struct Paxos : ProtocolChoice {
    explicit Paxos(NodeId nodes) : ProtocolChoice("paxos", nodes) {}
    EL_SETTER(proposers, "", Value::List)
    EL_SETTER(propose_after, "_ms", Delay)
    EL_SETTER(stagger, "_ms", Duration)
    EL_SETTER(values, "", Value::List)
    EL_SETTER(backoff, "_ms", Delay)
    EL_SETTER(round_timeout, "_ms", Duration)
    EL_SETTER(learning, "", std::string)
    EL_SETTER(prepare_quorum, "", Value)
    EL_SETTER(accept_quorum, "", Value)
    EL_SETTER(mutations, "", Value::List)
};
struct MultiPaxos : ProtocolChoice {
    explicit MultiPaxos(NodeId nodes) : ProtocolChoice("multi_paxos", nodes) {}
    EL_SETTER(leader_timeout, "_ms", Delay)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(rank_step, "_ms", Duration)
};
struct Viewstamped : ProtocolChoice {
    explicit Viewstamped(NodeId nodes) : ProtocolChoice("viewstamped", nodes) {}
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(leader_timeout, "_ms", Duration)
    EL_SETTER(view_change_timeout, "_ms", Duration)
    EL_SETTER(retry_interval, "_ms", Duration)
    EL_SETTER(durable_view, "", bool)
};
struct RaftLog : ProtocolChoice {
    explicit RaftLog(NodeId nodes) : ProtocolChoice("raft_log", nodes) {}
    EL_SETTER(election_timeout, "_ms", Delay)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(timeout_policy, "", std::string)
    EL_SETTER(tick, "_ms", Duration)
    EL_SETTER(candidate_timeout_ms, "", Value::List)
    EL_SETTER(retry_interval, "_ms", Duration)
    EL_SETTER(logs, "", Value::List)
    EL_SETTER(terms, "", Value::List)
    EL_SETTER(allow_impossible, "", bool)
    EL_SETTER(pre_vote, "", bool)
    EL_SETTER(check_quorum, "", bool)
    EL_SETTER(quorum_timeout, "_ms", Duration)
    EL_SETTER(leader_stickiness, "", bool)
    EL_SETTER(stickiness_by_ticks, "", bool)
    EL_SETTER(reads, "", std::string)
    EL_SETTER(clock_drift_bound_ppm, "", std::int64_t)
    EL_SETTER(priorities, "", Value::List)
    EL_SETTER(witnesses, "", Value::List)
    EL_SETTER(quorum, "", Value)
    EL_SETTER(backoff_limit, "_ms", Duration)
    EL_SETTER(priority_takeover, "", bool)
    EL_SETTER(failure_detector, "", bool)
    EL_SETTER(streams_heartbeats, "", bool)
    EL_SETTER(heartbeats_wait_for_disk, "", bool)
    EL_SETTER(vote_requests_wait_for_disk, "", bool)
    EL_SETTER(election_timer_waits_for_disk, "", bool)
    EL_SETTER(voters, "", Value::List)
    EL_SETTER(non_voters, "", Value::List)
    EL_SETTER(max_entries, "", std::int64_t)
    EL_SETTER(snapshot_threshold, "", std::int64_t)
    EL_SETTER(successor_backoff, "_ms", Duration)
    EL_SETTER(version, "", std::int64_t)
    EL_SETTER(accepted_versions, "", Value::List)
    EL_SETTER(mutations, "", Value::List)
};
struct HeartbeatElection : ProtocolChoice {
    explicit HeartbeatElection(NodeId nodes) : ProtocolChoice("heartbeat_election", nodes) {}
    EL_SETTER(detector, "", std::string)
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(timeout, "_ms", Duration)
    EL_SETTER(freshness_shift, "_ms", Duration)
    EL_SETTER(freshness_margin, "_ms", Duration)
    EL_SETTER(arrival_window, "", std::int64_t)
    EL_SETTER(phi_threshold, "", double)
    EL_SETTER(phi_window, "", std::int64_t)
    EL_SETTER(phi_min_deviation, "_ms", Duration)
    EL_SETTER(phi_acceptable_pause, "_ms", Duration)
    EL_SETTER(prefers, "", std::string)
    EL_SETTER(partition_handling, "", std::string)
};
struct Swim : ProtocolChoice {
    explicit Swim(NodeId nodes) : ProtocolChoice("swim", nodes) {}
    EL_SETTER(period, "_ms", Duration)
    EL_SETTER(ping_timeout, "_ms", Duration)
    EL_SETTER(proxies, "", std::int64_t)
    EL_SETTER(suspicion_timeout, "_ms", Duration)
    EL_SETTER(retransmissions, "", std::int64_t)
    EL_SETTER(updates_per_message, "", std::int64_t)
    EL_SETTER(round_robin, "", bool)
};
struct Omega : ProtocolChoice {
    explicit Omega(NodeId nodes) : ProtocolChoice("omega", nodes) {}
    EL_SETTER(heartbeat_interval, "_ms", Duration)
    EL_SETTER(timeout, "_ms", Duration)
    EL_SETTER(timeout_increment, "_ms", Duration)
};

}  // namespace electionlab::api

#undef EL_SETTER
