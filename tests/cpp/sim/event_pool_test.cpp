// Tests the storage of pending events.
#include "electionlab/sim/event_pool.h"

#include <cstdint>
#include <vector>

#include "catch_shim.h"

namespace event_pool_test {

using namespace electionlab;

using Message = std::vector<std::int64_t>;

TEST_CASE("event pool: released entries are reused before the pool grows", "[sim][queue]") {
    EventPool pool(value_type<Message>());
    const EventId first = pool.allocate(), second = pool.allocate();
    pool.release(first);
    pool.release(second);
    CHECK(pool.allocate() == second);
    CHECK(pool.allocate() == first);
    CHECK(pool.allocate() == 2);
    pool.release(second);
    pool.clear();
    CHECK(pool.allocate() == 0);
}

TEST_CASE("event pool: a copy has its own messages and unused entries", "[sim][queue]") {
    EventPool pool(value_type<Message>());
    const EventId event = pool.allocate(), unused = pool.allocate();
    const Message message{1, 2, 3};
    pool.set_message(pool[event], Box(value_type<Message>(), &message).get());
    pool.release(unused);
    EventPool copy = pool;
    pool.release(event);
    CHECK(static_cast<const Message*>(EventPool::message(pool[event]))->empty());
    CHECK(*static_cast<const Message*>(EventPool::message(copy[event])) == message);
    CHECK(copy.allocate() == unused);
}

}  // namespace event_pool_test
