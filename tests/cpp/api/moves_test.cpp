// Plays the README's moves through the C++ library, on each row of tests/moves.txt.
#include <algorithm>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "electionlab/catalog/catalog.h"
#include "electionlab/catalog/scenario.h"
#include "electionlab/electionlab.h"
#include "electionlab/protocols/bully/bully.h"

#include "catch_shim.h"

namespace moves_test {

namespace el = electionlab::api;
using el::NodeId, el::no_node, el::Value;
using State = el::Diagnosis::State;

namespace {

Value times(const Value& value, int factor) {
    if (const auto* list = value.get_if<Value::List>()) {
        Value::List scaled;
        for (const Value& each : *list) {
            scaled.push_back(times(each, factor));
        }
        return scaled;
    }
    const double* number = value.get_if<double>();
    return number != nullptr ? Value(*number * factor) : value;
}

struct Row {
    std::string name, x100, crash, partition, pause, check, protocol, options;
    int low = 0, high = 0, scale = 1;

    el::Duration fault_time() const { return el::ms(3 * high * scale); }
    el::Config config() const {
        return {.seed = 1, .one_way_delay = {el::ms(5 * scale), el::ms(10 * scale)}};
    }
};

struct ProtocolOfRow : el::ProtocolChoice {
    explicit ProtocolOfRow(const Row& row) : ProtocolChoice(row.protocol, 3) {
        Value options = el::parse_value(row.options);
        if (row.scale > 1) {
            options = el::find_protocol(row.protocol).check_options(options, 3);
        }
        for (const std::string& key : options.keys()) {
            set(key, key.ends_with("_ms") ? times(options[key], row.scale) : options[key]);
        }
    }
};

std::vector<Row> table() {
    std::vector<Row> rows;
    std::ifstream file(ELECTIONLAB_TESTS_DIR "/moves.txt");
    for (std::string line; std::getline(file, line);) {
        if (line.starts_with('#')) {
            continue;
        }
        Row row;
        std::istringstream cells(line);
        cells >> row.name >> row.x100 >> row.crash >> row.low >> row.high >> row.partition >>
            row.pause >> row.check >> row.protocol;
        if (!std::getline(cells, row.options)) {
            row.protocol = row.name;
            row.options = "{}";
        }
        rows.push_back(row);
        if (row.x100 == "yes") {
            row.scale = 100;
            rows.push_back(row);
        }
    }
    REQUIRE(rows.size() > el::catalog().size());
    return rows;
}

std::string split_brain_after(el::Cluster cluster, const el::Action& fault) {
    const el::Duration before = cluster.metrics().split_brain;
    REQUIRE(cluster.act(fault));
    cluster.run_until_settled();
    const el::Duration settled = cluster.metrics().split_brain;
    cluster.run_for(el::ms(1));
    return cluster.metrics().split_brain > settled ? "lasts" : settled > before ? "ends" : "none";
}

struct RenamedBully : el::ProtocolOf<electionlab::Bully> {
    RenamedBully() : description(ProtocolOf::describe()) {
        el::About& about = description.about;
        about.name = about.base_name = about.family = about.title = "another";
    }
    const el::Description& describe() const override { return description; }

