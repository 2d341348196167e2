#include "electionlab/core/log_value.h"

#include <algorithm>
#include <map>
#include <mutex>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"

namespace electionlab {
namespace {

struct TextTable {
    std::mutex mutex;
    std::map<std::int64_t, std::string> by_word;
};

TextTable& text_table() {
    static TextTable table;
    return table;
}

}  // namespace

EL_SMALL LogValue LogValue::parse(const Value& value, const std::string& name) {
    if (const auto* number = value.get_if<std::int64_t>(); number && *number >= lowest_number) {
        return *number;
    }
    const auto* text = value.get_if<std::string>();
    if (text == nullptr) {
        invalid(name, show(value), "must be text, or a whole number from -2**62 to 2**63 - 1");
    }
    if (text->size() > max_text_bytes) {
        invalid(name, "text of " + std::to_string(text->size()) + " bytes",
                "must have at most " + std::to_string(max_text_bytes) + " bytes");
    }
    // A trace prints the text inside a line, and often to a terminal.
    if (std::ranges::any_of(*text, [](unsigned char c) { return c < 0x20 || c == 0x7f; })) {
        invalid(name, value.to_json(), "must be one line of text without control characters");
    }
    // The bit that is set keeps the word above those of the nodes.
    const std::uint64_t hash = hash_of(*text) >> 2 | std::uint64_t{1} << 32;
    const std::int64_t word = INT64_MIN + static_cast<std::int64_t>(hash);
    TextTable& table = text_table();
    const std::lock_guard lock(table.mutex);
    const std::string& known = table.by_word.try_emplace(word, *text).first->second;
    if (known != *text) {
        invalid(name, show(value), "has the same hash as " + show(known) + "; change one of them");
    }
    return word;
}

EL_SMALL Value LogValue::to_value() const {
    if (word_ <= of_node(~NodeId{0}).word_) {
        return static_cast<NodeId>(word_);
    }
    if (word_ < lowest_number) {
        TextTable& table = text_table();
        const std::lock_guard lock(table.mutex);
        if (const auto found = table.by_word.find(word_); found != table.by_word.end()) {
            return found->second;
        }
    }
    return word_;
}

EL_SMALL std::string LogValue::label(const NodeLabels& labels) const {
    return show(labels.labelled(to_value()));
}

}  // namespace electionlab
