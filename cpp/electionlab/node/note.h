// A note is a trace entry in which a protocol's handler explains a decision. A note has an id, a
// human-readable sentence, and up to two named fields:
//
//     effects.note("[grants_vote] grants its vote in term {term} to node {candidate:node}",
//                  request.term, from);
//
// A trace stores and hashes only the note's id and fields, and programs read only these two parts.
// The human-readable sentence is produced when the trace is displayed. Rewording the sentence
// therefore changes no hash and breaks no program.
//
// Each field of a note holds an integer. The suffix `:node` after a field's name marks the integer
// as a node id, `:log_value` as the word of a `LogValue`, and `:ballot` as the epoch of a ballot. A
// note starts with its own id in brackets. If that id is missing, the note gets the id `free_text`.
// Write `{{` for a literal opening brace.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "electionlab/core/ids.h"
#include "electionlab/core/node_labels.h"
#include "electionlab/core/value.h"

namespace electionlab {

namespace detail {

// Reports a malformed format string of a trace note as a compile error. This function is
// deliberately not constexpr, so calling it during constant evaluation fails. The compiler's
// message then shows the reason.
inline void invalid_note(const char* /*reason*/) {}

// Returns a pointer just past the identifier (a note's id or a field name) that starts at `name`.
constexpr const char* end_of_name(const char* name) {
    const char* end = name;
    while ((*end >= 'a' && *end <= 'z') || (*end >= '0' && *end <= '9') || *end == '_') {
        ++end;
    }
    return end;
}

// Returns the suffix, such as ":node", of the field whose name ends at `end`. It may be empty.
constexpr std::string_view suffix_at(const char* end) {
    const std::string_view rest(end);
    return rest.substr(0, rest.find('}'));
}

// Validates the format string `at` of a trace note at compile time. The string must be well formed
// and have one field per argument. Bit i of `node_ids` is set if argument i is a `NodeId`.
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
        const std::string_view suffix = suffix_at(end);
        if (name.empty() || name == previous || end[suffix.size()] != '}' ||
            !(suffix.empty() || suffix == ":node" || suffix == ":log_value" ||
              suffix == ":ballot")) {
            invalid_note(
                "write each field as {name}, {name:node}, {name:log_value} or {name:ballot}, with "
                "a name of its "
                "own");
        }
        if (suffix == ":node" && (node_ids >> fields & 1) == 0) {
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

/// The format string of a trace note. It must be a literal, because the constructor checks it
/// against the types of the arguments at compile time.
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

/// A trace entry in which a protocol's handler explains a decision. It consists of a format string
/// and the values of up to two fields.
struct Note {
    Note() = default;
    template <std::integral... Fields>
    constexpr Note(NoteFormat<std::type_identity_t<Fields>...> literal, Fields... fields)
        : format(literal.text), values{static_cast<std::int64_t>(fields)...} {}
    /// Creates a note without validating the format string. The string must come from another note
    /// or from `free_text_format`. It is not copied, so it must outlive the note.
    static Note unchecked(const char* format, std::int64_t first = 0, std::int64_t second = 0) {
        Note note;
        note.format = format;
        note.values[0] = first;
        note.values[1] = second;
        return note;
    }

    /// Returns the id in square brackets at the start of the format string, or "free_text" if there
    /// is no such id.
    [[nodiscard]] std::string_view id() const;
    /// Returns the note's text with the field values filled in, for example "grants its vote in
    /// term 3 to node 2".
    [[nodiscard]] std::string sentence(const NodeLabels& labels = {}) const;
    /// Adds this note to `row`, a dictionary that becomes one entry of a trace file. The key `note`
    /// holds the note's id, `fields` holds the field values, and `node_fields` names the fields
    /// that are node ids. Keys with empty values are left out. The fields are sorted by name, so
    /// that reordering them in the note's text does not change the file.
    void add_to(Value::Dict& row) const;

    const char* format = nullptr;
    /// The values of the fields, in the order in which the fields appear in the format string.
    std::int64_t values[2] = {};
};

/// Turns arbitrary text into the format string of a trace note with the id `free_text`. Opening
/// braces are escaped, so the note displays exactly `text`.
std::string free_text_format(std::string_view text);

}  // namespace electionlab