    el::Description description;
};

struct FiveNodesOf : el::ProtocolChoice {
    explicit FiveNodesOf(const el::AnyProtocol& own) : ProtocolChoice(own, 5, Value::Dict{}) {}
};

}  // namespace

TEST_CASE("moves: a wait for a new leader can wait for agreement, and has a limit", "[moves]") {
    el::Cluster cluster(el::Raft(5), {.seed = 7, .initial_leader = 5});
    cluster.act(el::crash("leader"));
    CHECK(cluster.run_until_new_leader({.within = el::ms(20) / 2}) == no_node);
    CHECK(cluster.now().to_ms() == 10);
    el::Cluster patient = cluster;
    const NodeId leader = cluster.run_until_new_leader();
    CHECK(cluster.explain().state == State::disputed);
    CHECK(patient.run_until_new_leader({.agreed = true}) == leader);
    CHECK(patient.explain().state == State::agreed);
}

TEST_CASE("moves: a link with measured delays delivers in order", "[moves]") {
    // One heartbeat in fifty is slow. The followers time out only if the later ones wait for it.
    std::vector<el::Duration> samples(50, el::ms(5));
    samples.insert(samples.end(), 2, el::ms(1000));
    el::Cluster cluster(
        el::Raft(3),
        {.one_way_delay = electionlab::Distribution::empirical(samples), .initial_leader = 1});
    cluster.run_for(el::ms(10'000));
    CHECK(cluster.metrics().candidacies > 0);
}

TEST_CASE("moves: an election, a crash, a partition and a pause end as the table says", "[moves]") {
    for (const Row& row : table()) {
        CAPTURE(row.name, row.scale);
        const bool leads = row.crash != "value";
        el::Cluster cluster(ProtocolOfRow(row), row.config());
        CHECK((cluster.run_until_leader({.agreed = true}) != no_node) == leads);
        CHECK(cluster.explain().state == (leads ? State::agreed : State::decided));
        cluster.run_for(el::Instant{} + row.fault_time() - cluster.now());

        const NodeId old = leads ? cluster.leader() : 1;
        CHECK(split_brain_after(cluster, el::partition({{old}})) == row.partition);
        CHECK(split_brain_after(cluster, el::pause(old, row.fault_time())) == row.pause);

        CHECK(cluster.act(el::crash("leader")) == leads);
        const NodeId successor = cluster.run_until_new_leader();
        CHECK(successor != old);
        CHECK((successor != no_node) == (row.crash == "successor"));
        CHECK((cluster.explain().cause == "elects_once") == (row.crash == "once"));
    }
}

TEST_CASE("moves: trials measure every failover, or are refused if there is none", "[moves]") {
    for (const Row& row : table()) {
        CAPTURE(row.name, row.scale);
        el::Trials trials{.count = 21, .fault = el::crash("leader"), .threads = 1};
        if (row.crash != "successor") {
            CHECK_THROWS_AS(el::run_trials(ProtocolOfRow(row), trials), el::InvalidArgument);
            trials.fault.reset();
        }
        el::TrialTable result = el::run_trials(ProtocolOfRow(row), trials, row.config());
        REQUIRE(std::ranges::count(result.measured, 0) == 0);
        REQUIRE(std::ranges::count(result.censored, 1) == 0);
        std::ranges::sort(result.agreed_ms);
        CHECK(result.agreed_ms[10] >= row.low * row.scale);
        CHECK(result.agreed_ms[10] <= row.high * row.scale);
    }
}

TEST_CASE("moves: a bounded check gives the verdict of the table", "[moves]") {
    for (const Row& row : table()) {
        CAPTURE(row.name, row.scale);
        const el::CheckResult result =
            el::check(ProtocolOfRow(row), {.max_epoch = 2, .max_copies = 1, .max_states = 3000});
        CHECK(result.violated.empty() == (row.check != "broken"));
        CHECK(result.states > 1);
        CHECK((result.with_leader > 0) == (row.check != "deep" && row.crash != "value"));
    }
}

TEST_CASE("moves: a renamed copy of a protocol gives the same trials", "[moves]") {
    const RenamedBully renamed;
    for (const el::Action& fault : {el::crash("leader"), el::pause("leader", el::ms(1000))}) {
        const el::Trials trials{.count = 20, .fault = fault, .threads = 1};
        const auto original = el::run_trials(el::Bully(5), trials);
        const auto copy = el::run_trials(FiveNodesOf(renamed), trials);
        CHECK(copy.old_leader == original.old_leader);
        CHECK(copy.agreed_ms == original.agreed_ms);
        CHECK(copy.elapsed_ms == original.elapsed_ms);
    }
}

TEST_CASE("api: a wait without a quorum ends early, unless a restart is pending", "[api]") {
    el::Cluster cluster(el::Raft(3), {.initial_leader = 1});
    cluster.act(el::crash(1));
    cluster.act(el::crash(2));
    CHECK(cluster.run_until_leader() == no_node);
    CHECK(cluster.run_until_new_leader() == no_node);
    CHECK(cluster.now().to_ms() < 2000);
    CHECK(cluster.metrics().candidacies >= 4);
    cluster.act(el::at(el::ms(30'000), el::restart(2)));
    CHECK(cluster.run_until_new_leader() != no_node);
}

TEST_CASE("api: act returns true for a resignation, and throws if nobody leads", "[api]") {
    const std::vector<el::ProtocolChoice> protocols{el::Raft(5), el::ZkRecipe(5), el::Lease(5)};
    for (const el::ProtocolChoice& protocol : protocols) {
        el::Cluster cluster(protocol, {.seed = 1});
        cluster.run_for(el::ms(1));
        CHECK_THROWS_AS(cluster.act(el::resign()), el::InvalidArgument);
        const NodeId old = cluster.run_until_leader({.agreed = true});
        CHECK(cluster.act(el::resign()));
        const NodeId successor = cluster.run_until_new_leader();
        CHECK(successor != old);
        CHECK(successor != no_node);
    }
}

}  // namespace moves_test
