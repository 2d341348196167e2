// Compares the engine's event loop with bare loops that do the same queue operations with a trivial
// handler. The bare loops use the engine's own queue, the standard library's binary heap and a
// calendar queue, and the fastest of them is the baseline. The measurements are interleaved and
// reported as a ratio, because absolute speeds vary with the machine.
//
//     engine_loop [rounds [milliseconds of one measurement]]
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <memory>
#include <queue>
#include <utility>
#include <vector>

#include "electionlab/catalog/catalog.h"
#include "electionlab/core/random.h"
#include "electionlab/sim/event_queue.h"
#include "electionlab/sim/simulation.h"
#include "electionlab/sweep/trial_runner.h"

namespace {

using namespace electionlab;

/// Repeats `work`, which returns its number of events, for about `ms` milliseconds. Returns the
/// events per second of CPU time, which other programs disturb less than wall time.
double rate(double ms, const std::function<std::int64_t()>& work) {
    std::int64_t events = 0;
    const std::clock_t start = std::clock();
    double elapsed = 0;
    do {
        events += work();
        elapsed = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
    } while (elapsed * 1e3 < ms);
    return static_cast<double>(events) / elapsed;
}

class BinaryHeap {
 public:
    [[nodiscard]] const QueueKey& top() const { return heap_.top(); }
    void pop() { heap_.pop(); }
    void push(QueueKey key) { heap_.push(key); }

 private:
    struct Later {
        bool operator()(const QueueKey& a, const QueueKey& b) const { return b.before(a); }
    };
    std::priority_queue<QueueKey, std::vector<QueueKey>, Later> heap_;
};

/// A calendar queue (Brown 1988): a ring of buckets ("days") that spans more than the longest
/// delay, each holding a sorted list. It needs a known bound on delays, so the engine cannot use
/// it.
class Calendar {
 public:
    explicit Calendar(std::uint32_t pending) : chain_(pending) {
        while ((std::int64_t{10'000'000} >> day_bits_) > pending) {
            ++day_bits_;
        }
        std::size_t days = 16;
        while (static_cast<std::int64_t>(days) << day_bits_ < 20'000'000) {
            days *= 2;
        }
        days_.assign(days, none);
    }
    [[nodiscard]] const QueueKey& top() {
        while (days_[today_] == none) {
            today_ = (today_ + 1) & (days_.size() - 1);
        }
        return chain_[days_[today_]].key;
    }
    void pop() { days_[today_] = chain_[days_[today_]].next; }
    void push(QueueKey key) {
        std::uint32_t* at =
            &days_[static_cast<std::size_t>(key.at >> day_bits_) & (days_.size() - 1)];
        while (*at != none && chain_[*at].key.before(key)) {
            at = &chain_[*at].next;
        }
        chain_[key.slot()] = {key, *at};
        *at = key.slot();
    }

 private:
    static constexpr std::uint32_t none = ~std::uint32_t{0};
    struct Link {
        QueueKey key;
        std::uint32_t next = none;
    };
    std::vector<Link> chain_;
    std::vector<std::uint32_t> days_;
    int day_bits_ = 0;
    std::size_t today_ = 0;
};

/// The baseline loop. It pops the earliest event, touches its body, draws a delay and pushes a new
/// event.
template <class Queue>
class BareLoop {
 public:
    explicit BareLoop(std::uint32_t pending, Queue queue = {})
        : queue_(std::move(queue)), bodies_(pending) {
        for (std::uint32_t slot = 0; slot < pending; ++slot) {
            push(Instant{}, slot);
        }
    }
    std::int64_t run(std::int64_t events) {
        for (std::int64_t i = 0; i < events; ++i) {
            const QueueKey key = queue_.top();
            queue_.pop();
            ++bodies_[key.slot()];
            check_ += static_cast<std::uint64_t>(key.at) ^ key.order_and_slot;
            push(Instant{key.at}, key.slot());
        }
        return events;
    }
    /// A checksum of the order of events, which must be the same for all queues.
    [[nodiscard]] std::uint64_t check() const { return check_; }

 private:
    void push(Instant now, std::uint32_t slot) {
        const Duration delay{uniform_integer(stream_.word(order_), 5'000'000, 10'000'000)};
        queue_.push(QueueKey::make(now + delay, order_++, slot));
    }

