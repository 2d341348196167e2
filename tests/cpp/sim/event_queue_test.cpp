#include "electionlab/sim/event_queue.h"

#include <algorithm>
#include <set>
#include <vector>

#include "electionlab/core/random.h"

#include "catch_shim.h"

namespace event_queue_test {

using namespace electionlab;

namespace {

struct Earlier {
    bool operator()(const QueueKey& a, const QueueKey& b) const { return a.before(b); }
};

}  // namespace

TEST_CASE("event queue: keys come out by time, and then by sequence number", "[sim][queue]") {
    const std::uint64_t seed = GENERATE(range(1u, 41u));
    CAPTURE(seed);
    EventQueue queue;
    std::set<QueueKey, Earlier> reference;
    std::uint64_t order = 1, draw = 0;
    const auto next = [&](std::int64_t low, std::int64_t high) {
        return uniform_integer(RandomStream{seed}.word(draw++), low, high);
    };
    const auto same_first = [&] {
        return queue.empty() == reference.empty() &&
               (reference.empty() ||
                (queue.top().at == reference.begin()->at &&
                 queue.top().order_and_event == reference.begin()->order_and_event));
    };
    std::int64_t now = 0, longest = 0;  // `longest` is the largest delay in this phase
    int pushes = 0;
    std::vector<std::uint32_t> events;
    for (int i = 0; i < 20'000; ++i) {
        // Start a new phase, with delays from 0 to days, in which the queue grows or shrinks.
        if (i % 2500 == 0) {
            const std::int64_t scales[] = {0,          15,          1000,
                                           10'000'000, 400'000'000, 1'000'000'000'000'000};
            longest = scales[next(0, 5)];
            pushes = static_cast<int>(next(3, 6));
        }
        const auto what = next(0, 9);
        if (what < pushes) {
            const auto event = static_cast<std::uint32_t>(i);
            const bool is_far = next(0, 999) == 0;
            const Instant at = is_far ? Instant::never() : Instant{now + next(0, longest)};
            const QueueKey key = QueueKey::make(at, order++, event);
            queue.push(key);
            reference.insert(key);
            events.push_back(event);
        } else if (what < 9 && !reference.empty()) {
            now = std::min(queue.top().at, std::int64_t{1} << 60);
            queue.pop();
            reference.erase(reference.begin());
        } else if (!events.empty()) {  // remove a random key, which may already be gone
            const auto pick =
                static_cast<std::size_t>(next(0, static_cast<std::int64_t>(events.size()) - 1));
            const auto event = events[pick];
            const auto found = std::find_if(reference.begin(), reference.end(),
                                            [&](const QueueKey& k) { return k.event() == event; });
            REQUIRE(queue.remove(event) == (found != reference.end()));
            if (found != reference.end()) {
                reference.erase(found);
            }
        }
        if (i % 1000 == 999) {
            const EventQueue copied(queue);
            queue = copied;
            const auto keys = queue.keys();
            REQUIRE(std::equal(keys.begin(), keys.end(), reference.begin(), reference.end(),
                               [](const QueueKey& a, const QueueKey& b) {
                                   return a.at == b.at && a.order_and_event == b.order_and_event;
                               }));
        }
        if (i % 7000 == 6999 && seed % 2 == 0) {  // as between two trials
            queue.clear();
            reference.clear();
            events.clear();
            now = 0;
        }
        REQUIRE(queue.size() == reference.size());
        REQUIRE(same_first());
    }
    while (!reference.empty()) {
        REQUIRE(same_first());
        queue.pop();
        reference.erase(reference.begin());
    }
    CHECK(queue.empty());
}

TEST_CASE("event queue: a key stores its time, sequence number and event without overlap",
          "[sim][queue]") {
    const auto key = QueueKey::make(Instant{-5}, (std::uint64_t{1} << 40) - 1, (1U << 24) - 1);
    CHECK(key.at == -5);
    CHECK(key.order() == (std::uint64_t{1} << 40) - 1);
    CHECK(key.event() == (1U << 24) - 1);
}

}  // namespace event_queue_test
