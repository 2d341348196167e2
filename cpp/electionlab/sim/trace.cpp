#include "electionlab/sim/trace.h"

#include <algorithm>
#include <cstdio>

#include "electionlab/core/errors.h"
#include "electionlab/node/display.h"
#include "electionlab/sim/action.h"

namespace electionlab {

void TraceColumns::reserve(std::size_t capacity) {
    for_each_column(*this, [&](const char*, auto& column) { column.reserve(capacity); });
}

void TraceColumns::copy(const TraceColumns& from, std::size_t size) {
    const auto copy_column = [&](const auto& source, auto& target) {
        std::copy_n(source.data(), size, target.data());
    };
    copy_column(from.step, step);
    copy_column(from.time_ns, time_ns);
    copy_column(from.message, message);
    copy_column(from.epoch, epoch);
    copy_column(from.other_ns, other_ns);
    copy_column(from.body, body);
    copy_column(from.first, first);
    copy_column(from.second, second);
    copy_column(from.node, node);
    copy_column(from.peer, peer);
    copy_column(from.leader, leader);
    copy_column(from.text, text);
    copy_column(from.kind, kind);
    copy_column(from.detail, detail);
    copy_column(from.role, role);
    copy_column(from.message_kind, message_kind);
    copy_column(from.timer, timer);
}

void Trace::append(const TraceRow& row) {
    const std::size_t i = rows_.extend();
    TraceColumns& c = rows_.storage();
    c.step[i] = row.step;
    c.time_ns[i] = row.at.ns;
    c.kind[i] = static_cast<std::uint8_t>(row.kind);
    c.node[i] = row.node;
    c.peer[i] = row.peer;
    c.message[i] = row.message;
    c.message_kind[i] = row.message_kind;
    c.timer[i] = row.timer;
    c.detail[i] = row.detail;
    c.role[i] = static_cast<std::uint8_t>(row.role);
    c.leader[i] = row.leader;
    c.epoch[i] = row.epoch;
    c.other_ns[i] = row.other_ns;
    c.body[i] = row.body;
    c.text[i] = row.text;
    c.first[i] = row.first;
    c.second[i] = row.second;
}

void Trace::cut_back(std::int64_t from) {
    const TraceColumns& c = columns();
    std::size_t rows = size();
    std::size_t body_end = bodies_.size();
    while (rows > 0 && c.step[rows - 1] >= from) {
        --rows;
        // A message's fields are stored once, and both its `send` row and its arrival row refer to
        // them. Rows are removed from the end, so free the fields only when the `send` row is
        // removed.
        if (c.kind[rows] == static_cast<std::uint8_t>(RowKind::send)) {
            body_end = std::min(body_end, static_cast<std::size_t>(c.body[rows]));
        } else if (c.kind[rows] == static_cast<std::uint8_t>(RowKind::action) &&
                   c.body[rows] >= 0) {
            actions_.resize(static_cast<std::size_t>(c.body[rows]));
        }
    }
    rows_.truncate(rows);
    bodies_.truncate(body_end);
}

TraceRow Trace::row(std::size_t i) const {
    const TraceColumns& c = columns();
    TraceRow r;
    r.step = c.step[i];
    r.at = {c.time_ns[i]};
    r.kind = static_cast<RowKind>(c.kind[i]);
    r.node = c.node[i];
    r.peer = c.peer[i];
    r.message = c.message[i];
    r.message_kind = c.message_kind[i];
    r.timer = c.timer[i];
    r.detail = c.detail[i];
    r.role = static_cast<Role>(c.role[i]);
    r.leader = c.leader[i];
    r.epoch = c.epoch[i];
    r.other_ns = c.other_ns[i];
    r.body = c.body[i];
    r.text = c.text[i];
    r.first = c.first[i];
    r.second = c.second[i];
    return r;
}

Value Trace::message_of(const TraceRow& row) const {
    if (row.body < 0 || row.message_kind < 0) {
        return {};
    }
    const std::int64_t* at = bodies_.storage().words.data() + row.body;
    return description_->messages[static_cast<std::size_t>(row.message_kind)].decode(at);
}

Value Trace::action_of(const TraceRow& row) const {
    return row.kind == RowKind::action && row.body >= 0
               ? actions_[static_cast<std::size_t>(row.body)]
               : Value{};
}

std::int32_t Trace::intern(std::string_view words) {
    const auto found = numbers_.find(words);
    if (found != numbers_.end()) {
        return found->second;
    }
    const auto number = static_cast<std::int32_t>(texts_.size());
    texts_.emplace_back(words);
    numbers_.emplace(words, number);
    return number;
}

void Trace::set_note(TraceRow& row, const Note& note) {
    row.text = intern(note.format);
    row.first = note.values[0];
    row.second = note.values[1];
}

Note Trace::note_of(const TraceRow& row) const {
    return Note::unchecked(texts_[static_cast<std::size_t>(row.text)].c_str(), row.first,
                           row.second);
}

std::string epoch_suffix(const About& about, Epoch epoch, const NodeLabels& labels) {
    return epoch == 0
               ? ""
               : ", " + std::string(about.epoch_word) + " " + epoch_text(about, epoch, labels);
}

namespace {

// Returns an action's arguments as a dictionary, without the entries "action", "node" and "copy".
EL_SMALL Value::Dict arguments_of(const Value& action) {
    Value::Dict arguments;
    if (const auto* all = action.get_if<Value::Dict>()) {
        for (const auto& [name, value] : *all) {
            // Leave out "fields" if it is null or an empty dictionary, because both mean the same.
            const bool is_empty = name == "fields" && value.keys().empty();
            if (name != "action" && name != "node" && name != "copy" && !is_empty) {
                arguments.emplace_back(name, value);
            }
        }
    }
    return arguments;
}

EL_SMALL std::string arguments_in_words(ActionKind kind, const Value& action) {
    if (const auto* command = action["command"].get_if<std::string>()) {
        return with_fields(*command, action["fields"]);
    }
    if (kind == ActionKind::set_options && !action.is_null()) {
        return in_words(action["options"]);
    }
    Value::Dict arguments = arguments_of(action);
    for (auto& argument : arguments) {
        std::string& name = argument.first;
        name = name == "sender" ? "from" : name == "receiver" ? "to" : name;
    }
    return in_words(std::move(arguments));
}

std::string_view in_words(DropReason reason) {
    switch (reason) {
        case DropReason::loss:
            return "the network drops it";
        case DropReason::cut:
            return "the link is cut";
        case DropReason::receiver_down:
            return "the receiver is down";
        case DropReason::sender_crashed:
            return "the sender crashed before it left";
        case DropReason::by_hand:
            return "it was dropped by hand";
        default:
            return "";
    }
}

std::string_view in_words(WaitReason reason) {
    switch (reason) {
        case WaitReason::paused:
            return " is queued because the node is paused";
        case WaitReason::writing:
            return " is queued until the disk write finishes";
        case WaitReason::busy:
            return " is queued because the node is busy";
        case WaitReason::handled:
            return " is being processed";
        default:
            return " is queued";
    }
}

}  // namespace

std::string Trace::text_of(const TraceRow& row) const {
    std::string text = row.text < 0 ? "" : note_of(row).sentence(labels_);
    if (row.kind == RowKind::violation) {
        text.insert(0, text.empty() ? "" : ": ");
        text.insert(0, texts_[static_cast<std::size_t>(row.body)]);
    } else if (row.kind == RowKind::action) {
        const std::string arguments = arguments_in_words(static_cast<ActionKind>(row.detail),
                                                         labels_.labelled(action_of(row)));
        text += text.empty() || arguments.empty() ? "" : " ";
        text += arguments;
    }
    return text;
}

std::string Trace::line(const TraceRow& row) const {
    const std::string stamp = format_number("%11.3f ms  ", row.at.to_ms());
    return stamp + sentence(row);
}

std::string Trace::sentence(const TraceRow& row) const {
    const std::string who = row.node == no_node ? "cluster" : "node " + labels_.text(row.node);
    const auto describe_message = [&] {
        const std::string name =
            row.message_kind < 0
                ? "a message"
                : description_->messages[static_cast<std::size_t>(row.message_kind)].name;
        return with_fields(name, labels_.labelled(message_of(row)));
    };
    const std::string sender = "node " + labels_.text(row.peer);
    const auto its_timer = [&] {
        return "its " + description_->timers[static_cast<std::size_t>(row.timer)] + " timer" +
               (row.peer == no_node ? "" : " for " + sender);
    };
    std::string what;
    switch (row.kind) {
        case RowKind::start:
            what = who + " starts";
            break;
        case RowKind::deliver:
            what = who + " receives " + describe_message() + " from " + sender;
            break;
        case RowKind::drop:
            what = describe_message() + " from " + sender + " to " + who + " is lost because " +
                   std::string(in_words(static_cast<DropReason>(row.detail)));
            break;
        case RowKind::timer:
            what = who + ": " + its_timer() + " expires";
            break;
        case RowKind::send:
            what = "  " + who + " sends " + describe_message() + " to " + sender;
            break;
        case RowKind::view:
            what = "  " + who + " is now " + std::string(enum_name(row.role)) +
                   epoch_suffix(description_->about, row.epoch, labels_) +
                   (row.leader != no_node && row.role != Role::leader
                        ? ", follows " + labels_.text(row.leader)
                        : "");
            break;
        case RowKind::write:
            what = "  " + who + " writes to its disk";
            break;
        case RowKind::note:
            what = "  " + who + " " + text_of(row);
            break;
        case RowKind::violation:
            what = "  VIOLATION at " + who + ": " + text_of(row);
            break;
        case RowKind::action:
            what = who + ": " + std::string(enum_name(static_cast<ActionKind>(row.detail)));
            if (const std::string text = text_of(row); !text.empty()) {
                what += " " + text;
            }
            break;
        case RowKind::wait:
            what = who + ": " +
                   (row.message >= 0 ? describe_message() + " from " + sender
                    : row.timer >= 0 ? its_timer()
                                     : std::string("its start")) +
                   std::string(in_words(static_cast<WaitReason>(row.detail)));
            break;
        case RowKind::lapse:
            what = who + ": an expired timer was reset or cancelled while it was queued";
            break;
        case RowKind::leader:
            what = "  " + who + " begins to act as leader";
            break;
    }
    return what;
}

Value::Dict Trace::entry(const TraceRow& row) const {
    Value::Dict entry;
    const auto add = [&](const char* key, Value value, bool present = true) {
        if (present && !value.is_null()) {
            entry.emplace_back(key, std::move(value));
        }
    };
    add("step", row.step);
    add("time_ns", row.at.ns);
    add("kind", enum_name(row.kind));
    if (row.node != no_node) {
        add("node", row.node);
        add("role", enum_name(row.role));
        add("leader", row.leader);
        add("epoch", row.epoch);
    }
    add("peer", row.peer, row.peer != no_node);
    add("message", row.message, row.message >= 0);
    if (row.message_kind >= 0) {
        add("message_kind", description_->messages[row.message_kind].name);
        add("fields", message_of(row));
    }
    if (row.timer >= 0) {
        add("timer", description_->timers[row.timer]);
    }
    if (row.kind == RowKind::drop) {
        add("reason", enum_name(static_cast<DropReason>(row.detail)));
    } else if (row.kind == RowKind::action) {
        add("action", enum_name(static_cast<ActionKind>(row.detail)));
    }
    add("other_ns", row.other_ns, row.other_ns >= 0);
    add_details(row, entry);
    return entry;
}

EL_SMALL void Trace::add_details(const TraceRow& row, Value::Dict& entry) const {
    if (row.kind == RowKind::violation) {
        entry.emplace_back("invariant", Value(texts_[static_cast<std::size_t>(row.body)]));
    } else if (Value::Dict arguments = arguments_of(action_of(row)); !arguments.empty()) {
        // Store the action's arguments under the key "fields". The note added below does not
        // overwrite this key, because an action's note has no fields.
        entry.emplace_back("fields", Value(std::move(arguments)));
    }
    if (row.text >= 0) {
        note_of(row).add_to(entry);
    }
}

std::string Trace::json(const TraceRow& row) const {
    return labels_.labelled(entry(row)).to_json();
}

Value::Dict Trace::entry_with_text(const TraceRow& row) const {
    Value::Dict result = entry(row);
    if (std::string text = text_of(row); !text.empty()) {
        result.emplace_back("text", Value(std::move(text)));
    }
    return result;
}

std::string Trace::hash_text() const {
    char text[17];
    std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(hash()));
    return text;
}

std::uint64_t Trace::hash() const {
    std::uint64_t hash = golden_gamma;
    for (std::size_t i = 0; i < size(); ++i) {
        const TraceRow r = row(i);
        for (const std::int64_t word :
             {r.step, r.at.ns, static_cast<std::int64_t>(r.kind), std::int64_t{r.node},
              std::int64_t{r.peer}, r.message, std::int64_t{r.message_kind}, std::int64_t{r.timer},
              std::int64_t{r.detail}, static_cast<std::int64_t>(r.role), std::int64_t{r.leader},
              r.epoch, r.other_ns}) {
            hash_word(hash, static_cast<std::uint64_t>(word));
        }
        Value::Dict details;
        add_details(r, details);
        const Value fields = details.empty() ? message_of(r) : Value(std::move(details));
        for (const char c : fields.to_json()) {
            hash_word(hash, static_cast<unsigned char>(c));
        }
    }
    return hash;
}

}  // namespace electionlab