    Queue queue_;
    std::vector<std::int64_t> bodies_;
    RandomStream stream_ = random_stream(trial_key(1, 0), 1, Purpose::network);
    std::uint64_t order_ = 1, check_ = 0;
};

Simulation make_raft(NodeId nodes, NodeId initial_leader) {
    auto config = std::make_shared<SimulationConfig>();
    config->seed = 1;
    config->initial_leader = initial_leader;
    const AnyProtocol& raft = find_protocol("raft").protocol(nodes);
    return {raft, raft.read_options(Value::Dict{}, nodes), nodes, config};
}

double heartbeats(double ms, Simulation& simulation) {
    return rate(ms, [&] {
        const std::int64_t before = simulation.steps();
        simulation.run(Instant::never(), 20'000);
        return simulation.steps() - before;
    });
}

struct Rates {
    std::vector<double> values;
    [[nodiscard]] double quantile(double q) const {
        std::vector<double> sorted = values;
        std::sort(sorted.begin(), sorted.end());
        return sorted[static_cast<std::size_t>(q * static_cast<double>(sorted.size() - 1) + 0.5)];
    }
};

/// Measures the engine with `count` nodes against the three bare loops with twice as many pending
/// events.
struct Comparison {
    explicit Comparison(NodeId count)
        : nodes(count),
          engine(make_raft(count, 1)),
          own(2 * count),
          binary(2 * count),
          calendar(2 * count, Calendar(2 * count)) {}

    void round(double ms) {
        rates[1].values.push_back(rate(ms, [&] { return own.run(20'000); }));
        rates[0].values.push_back(heartbeats(ms, engine));
        rates[2].values.push_back(rate(ms, [&] { return binary.run(20'000); }));
        rates[3].values.push_back(rate(ms, [&] { return calendar.run(20'000); }));
    }
    void print() const {
        const char* names[] = {"engine", "its queue", "binary heap", "calendar"};
        std::size_t best = 1;
        std::printf("Raft, %4u nodes:", nodes);
        for (std::size_t i = 0; i < 4; ++i) {
            best = i > 0 && rates[i].quantile(0.5) > rates[best].quantile(0.5) ? i : best;
            std::printf("%s %s %.1f (%.1f to %.1f)", i > 0 ? ";" : "", names[i],
                        rates[i].quantile(0.5) / 1e6, rates[i].quantile(0) / 1e6,
                        rates[i].quantile(1) / 1e6);
        }
        Rates ratio;
        for (std::size_t i = 0; i < rates[0].values.size(); ++i) {
            ratio.values.push_back(rates[0].values[i] / rates[best].values[i]);
        }
        std::printf("\n  engine / %s: %.2f (%.2f to %.2f), goal %.1f\n", names[best],
                    ratio.quantile(0.5), ratio.quantile(0), ratio.quantile(1),
                    nodes == 5 ? 0.6 : 0.4);
    }

    NodeId nodes;
    Simulation engine;
    BareLoop<EventQueue> own;
    BareLoop<BinaryHeap> binary;
    BareLoop<Calendar> calendar;
    Rates rates[4];
};

/// Whether all queues pop events in the same order. Otherwise the comparison would be unfair.
bool same_order(std::uint32_t pending) {
    BareLoop<EventQueue> own(pending);
    BareLoop<BinaryHeap> binary(pending);
    BareLoop<Calendar> calendar(pending, Calendar(pending));
    own.run(100'000);
    binary.run(100'000);
    calendar.run(100'000);
    return own.check() == binary.check() && own.check() == calendar.check();
}

}  // namespace

int main(int argc, char** argv) {
    const int rounds = argc > 1 ? std::atoi(argv[1]) : 9;
    const double ms = argc > 2 ? std::atof(argv[2]) : 200;
    for (const std::uint32_t pending : {10U, 200U, 2000U}) {
        if (!same_order(pending)) {
            std::fprintf(stderr, "the queues differ with %u events\n", pending);
            return 1;
        }
    }

    Comparison five(5);
    Comparison hundred(100), thousand(1000);
    Rates crashes;
    TrialTable table;
    table.resize(200);
    std::int64_t next_trial = 0;
    const std::atomic<bool> cancelled{false};
    std::atomic<std::int64_t> finished{0};
    Experiment experiment = Experiment::leader_crash({Duration{0}, electionlab::ms(25)});
    experiment.prepare({.actors = 5});
    TrialRunner crash(make_raft(5, 1), std::make_shared<const Experiment>(experiment));
    for (int i = 0; i < rounds; ++i) {
        five.round(ms);
        crashes.values.push_back(rate(ms, [&] {
            crash.run(next_trial, 200, table, 0, cancelled, finished);
            next_trial += 200;
            return std::int64_t{200};
        }));
        hundred.round(ms);
        thousand.round(ms);
    }
    std::printf(
        "Heartbeats, invariants on, not recorded, beside bare event loops; one thread, %d "
        "interleaved rounds:\nmillions of events a second, median (range)\n",
        rounds);
    five.print();
    hundred.print();
    thousand.print();
    std::printf("Leader-crash trials, 5 nodes, in C++: %.0f k/s (%.0f to %.0f)\n",
                crashes.quantile(0.5) / 1e3, crashes.quantile(0) / 1e3, crashes.quantile(1) / 1e3);
    return 0;
}
