// A note says why a handler did what it did. It has an id, a sentence, and up to two named fields:
//
//     effects.note("[grants_vote] grants its vote in term {term} to node {candidate:node}",
//                  request.term, from);
//
// Traces store and hash the id and the fields, and programs read only those. The sentence is
// rendered when a person reads the trace, so it can be reworded at any time.
//
// A field is a whole number, or a node if its name is followed by `:node`. A note without an id in
// brackets gets the id `free_text`. Write `{{` for a literal opening brace.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "electionlab/core/ids.h"
#include "electionlab/core/value.h"

namespace electionlab {

namespace detail {

// Reports a malformed note format as a compile error. This function is deliberately not constexpr,
// so calling it during constant evaluation fails, and the compiler's message shows the reason.
inline void invalid_note(const char* /*reason*/) {}

// The end of the id or field name that begins at `name`.
constexpr const char* end_of_name(const char* name) {
    const char* end = name;
    while ((*end >= 'a' && *end <= 'z') || (*end >= '0' && *end <= '9') || *end == '_') {
        ++end;
    }
    return end;
}

// Checks at compile time that the note format `at` is well formed and has one field per argument.
// Bit i of `node_ids` is set if argument i is a `NodeId`.
constexpr void check_note(const char* at, std::size_t arguments, unsigned node_ids) {
    if (*at == '[') {
        const char* const end = end_of_name(at + 1);
        if (end == at + 1 || end[0] != ']' || end[1] != ' ') {
            invalid_note("write the id as \"[lower_case_id] \", followed by the sentence");
        }
    }
    std::size_t fields = 0;
    std::string_view previous;
    for (; *at != '\0'; ++at) {
        if (*at != '{' || *++at == '{') {
            continue;
        }
        const char* const end = end_of_name(at);
        const std::string_view name(at, static_cast<std::size_t>(end - at));
        const bool is_node = std::string_view(end).starts_with(":node}");
        if (name.empty() || name == previous || (*end != '}' && !is_node)) {
            invalid_note("write each field as {name} or {name:node}, with a name of its own");
        }
        if (is_node && (node_ids >> fields & 1) == 0) {
            invalid_note("the argument for {name:node} must be a NodeId");
        }
        previous = name;
        ++fields;
    }
    if (fields != arguments) {
        invalid_note("a note needs exactly one argument for each field");
    }
}

}  // namespace detail

/// The format string of a note, which must be a literal. The constructor checks it at compile time
/// against the types of the arguments.
template <class... Fields>
struct NoteFormat {
    static_assert(sizeof...(Fields) <= 2, "a note has at most two fields");

    consteval NoteFormat(const char* literal) : text(literal) {
        unsigned node_ids = 0;
        [[maybe_unused]] unsigned argument = 0;
        ((node_ids |= unsigned{std::same_as<Fields, NodeId>} << argument++), ...);
        detail::check_note(literal, sizeof...(Fields), node_ids);
    }

    const char* text;
};

/// A handler's explanation of a decision. It consists of a format string and the values of up to
/// two fields.
struct Note {
    Note() = default;
    template <std::integral... Fields>
    constexpr Note(NoteFormat<std::type_identity_t<Fields>...> literal, Fields... fields)
        : format(literal.text), values{static_cast<std::int64_t>(fields)...} {}
    /// Creates a note without validating its format, which must come from another note or from
    /// `free_text_format`. The string is not copied, so it must outlive the note.
    static Note unchecked(const char* format, std::int64_t first = 0, std::int64_t second = 0) {
        Note note;
        note.format = format;
        note.values[0] = first;
        note.values[1] = second;
        return note;
    }

    /// The id that the format gives in square brackets, or "free_text" if it gives none.
    [[nodiscard]] std::string_view id() const;
    /// The sentence with the values filled in: "grants its vote in term 3 to node 2".
    [[nodiscard]] std::string sentence() const;
    /// Adds `note` (the id), `fields` and `node_fields` to a row of a trace file, unless they are
    /// empty. Fields are sorted by name, so that their order in the sentence does not matter.
    void add_to(Value::Dict& row) const;

    const char* format = nullptr;
    /// The values of the fields, in the order in which the fields appear in the sentence.
    std::int64_t values[2] = {};
};

/// Returns a note format whose sentence is exactly `text`, by escaping any opening braces. Its id
/// is `free_text`.
std::string free_text_format(std::string_view text);

}  // namespace electionlab
