#include "electionlab/sim/network.h"

#include <algorithm>
#include <bit>
#include <map>
#include <string>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/sim/action.h"
#include "electionlab/sim/watchdog.h"

namespace electionlab {
namespace {

bool less(const LinkOverride& a, const LinkOverride& b) {
    return a.from != b.from ? a.from < b.from : a.to < b.to;
}

}  // namespace

// The acknowledgement of the next message reveals the loss (SACK and RACK, RFC 8985). If none comes
// in time, a tail loss probe resends the message.
Duration Link::first_resend(Duration streamed) const {
    return streamed.ns > 0
               ? std::min(streamed + capped_product(delay.median(), 2), retransmission_timeout)
               : retransmission_timeout;
}

// docs/validation/real_elections.md compares these steps with the silences of Linux's TCP.
std::optional<Duration> Link::delay_by_loss(std::uint64_t word, Duration streamed) const {
    // The limits of 15 retries and 120 s are Linux's defaults for tcp_retries2 and TCP_RTO_MAX.
    const int retries = retransmission_timeout.ns > 0 ? 15 : 0;
    const Duration longest = std::max(seconds(120), retransmission_timeout);
    Duration waited{};
    Duration timeout{};
    // One random number, `word`, decides how many attempts in a row fail. `all_fail` is the
    // probability that every attempt so far does. The loop continues while the random number,
    // scaled to [0, 1), is below `all_fail`.
    double all_fail = loss;
    for (int resent = 0; chance(word, all_fail); ++resent) {
        if (resent == retries) {
            return std::nullopt;
        }
        waited =
            resent == 0 ? first_resend(streamed) : std::min(waited + timeout, longest_duration);
        // The first resend does not double the timeout, because the timer has not expired.
        timeout = resent == 0 ? retransmission_timeout : std::min(timeout + timeout, longest);
        // The window is tiny by now, so later messages wait for the resend's acknowledgement too.
        all_fail *= loss * (2 - loss);
    }
    return waited;
}

Value Link::to_value() const {
    Value::Dict fields{
        {"one_way_delay_ms", delay.to_value()},         {"loss_probability", loss},
        {"duplicate_probability", duplicate},           {"reorder_probability", reorder},
        {"reorder_delay_ms", reorder_delay.to_value()}, {"fifo", fifo}};
    if (retransmission_timeout.ns > 0) {
        fields.emplace_back("retransmission_timeout_ms", retransmission_timeout.to_ms());
    }
    return fields;
}

Link Link::from_value(const Value& value, const Link& otherwise, std::string_view name) {
    Watchdog::poll();
    Reader in(value, std::string(name));
    Link link = otherwise;
    if (const Value& delay = in.take("one_way_delay_ms"); !delay.is_null()) {
        link.delay = Distribution::from_value(delay, in.name("one_way_delay_ms"));
    }
    link.loss = in.number("loss_probability", link.loss, 0, 1);
    link.duplicate = in.number("duplicate_probability", link.duplicate, 0, 1);
    link.reorder = in.number("reorder_probability", link.reorder, 0, 1);
    if (const Value& delay = in.take("reorder_delay_ms"); !delay.is_null()) {
        link.reorder_delay = Distribution::from_value(delay, in.name("reorder_delay_ms"));
    }
    link.fifo = in.boolean("fifo", link.fifo);
    if (const Value& timeout = in.take("retransmission_timeout_ms"); !timeout.is_null()) {
        link.retransmission_timeout =
            duration_from_ms(timeout, in.name("retransmission_timeout_ms"));
    }
    in.finish();
    return link;
}

std::uint64_t Link::hash() const {
    std::uint64_t hash = delay.hash();
    for (const double chance : {loss, duplicate, reorder}) {
        hash_word(hash, std::bit_cast<std::uint64_t>(chance));
    }
    hash_into(hash, reorder_delay);
    hash_word(hash, std::uint64_t{fifo});
    if (retransmission_timeout.ns > 0) {
        hash_into(hash, retransmission_timeout);
    }
    return hash;
}

std::uint64_t Network::hash() const {
    std::uint64_t hash = everywhere_.hash();
    for (const LinkOverride& exception : exceptions_) {
        hash_word(hash, key(exception.from, exception.to));
        hash_into(hash, exception.link);
    }
    hash_word(hash, cuts_);
    for (std::size_t i = 0; cuts_ > 0 && i < cut_.size(); ++i) {
        hash_word(hash, cut_[i]);
    }
    return hash;
}

Network::Network(Link everywhere, std::vector<LinkOverride> exceptions)
    : everywhere_(std::move(everywhere)) {
    for (const LinkOverride& exception : exceptions) {
        set(exception.from, exception.to, exception.link);
    }
    update_fault_free();
}

void Network::update_fault_free() {
    const Link& l = everywhere_;
    fault_free_ = exceptions_.empty() && cuts_ == 0 && l.loss <= 0 && l.duplicate <= 0 &&
                  l.reorder <= 0 && !l.keeps_order();
}

const Link& Network::find(NodeId from, NodeId to) const {
    const auto found = std::partition_point(
        exceptions_.begin(), exceptions_.end(),
        [&](const LinkOverride& each) { return key(each.from, each.to) < key(from, to); });
    return found != exceptions_.end() && found->from == from && found->to == to ? found->link
                                                                                : everywhere_;
}

bool Network::change_all(const Value& change) {
    bool changed = false;
    const auto apply = [&](Link& link) {
        Link next = Link::from_value(change, link, "link");
        changed = changed || !(next == link);
        link = std::move(next);
    };
    apply(everywhere_);
    for (LinkOverride& exception : exceptions_) {
        apply(exception.link);
    }
    update_fault_free();
    return changed;
}

void Network::set(NodeId from, NodeId to, const Link& link) {
    Watchdog::poll();
    const LinkOverride wanted{from, to, link};
    const auto place = std::lower_bound(exceptions_.begin(), exceptions_.end(), wanted, less);
    if (place != exceptions_.end() && place->from == from && place->to == to) {
        place->link = link;
    } else {
        exceptions_.insert(place, wanted);
    }
    update_fault_free();
}

bool Network::set_cut(NodeId from, NodeId to, bool cut, NodeId actors) {
    Watchdog::poll();
    if (cut_.empty()) {
        words_ = actors / 64 + 1;
        cut_.assign((std::size_t{actors} + 1) * words_, 0);
    }
    std::uint64_t& word = cut_[row(from) + to / 64];
    const std::uint64_t bit = std::uint64_t{1} << (to % 64);
    if (((word & bit) != 0) == cut) {
        return false;
    }
    word ^= bit;
    cuts_ = cut ? cuts_ + 1 : cuts_ - 1;
    update_fault_free();
    return true;
}

std::size_t Network::heal() {
    const std::size_t healed = cuts_;
    std::fill(cut_.begin(), cut_.end(), 0);
    cuts_ = 0;
    update_fault_free();
    return healed;
}

Value Network::to_value() const {
    Value value = everywhere_.to_value();
    Value::Dict dict = *value.get_if<Value::Dict>();
    Value::List links;
    for (const LinkOverride& exception : exceptions_) {
        const Value own = exception.link.to_value();
        Value::Dict link = *own.get_if<Value::Dict>();
        if (exception.link.retransmission_timeout.ns == 0 &&
            everywhere_.retransmission_timeout.ns > 0) {
            // The default link has a retransmission timeout, but this link has none. Write an
            // explicit 0, or the parser would give this link the default timeout.
            link.emplace_back("retransmission_timeout_ms", 0.0);
        }
        links.push_back(Value::Dict{
            {"sender", exception.from}, {"receiver", exception.to}, {"link", std::move(link)}});
    }
    dict.emplace_back("links", std::move(links));
    return dict;
}

Network Network::from_value(const Value& value, const ActionScope& scope) {
    Value::Dict everywhere;
    const Value* links = nullptr;
    if (const auto* dict = value.get_if<Value::Dict>()) {
        for (const auto& [name, entry] : *dict) {
            if (name == "links") {
                links = &entry;
            } else {
                everywhere.emplace_back(name, entry);
            }
        }
    } else if (!value.is_null()) {
        invalid("network", show(value), "must be a dictionary");
    }
    Network network(Link::from_value(everywhere, Link{}, "network"), {});
    if (links == nullptr || links->is_null()) {
        return network;
    }
    const auto* list = links->get_if<Value::List>();
    if (list == nullptr) {
        invalid("network.links", show(*links), "must be a list");
    }
    // `set` is fast only at the end of the list, so the links are put in order first.
    std::vector<Link> settings;
    std::map<std::pair<NodeId, NodeId>, std::size_t> ordered;
    for (const Value& entry : *list) {
        Reader in(entry, "network.links");
        const auto senders = nodes_from_value(in.take("sender"), scope, in.name("sender"));
        const auto receivers = nodes_from_value(in.take("receiver"), scope, in.name("receiver"));
        settings.push_back(
            Link::from_value(in.take("link"), network.everywhere_, "network.links.link"));
        in.finish();
        bool any = false;
        for (const NodeId from : senders) {
            for (const NodeId to : receivers) {
                if (from != to) {
                    Watchdog::poll();
                    ordered[{from, to}] = settings.size() - 1;
                    any = true;
                }
            }
        }
        if (!any) {
            invalid("network.links", show(entry), "must be between two different nodes");
        }
    }
    network.exceptions_.reserve(ordered.size());
    for (const auto& [ends, index] : ordered) {
        network.set(ends.first, ends.second, settings[index]);
    }
    return network;
}

}  // namespace electionlab
