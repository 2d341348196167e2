// What pictures show of a protocol: a short label for each message, and the few values that decide
// its election. The debugger's page and the Matplotlib pictures both draw from this declaration.
//
//     static const Display& display() {
//         static const Display display{
//             .labels = {{"Ask", Sign::ask, "vote? {term}"},
//                        {"Reply", Sign::yes, "yes", /*when=*/"granted"},
//                        {"Reply", Sign::no, "no"}},
//             .values = {{"voted for", "{disk.voted_for}", /*when=*/"disk.voted_for"}}};
//         return display;
//     }
//
// A declaration reads messages and states as `Value`s, and only when somebody draws. So it cannot
// change a run or slow it down.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/node_labels.h"
#include "electionlab/core/value.h"

namespace electionlab {

struct About;

/// What a message says, which decides its symbol and its colour.
enum class Sign : std::uint8_t {
    beat,     ///< a routine message, such as a heartbeat
    ack,      ///< the answer to a routine message
    ask,      ///< a request
    entries,  ///< data to store, such as log entries or a write
    yes,
    no,
    lead,  ///< news of who leads
};

constexpr std::string_view enum_name(Sign sign) {
    constexpr std::string_view names[] = {"beat", "ack", "ask", "entries", "yes", "no", "lead"};
    return static_cast<std::size_t>(sign) < 7 ? names[static_cast<std::size_t>(sign)] : "";
}

/// A message, a state, or one of their fields. It refers to the value, which must outlive it.
class ShownField {
 public:
    ShownField(const Value* value, const NodeLabels& labels) : value_(value), labels_(&labels) {}

    /// The field at a path such as "proposal.ballot". The field need not exist.
    ShownField operator[](std::string_view path) const;
    [[nodiscard]] const Value& value() const;
    [[nodiscard]] bool exists() const { return value_ != nullptr; }
    /// False for a missing field, null, false, 0, no node, and an empty text or list.
    explicit operator bool() const;
    [[nodiscard]] std::int64_t number() const;
    [[nodiscard]] double ms() const;
    [[nodiscard]] NodeId node() const { return static_cast<NodeId>(number()); }
    [[nodiscard]] std::vector<ShownField> items() const;
    /// The field for a reader. A node is its label, a bool is "yes" or "no", a list is its items
    /// with spaces between them, and nothing is a dash.
    [[nodiscard]] std::string text() const;
    /// Replaces each "{path}" with the text of that field, and each "{path:count}" with the length
    /// of that list. A placeholder for a missing field stays, so that the mistake is visible.
    [[nodiscard]] std::string format(std::string_view pattern) const;
    [[nodiscard]] const NodeLabels& labels() const { return *labels_; }

 private:
    const Value* value_;
    const NodeLabels* labels_;
};

struct MessageLabel {
    Sign sign = Sign::ask;
    std::string text;
};

/// The label of a kind of message. The first rule that applies to a message is used.
struct LabelRule {
    std::string_view kind;
    /// Without a sign, the message gets the default one (see `label_of`).
    std::optional<Sign> sign{};
    std::string_view text{};  ///< a pattern for `ShownField::format`
    /// If this names a field, the rule applies only if that field is true (see `ShownField`).
    std::string_view when{};
    /// Replaces `sign` and `text` where a pattern is not enough.
    MessageLabel (*compute)(const ShownField& message, const Value& receiver) = nullptr;
};

/// A value of a node. A crashed node does not show the values that read its memory.
struct ValueRule {
    std::string_view name;
    std::string_view text;    ///< a pattern over `ShownNode::state`
    std::string_view when{};  ///< as in `LabelRule`
};

/// Something that runs out at the simulated time `until_ms`, after lasting `total_ms`.
struct Countdown {
    double until_ms = 0;
    double total_ms = 0;
};

/// A place in a queue, such as a znode with the nodes that watch it.
struct QueueItem {
    std::string text;
    NodeId owner = no_node;
    std::vector<NodeId> watchers{};
    std::optional<Countdown> countdown{};
};

/// A node that is being drawn. `Display::compute` reads `state` and adds values.
struct ShownNode {
    /// Has the fields "node", "kind", "role", "leader", "epoch", "disk", "memory", "options",
    /// "timers" (the simulated times in ms at which they expire), "members", "voters" and "quorum"
    /// (the size of their majority). The last two are 0 if the protocol has other quorums.
    ShownField state;
    /// Add this to a reading of the node's monotonic clock to get the simulated time.
    double clock_offset_ms = 0;

    Value::List values{};
    Value votes{};  ///< set by `add_votes`
    NodeId voted_for = no_node;

    [[nodiscard]] bool is_member() const;
    [[nodiscard]] bool is_up() const;
    void add(std::string_view name, std::string text, std::optional<Countdown> countdown = {});
    void add_queue(std::string_view name, const std::vector<QueueItem>& items);
    /// Adds a value such as "2 of 3", unless `count` is 0. `voters` is 0 if a quorum is not
    /// their majority.
    void add_votes(std::string_view name, std::int64_t count, std::int64_t voters,
                   NodeId candidate);
};

struct Display {
    std::vector<LabelRule> labels{};
    /// A picture has room for about three values at a node. The most important one comes first.
    std::vector<ValueRule> values{};
    /// Adds values for which a pattern is not enough. They follow those of `values`.
    std::function<void(ShownNode&)> compute{};
};

/// Returns the label of a message for `receiver`. If `display` is null or has no rule for it, the
/// label is the name of its kind. The default sign is `yes` or `no` if the message has a bool
/// called granted, accepted, ok or success, and `ask` otherwise.
MessageLabel label_of(const Display* display, std::string_view kind, const ShownField& message,
                      const Value& receiver);
/// Adds the values that `display` declares to `node`.
void add_values(const Display* display, ShownNode& node);
/// Returns an epoch in the protocol's own form. That is the number itself, unless it encodes a
/// ballot. The epoch before the first ballot is then null.
Value own_epoch(const About& about, Epoch epoch);
/// Returns an epoch as a person reads it, such as "3", or "2.1" for a ballot.
std::string epoch_text(const About& about, Epoch epoch, const NodeLabels& labels);

}  // namespace electionlab
