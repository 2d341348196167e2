#include "electionlab/node/facts.h"

#include "electionlab/core/enums.h"
#include "electionlab/core/inlining.h"

namespace electionlab {

EL_SMALL Value Facts::to_value() const {
    const auto time = [](Duration span) { return span.ns > 0 ? Value(span.to_ms()) : Value(); };
    const auto name = [](const std::string& text) { return text.empty() ? Value() : Value(text); };
    Value::List periods_ms;
    for (const Duration period : periods) {
        periods_ms.emplace_back(period.to_ms());
    }
    return Value::Dict{{"usual_leader", enum_name(usual_leader)},
                       {"needs_election", needs_election},
                       {"heartbeat_interval_ms", time(heartbeat_interval)},
                       {"streams_heartbeats", streams_heartbeats},
                       {"time_scale_ms", time(time_scale)},
                       {"election_time_ms", time(election_time)},
                       {"learning_time_ms", time(learning_time)},
                       {"detection_timer", name(detection_timer)},
                       {"resign_command", name(resign_command)},
                       {"success", enum_name(success)},
                       {"drawn_option", name(drawn_option)},
                       {"members_talk", members_talk},
                       {"timeouts_grow", timeouts_grow},
                       {"timers_drift", timers_drift},
                       {"periods_ms", std::move(periods_ms)},
                       {"leader_check_period_ms", time(leader_check_period)},
                       {"reply_timeout_ms", time(reply_timeout.length)},
                       {"reply_timeout_option", name(std::string(reply_timeout.option))},
                       {"deadlines_ms", Value::Dict{{"heartbeat", time(deadlines.heartbeat)},
                                                    {"reply", time(deadlines.reply)},
                                                    {"renewal", time(deadlines.renewal)},
                                                    {"request", time(deadlines.request)}}},
                       {"deadline_misses", Value::Dict{{"heartbeat", deadlines.heartbeat_misses},
                                                       {"reply", deadlines.reply_misses}}}};
}

}  // namespace electionlab
