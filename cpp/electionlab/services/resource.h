// A shared resource that leaders write to, such as a storage system, a scheduler's job list or a
// primary's log. The resource shows the damage of split brain, in which two leaders do the same
// work twice or overwrite each other's results.
//
// Source:      Gray & Cheriton, "Leases" (SOSP 1989), section 2, describe writes that require a
//              lease. Burrows, "The Chubby lock service" (OSDI 2006), section 2.4, describes
//              sequencers that the resource checks. They are now called fencing tokens.
// Modelled:    A leader takes over the resource, learns the next job, works on it for a while and
//              writes the result. The resource may refuse stale tokens, or writes from a leader
//              that has been replaced.
// Left out:    The content of the jobs.
// Assumptions: The resource never loses its disk.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab {

/// The check that the resource makes before it accepts a request.
enum class Fencing : std::uint8_t {
    none,  ///< no check, so every request is accepted
    /// The resource refuses a request whose fencing token is lower than the highest token seen so
    /// far. The fencing token is the leader's epoch.
    token,
    /// The resource gives each leader a number. A new leader first sends a TakeOver request, and
    /// receives the next number in reply. The resource refuses any write that does not carry the
    /// latest number.
    takeover,
};

struct WorkOptions {
    Fencing fencing = Fencing::token;
    // A leader is nearly always in the middle of a job, so nearly any pause delays a write.
    Duration work_interval = ms(2);
    Duration work = ms(48);
    std::int64_t jobs = 0;
    bool keeps_working = false;

    static constexpr std::array cluster_wide{"fencing"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("fencing", self.fencing, "What the resource compares before it accepts a write.");
        option("work_interval_ms", self.work_interval,
               "Time between a leader's write and its next job; above 0.");
        option("work_ms", self.work, "Time a job takes, from its start to its write; above 0.");
        option("jobs", self.jobs,
               "How many jobs each member does in total, or 0 for no limit. With a limit, a member "
               "asks only once to take over. The checker needs a limit to terminate.");
        option("keeps_working", self.keeps_working,
               "Whether a member keeps working after it has lost the leadership, until the "
               "resource refuses one of its writes.");
    }
    void validate() const {
        if (work_interval.ns <= 0) {
            invalid("work_interval_ms", show(work_interval.to_ms()), "must be above 0");
        }
        if (work.ns <= 0) {
            invalid("work_ms", show(work.to_ms()), "must be above 0");
        }
        if (jobs < 0) {
            invalid("jobs", show(jobs), "must be 0 or more");
        }
    }
};

// --- messages between leaders and the resource ---

struct TakeOver {
    Epoch token = 0;  ///< The fencing token, which is the leader's epoch.
    EL_FIELDS(TakeOver, token)
};
struct TakeOverReply {
    Epoch token = 0;
    bool accepted = false;
    /// The sequence number that the resource gave to this takeover. The leader includes it in every
    /// write.
    std::int64_t takeover = 0;
    std::int64_t next_job = 0;
    EL_FIELDS(TakeOverReply, token, accepted, takeover, next_job)
};
struct Write {
    Epoch token = 0;
    std::int64_t takeover = 0;
    std::int64_t job = 0;
    EL_FIELDS(Write, token, takeover, job)
};
struct WriteReply {
    std::int64_t takeover = 0;
    std::int64_t job = 0;
    bool accepted = false;
    std::int64_t next_job = 0;
    EL_FIELDS(WriteReply, takeover, job, accepted, next_job)
};

/// The resource's state, all of which is durable.
struct Resource {
    Fencing fencing = Fencing::token;
    Epoch highest_token = 0;
    NodeId owner = no_node;  ///< The leader that most recently took over the resource.
    Epoch owner_token = 0;
    /// How many times a new leader has taken over the resource. This count is also the sequence
    /// number of the latest takeover.
    std::int64_t takeovers = 0;
    std::int64_t next_job = 1;  ///< the first job that no leader has done
    std::int64_t accepted = 0;  ///< the number of accepted writes
    std::int64_t refused = 0;   ///< the number of refused writes and takeovers
    /// The number of writes that the resource accepted from an old leader after a new leader had
    /// taken over. See `write` for an old leader that has outlasted the new one.
    std::int64_t stale = 0;
    /// The number of an earlier takeover whose leader was the last to use the resource, or 0.
    std::int64_t returned = 0;
    /// The number of accepted writes that repeat a job from an earlier leadership. The earlier
    /// leader may be the same node.
    std::int64_t repeated = 0;
    /// The number of accepted writes whose fencing token was below the highest token seen.
    std::int64_t lower_tokens = 0;
    /// Records which leader did each recent job, starting with the latest job. A leader is
    /// identified by the sequence number that it got when it took over the resource.
    std::vector<std::int64_t> done_by;

    EL_FIELDS(Resource, fencing, highest_token, owner, owner_token, takeovers, next_job, accepted,
              refused, stale, returned, repeated, lower_tokens, done_by)

    TakeOverReply take_over(NodeId from, const TakeOver& request);
    WriteReply write(const Write& write);

 private:
    static constexpr std::size_t remembered_jobs = 8;
};

/// The state of a member's worker. While the member is the leader, its worker does jobs and writes
/// the results to the shared resource.
struct Work {
    bool leads = false;
    /// Whether the resource has refused one of the worker's requests since the node last became
    /// leader.
    bool fenced = false;
    Epoch token = 0;  ///< The fencing token, which is the epoch in which the node became leader.
    /// The sequence number that this leader got when it took over the resource. It is 0 until the
    /// resource has answered.
    std::int64_t takeover = 0;
    std::int64_t job = 0;      ///< the current or next job
    std::int64_t written = 0;  ///< how many writes the worker has sent

    EL_FIELDS(Work, leads, fenced, token, takeover, job, written)
};

}  // namespace electionlab
