#include "electionlab/node/note.h"

#include <utility>

#include "electionlab/core/inlining.h"
#include "electionlab/core/log_value.h"

namespace electionlab {
namespace {

// Skips the "[id] " prefix of a trace note's format string, and returns the rest. The parsers in
// this file need no error handling, because every format string was either validated at compile
// time or built by `free_text_format`.
const char* sentence_of(const char* format) {
    return *format == '[' ? detail::end_of_name(format + 1) + 2 : format;
}

std::string_view name_at(const char* name) {
    return {name, static_cast<std::size_t>(detail::end_of_name(name) - name)};
}

struct NoteField {
    std::string_view name;
    bool is_node = false;
    Value value;
};

}  // namespace

std::string_view Note::id() const { return *format == '[' ? name_at(format + 1) : "free_text"; }

std::string Note::sentence(const NodeLabels& labels) const {
    std::string out;
    const std::int64_t* value = values;
    for (const char* at = sentence_of(format); *at != '\0'; ++at) {
        if (*at != '{' || *++at == '{') {
            out += *at;
        } else {
            const std::string_view suffix = detail::suffix_at(detail::end_of_name(at));
            if (suffix == ":node") {
                out += labels.text(static_cast<NodeId>(*value));
            } else if (suffix == ":ballot") {
                out += std::to_string(*value / ballots_per_round) + "." +
                       labels.text(static_cast<NodeId>(*value % ballots_per_round));
            } else {
                out += suffix.empty() ? std::to_string(*value) : LogValue(*value).label(labels);
            }
            ++value;
            at += std::string_view(at).find('}');
        }
    }
    return out;
}

EL_SMALL void Note::add_to(Value::Dict& row) const {
    NoteField fields[2];
    std::size_t count = 0;
    for (const char* at = format; *at != '\0'; ++at) {
        if (*at == '{' && *++at != '{') {
            const std::string_view name = name_at(at);
            const std::string_view suffix = detail::suffix_at(at + name.size());
            fields[count] = {name, suffix == ":node", values[count]};
            if (suffix == ":log_value") {
                fields[count].value = LogValue(values[count]).to_value();
            } else if (fields[count].is_node) {
                fields[count].value = static_cast<NodeId>(values[count]);
            }
            ++count;
        }
    }
    if (count == 2 && fields[1].name < fields[0].name) {
        std::swap(fields[0], fields[1]);
    }
    Value::Dict named;
    Value::List nodes;
    for (std::size_t i = 0; i < count; ++i) {
        named.emplace_back(fields[i].name, fields[i].value);
        if (fields[i].is_node) {
            nodes.emplace_back(fields[i].name);
        }
    }
    row.emplace_back("note", id());
    if (!named.empty()) {
        row.emplace_back("fields", std::move(named));
    }
    if (!nodes.empty()) {
        row.emplace_back("node_fields", std::move(nodes));
    }
}

std::string free_text_format(std::string_view text) {
    std::string format = "[free_text] ";
    for (const char c : text) {
        format.append(c == '{' ? 2 : 1, c);
    }
    return format;
}

}  // namespace electionlab
