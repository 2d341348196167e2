// The WebAssembly entry points for the debugger when it runs in a saved HTML page. Each instance of
// the WebAssembly module holds one debugger session.
//
// The caller, web/engine.js, builds a request by pushing values onto a stack. It then calls
// `answer` and reads the reply as JSON. This file handles the requests "open", "start", "journal",
// "export" and "trials". The session handles all other requests.
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>

#include "electionlab/catalog/catalog.h"
#include "electionlab/catalog/loaded.h"
#include "electionlab/core/errors.h"
#include "electionlab/debugger/session.h"

#define EL_EXPORT(name) extern "C" __attribute__((used, export_name(#name)))

namespace electionlab {

// Always returns nullptr, because a debugger in a saved HTML page cannot load protocol libraries.
const CatalogEntry* find_loaded(std::string_view) { return nullptr; }

namespace {

Value::List stack;
std::string buffer;  // passes text between JavaScript and C++
Value header;        // the header of the trace file that was opened
std::optional<debugger::Session> session;

// Returns a copy of a dictionary in which the entries of `changes` replace those of the same name.
Value updated(const Value& dict, const Value& changes) {
    Value::Dict result = *dict.get_if<Value::Dict>();
    for (auto& [key, value] : result) {
        if (const Value* changed = changes.find(key)) {
            value = *changed;
        }
    }
    return result;
}

NodeId nodes_in(Reader& in) { return static_cast<NodeId>(in.integer("nodes", 0, 1, max_nodes)); }

std::unique_ptr<Cluster> cluster_of_header() {
    Reader protocol(header["protocol"], "protocol");
    return find_protocol(protocol.text("name", ""))
        .make_cluster(protocol.take("options"), nodes_in(protocol), header["config"], true);
}

// Opens a trace file by replaying the run that its header describes, and starts a debugger session
// on that run. Throws if the hash of the replay differs from the hash in the header.
Value open_trace(const Value& request) {
    header = request["trace"];
    Reader file(header, "trace");
    auto cluster = cluster_of_header();
    cluster->replay(journal_from_value(header["journal"], cluster->scope()),
                    file.integer("events", 0, 0, INT64_MAX),
                    Instant{file.integer("end_ns", 0, 0, INT64_MAX)});
    const Value hash = cluster->trace().hash_text();
    if (hash != header["hash"]) {
        invalid("hash", show(header["hash"]),
                "the replay gives " + show(hash) +
                    ", so the trace was altered or comes from another version of the engine");
    }
    const Value reply = Value::Dict{{"hash", hash}, {"events", cluster->steps()}};
    cluster->seek(0);
    session.emplace(std::move(cluster), request["options"]);
    return reply;
}

// Starts a debugger session on a new run at time 0. The request has the header of a trace file, in
// which the options and the configuration may leave out their defaults.
Value start_run(const Value& request) {
    session.reset();
    header = request["trace"];
    auto cluster = cluster_of_header();
    const Value& protocol = header["protocol"];
    const Value options =
        find_protocol(*protocol["name"].get_if<std::string>())
            .check_options(protocol["options"], cluster->members(), cluster->labels());
    header = updated(header,
                     Value::Dict{{"protocol", updated(protocol, Value::Dict{{"options", options}})},
                                 {"config", cluster->config().to_value()}});
    session.emplace(std::move(cluster), request["options"]);
    return Value::Dict{};
}

// Returns the journal of a cluster up to its step `last`.
Value journal_of(const Cluster& cluster, std::int64_t last) {
    auto journal = cluster.journal();
    // An action is itself the step after `after_step`.
    std::erase_if(journal,
                  [&](const JournalEntry& e) { return e.after_step + (e.action ? 1 : 0) > last; });
    return cluster.labels().labelled(journal_to_value(journal));
}

// Returns the text of a trace file, without its checksum, for the debugger's current branch. A
// branch is one of the alternative runs that the user has explored. The trace ends at the
// moment that the request names (see `Session::shown`).
Value export_trace(const Value& request) {
    const auto cluster = session->shown(request);
    const Trace trace = cluster->trace();
    const Value first =
        updated(header, Value::Dict{{"rows", std::uint64_t{trace.size()}},
                                    {"hash", trace.hash_text()},
                                    {"journal", journal_of(*cluster, cluster->steps())},
                                    {"events", cluster->steps()},
                                    {"end_ns", cluster->now().ns}});
    std::string text = first.to_json() + "\n";
    for (std::size_t i = 0; i < trace.size(); ++i) {
        text += trace.json(trace.row(i)) + "\n";
    }
    return Value::Dict{{"text", std::move(text)}};
}

// Runs trials of one point of a sweep, and returns a list for each of the request's `metrics`.
Value run_trials(const Value& request) {
    Reader in(request, "trials");
    const RunnerFactory factory =
        find_protocol(in.text("protocol", ""))
            .make_trials(request["options"], nodes_in(in), request["config"],
                         Experiment::from_value(request["experiment"]));
    const std::int64_t count = in.integer("count", 0, 0, 100'000);
    const TrialTable table =
        run_sequentially(factory, in.integer("first", 0, 0, INT32_MAX), count, count, {});
    const auto* wanted = request["metrics"].get_if<Value::List>();
    Value::Dict columns;
    TrialTable::for_each(table, [&](std::string_view name, const auto& column) {
        if (wanted != nullptr && std::ranges::count(*wanted, Value(name)) > 0) {
            Value::List values;
            for (const auto value : column) {
                values.emplace_back(static_cast<double>(value));
            }
            columns.emplace_back(name, std::move(values));
        }
    });
    return columns;
}

Value reply_to(const Value& request) {
    const Value& what = request["do"];
    if (what == Value("open")) {
        return open_trace(request);
    }
    if (what == Value("start")) {
        return start_run(request);
    }
    if (what == Value("trials")) {
        return run_trials(request);
    }
    EL_ASSERT(session.has_value());
    if (what == Value("journal")) {
        const debugger::Branch& branch = session->branch();
        return Value::Dict{{"journal", journal_of(*branch.cluster, branch.last())}};
    }
    return what == Value("export") ? export_trace(request) : session->answer(request);
}

}  // namespace

EL_EXPORT(text_buffer) char* text_buffer(std::size_t size) {
    buffer.resize(size);
    return buffer.data();
}
EL_EXPORT(push_text) void push_text() { stack.emplace_back(buffer); }
EL_EXPORT(push_null) void push_null() { stack.emplace_back(); }
EL_EXPORT(push_bool) void push_bool(bool value) { stack.emplace_back(value); }
EL_EXPORT(push_whole) void push_whole(std::int64_t value) { stack.emplace_back(value); }
EL_EXPORT(push_number) void push_number(double value) { stack.emplace_back(value); }
EL_EXPORT(stack_size) std::size_t stack_size() { return stack.size(); }

// Pops the values from position `first` to the top of the stack, and pushes one list that holds
// them. If `as_dict` is true, it reads the values as alternating keys and values, and pushes a
// dictionary instead.
EL_EXPORT(collect) void collect(std::size_t first, bool as_dict) {
    Value::List list(stack.begin() + first, stack.end());
    Value::Dict dict;
    for (std::size_t i = 0; as_dict && i < list.size(); i += 2) {
        dict.emplace_back(*list[i].get_if<std::string>(), std::move(list[i + 1]));
    }
    stack.resize(first);
    stack.push_back(as_dict ? Value(std::move(dict)) : Value(std::move(list)));
}

EL_EXPORT(answer) const char* answer() {
    try {
        buffer = reply_to(stack.back()).to_json();
    } catch (const std::exception& error) {
        buffer = Value(Value::Dict{{"error", error.what()}}).to_json();
    }
    stack.clear();
    return buffer.c_str();
}

}  // namespace electionlab

#ifdef EL_OLD_LIBRARY
// Writes the result of JavaScript's `value.toExponential()` to `text`. That form has the fewest
// digits that identify the value.
extern "C" __attribute__((import_module("page"), import_name("exponential"))) void
write_exponential(double value, char* text);

// Implements `std::to_chars` for doubles, which emscripten's old standard library lacks. Trace
// hashes depend on the output, so this function follows the C++ standard exactly. In fixed
// notation, it does so only below 1e15, which is all that the engine needs.
std::to_chars_result std::to_chars(char* first, char*, double value, chars_format format) {
    char text[32] = {};
    write_exponential(std::fabs(value), text);
    std::string scientific = text;
    const std::size_t e = scientific.find('e');
    const int point = std::atoi(text + e + 1) + 1;
    if (scientific.size() == e + 3) {
        scientific.insert(e + 2, "0");
    }
    std::string fixed = scientific.substr(0, e);
    std::erase(fixed, '.');
    if (point <= 0) {
        fixed = "0." + std::string(-point, '0') + fixed;
    } else if (point < std::ssize(fixed)) {
        fixed.insert(point, ".");
    } else {
        fixed.resize(point, '0');
    }
    const std::string best =
        (std::signbit(value) ? "-" : "") + (format == chars_format::fixed ? fixed : scientific);
    return {std::copy(best.begin(), best.end(), first), {}};
}
#endif
