#include "electionlab/core/value.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "electionlab/core/errors.h"
#include "electionlab/core/names.h"

namespace electionlab {
namespace {

void write_text(std::string& out, std::string_view text) {
    constexpr char hex[] = "0123456789abcdef";
    out += '"';
    for (const char c : text) {
        const auto u = static_cast<unsigned char>(c);
        switch (c) {
            case '"':
                out += "\\\"";
                break;
            case '\\':
                out += "\\\\";
                break;
            case '\n':
                out += "\\n";
                break;
            case '\t':
                out += "\\t";
                break;
            default:
                if (u < 0x20) {
                    out += "\\u00";
                    out += hex[u >> 4];
                    out += hex[u & 15];
                } else {
                    out += c;
                }
        }
    }
    out += '"';
}

void write_number(std::string& out, double number) {
    if (!std::isfinite(number)) {
        out += "null";
        return;
    }
    // People read these numbers too, so write 600000.0 and not the shorter 6e+05.
    const double size = std::abs(number);
    const bool is_plain = size == 0 || (size >= 1e-4 && size < 1e15);
    const auto format = is_plain ? std::chars_format::fixed : std::chars_format::scientific;
    std::array<char, 32> buffer{};
    const auto end =
        std::to_chars(buffer.data(), buffer.data() + buffer.size(), number, format).ptr;
    const std::string_view text(buffer.data(), static_cast<std::size_t>(end - buffer.data()));
    out += text;
    if (text.find_first_of(".e") == std::string_view::npos) {
        // Add a decimal point, so that a JSON parser reads the number back as a float.
        out += ".0";
    }
}

void write(std::string& out, const Value& value) {
    if (value.is_null()) {
        out += "null";
    } else if (const auto* b = value.get_if<bool>()) {
        out += *b ? "true" : "false";
    } else if (const auto* i = value.get_if<std::int64_t>()) {
        out += std::to_string(*i);
    } else if (const auto* d = value.get_if<double>()) {
        write_number(out, *d);
    } else if (const auto* s = value.get_if<std::string>()) {
        write_text(out, *s);
    } else if (value.is_ballot()) {
        write_text(out, in_words(value));
    } else if (const auto* list = value.get_if<Value::List>()) {
        out += '[';
        for (std::size_t k = 0; k < list->size(); ++k) {
            out += k == 0 ? "" : ", ";
            write(out, (*list)[k]);
        }
        out += ']';
    } else if (const auto* dict = value.get_if<Value::Dict>()) {
        out += '{';
        for (std::size_t k = 0; k < dict->size(); ++k) {
            out += k == 0 ? "" : ", ";
            write_text(out, (*dict)[k].first);
            out += ": ";
            write(out, (*dict)[k].second);
        }
        out += '}';
    }
}

}  // namespace

Value::Value(const Value&) = default;
Value::Value(Value&&) noexcept = default;
Value& Value::operator=(const Value&) = default;
Value& Value::operator=(Value&&) noexcept = default;
Value::~Value() = default;
bool operator==(const Value& a, const Value& b) { return a.data_ == b.data_; }

Value Value::ballot(Value round, Value node) {
    Value value = Dict{{"round", std::move(round)}, {"node", std::move(node)}};
    value.is_ballot_ = true;
    return value;
}

const Value* Value::find(std::string_view key) const {
    if (const auto* dict = get_if<Dict>()) {
        for (const auto& [name, value] : *dict) {
            if (name == key) {
                return &value;
            }
        }
    }
    return nullptr;
}

const Value& Value::operator[](std::string_view key) const {
    static const Value nothing;
    const Value* found = find(key);
    return found == nullptr ? nothing : *found;
}

std::vector<std::string> Value::keys() const {
    std::vector<std::string> names;
    if (const auto* dict = get_if<Dict>()) {
        for (const auto& [name, value] : *dict) {
            names.push_back(name);
        }
    }
    return names;
}

std::string Value::to_json() const {
    std::string out;
    write(out, *this);
    return out;
}

// Leaves out the thousands of measurements that an empirical `Distribution` may hold.
static Value without_samples(const Value& value) {
    if (const auto* list = value.get_if<Value::List>()) {
        Value::List items;
        for (const Value& item : *list) {
            items.push_back(without_samples(item));
        }
        return items;
    }
    if (const auto* dict = value.get_if<Value::Dict>(); dict != nullptr && !value.is_ballot()) {
        Value::Dict items;
        for (const auto& [name, item] : *dict) {
            items.emplace_back(name, name == "gaps_ns" ? Value("...") : without_samples(item));
        }
        return items;
    }
    return value;
}

std::string show(const Value& value) {
    if (const auto* text = value.get_if<std::string>()) {
        return "'" + *text + "'";
    }
    if (const auto* d = value.get_if<double>(); d != nullptr && !std::isfinite(*d)) {
        return std::isnan(*d) ? "nan" : *d < 0 ? "-inf" : "inf";
    }
    return value.is_null() ? "None" : without_samples(value).to_json();
}

std::string in_words(const Value& dict) {
    if (dict.is_ballot()) {
        const auto* name = dict["node"].get_if<std::string>();
        return show(dict["round"]) + "." + (name != nullptr ? *name : show(dict["node"]));
    }
    std::string out;
    const Value shown = without_samples(dict);
    for (const auto& [name, value] : *shown.get_if<Value::Dict>()) {
        out += out.empty() ? "" : ", ";
        out += name + " ";
        if (value.get_if<Value::Dict>() != nullptr) {
            out += value.is_ballot() ? in_words(value) : "(" + in_words(value) + ")";
        } else if (const auto* text = value.get_if<std::string>()) {
            out += *text;
        } else {
            out += show(value);
        }
    }
    return out;
}

std::string with_fields(const std::string& name, const Value& fields) {
    for (const std::string& key : fields.keys()) {
        if (!fields[key].is_null()) {
            return name + "(" + in_words(fields) + ")";
        }
    }
    return name;
}

Reader::Reader(const Value& source, std::string what) : source_(&source), what_(std::move(what)) {
    if (source.get_if<Value::Dict>() == nullptr) {
        invalid(what_, show(source), "must be a dictionary of named values");
    }
}

std::string Reader::name(std::string_view key) const {
    return what_.empty() ? std::string(key) : what_ + "." + std::string(key);
}

bool Reader::has(std::string_view key) const { return source_->find(key) != nullptr; }

const Value& Reader::take(std::string_view key) {
    if (known_.empty() || known_.back() != key) {
        known_.emplace_back(key);
    }
    return (*source_)[key];
}

std::int64_t Reader::integer(std::string_view key, std::int64_t otherwise, std::int64_t low,
                             std::int64_t high) {
    const Value& value = take(key);
    if (value.is_null()) {
        return otherwise;
    }
    const auto* i = value.get_if<std::int64_t>();
    if (i == nullptr || *i < low || *i > high) {
        invalid(
            name(key), show(value),
            "must be a whole number from " + std::to_string(low) + " to " + std::to_string(high));
    }
    return *i;
}

double Reader::number(std::string_view key, double otherwise, double low, double high) {
    const Value& value = take(key);
    if (value.is_null()) {
        return otherwise;
    }
    double number = std::nan("");
    if (const auto* d = value.get_if<double>()) {
        number = *d;
    } else if (const auto* i = value.get_if<std::int64_t>()) {
        number = static_cast<double>(*i);
    }
    if (!(number >= low && number <= high)) {
        invalid(name(key), show(value),
                "must be a number from " + show(Value(low)) + " to " + show(Value(high)));
    }
    return number;
}

bool Reader::boolean(std::string_view key, bool otherwise) {
    const Value& value = take(key);
    if (value.is_null()) {
        return otherwise;
    }
    const auto* b = value.get_if<bool>();
    if (b == nullptr) {
        invalid(name(key), show(value), "must be true or false");
    }
    return *b;
}

std::string Reader::text(std::string_view key, std::string_view otherwise) {
    const Value& value = take(key);
    if (value.is_null()) {
        return std::string(otherwise);
    }
    const auto* s = value.get_if<std::string>();
    if (s == nullptr) {
        invalid(name(key), show(value), "must be text");
    }
    return *s;
}

void Reader::finish() const {
    for (const auto& [key, value] : *source_->get_if<Value::Dict>()) {
        if (std::find(known_.begin(), known_.end(), key) == known_.end()) {
            invalid(name(key), show(value), unknown_name_hint(key, known_));
        }
    }
}

std::string format_number(const char* format, double number) {
    std::array<char, 64> text{};
    std::snprintf(text.data(), text.size(), format, number);
    std::replace(text.begin(), text.end(), ',', '.');
    return text.data();
}

}  // namespace electionlab
