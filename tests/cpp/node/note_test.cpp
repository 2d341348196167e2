// Notes: their ids, fields and sentences.
#include "electionlab/node/note.h"

#include <string>

#include "catch_shim.h"

using namespace electionlab;

namespace {

std::string stored(const Note& note) {
    Value::Dict row;
    note.add_to(row);
    return Value(row).to_json();
}

// Whether the compiler accepts a format with this many arguments, of which the first is a NodeId.
template <auto Format, std::size_t Arguments>
concept Compiles = requires {
    typename std::bool_constant<(detail::check_note(Format.text, Arguments, 1), true)>;
};

template <std::size_t Size>
struct Literal {
    constexpr Literal(const char (&literal)[Size]) {
        for (std::size_t i = 0; i < Size; ++i) {
            text[i] = literal[i];
        }
    }
    char text[Size]{};
};

}  // namespace

TEST_CASE("note: a trace stores the id and the fields, and marks the nodes", "[node][note]") {
    const Note note("[grants_vote] votes in term {term} for node {candidate:node}", 7, NodeId{2});
    CHECK(note.sentence() == "votes in term 7 for node 2");
    CHECK(stored(note) == R"({"note": "grants_vote", "fields": {"candidate": 2, "term": 7}, )"
                          R"("node_fields": ["candidate"]})");
}

TEST_CASE("note: a new sentence may mention the fields in another order", "[node][note]") {
    CHECK(stored({"[grants_vote] votes in term {term} for node {candidate:node}", 7, NodeId{2}}) ==
          stored({"[grants_vote] gives {candidate:node} its vote of term {term}", NodeId{2}, 7}));
}

TEST_CASE("note: free text is shown as it is, and is not stored", "[node][note]") {
    CHECK(Note("keeps {{braces}").sentence() == "keeps {braces}");
    CHECK(stored({"gives up"}) == R"({"note": "free_text"})");
    const std::string text = "[no_id] {no_field} {{}} {";
    const std::string format = free_text_format(text);
    CHECK(Note::unchecked(format.c_str()).sentence() == text);
    CHECK(stored(Note::unchecked(format.c_str())) == R"({"note": "free_text"})");
}

TEST_CASE("note: a format that does not fit its arguments does not compile", "[node][note]") {
    STATIC_REQUIRE(Compiles<Literal("[id] {peer:node} and {term}"), 2>);
    STATIC_REQUIRE(!Compiles<Literal("[id] {peer:node} and {term}"), 1>);
    STATIC_REQUIRE(!Compiles<Literal("[id] nothing"), 1>);
    STATIC_REQUIRE(!Compiles<Literal("[id] {term} and {peer:node}"), 2>);
    STATIC_REQUIRE(!Compiles<Literal("[id] {term} and {term}"), 2>);
    STATIC_REQUIRE(!Compiles<Literal("[id] {}"), 1>);
    STATIC_REQUIRE(!Compiles<Literal("[id] {term:nod}"), 1>);
    STATIC_REQUIRE(!Compiles<Literal("[id] ends with {"), 0>);
    STATIC_REQUIRE(!Compiles<Literal("[Two words] leads"), 0>);
}
