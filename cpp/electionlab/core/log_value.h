// The value that a client proposes for a replicated log: a whole number or a line of text. A
// protocol that elects by consensus may also propose a node.
//
// A `LogValue` is a single 64-bit word, so that copying, comparing and hashing a log entry costs
// the same for text as for a number. A number is its own word. The word of a text is derived from a
// hash of that text, so it is the same in every process and on every platform. A table that lasts
// as long as the process maps these words back to their texts. Only parsing and printing use the
// table, so it decides nothing in a run.
#pragma once

#include <cstdint>
#include <string>

#include "electionlab/core/node_labels.h"
#include "electionlab/core/value.h"

namespace electionlab {

class LogValue {
 public:
    /// The lowest number that can be proposed. All lower words stand for texts or nodes.
    static constexpr std::int64_t lowest_number = -(std::int64_t{1} << 62);
    static constexpr std::size_t max_text_bytes = 1000;

    constexpr LogValue() = default;
    constexpr LogValue(std::int64_t word) : word_(word) {}
    /// Returns the value that stands for a node. Users see it as the node's label.
    static constexpr LogValue of_node(NodeId node) { return INT64_MIN + node; }
    /// Converts a number or a text that a user gave for the field `name`. Throws `InvalidArgument`
    /// for any other value, and if a different text already has the same word.
    static LogValue parse(const Value& value, const std::string& name);

    [[nodiscard]] constexpr std::int64_t word() const { return word_; }
    /// Returns the number, the text or the node id.
    [[nodiscard]] Value to_value() const;
    /// Returns the value for display. Text is quoted, so that it cannot be mistaken for a number or
    /// for another kind of entry.
    [[nodiscard]] std::string label(const NodeLabels& labels = {}) const;

    friend bool operator==(const LogValue&, const LogValue&) = default;
    friend void from_value(const Value& value, LogValue& field) { field = parse(value, "value"); }

 private:
    std::int64_t word_ = 0;
};

}  // namespace electionlab
