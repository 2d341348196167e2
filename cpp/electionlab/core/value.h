// A JSON-like value, which carries options, states, messages and reports into and out of the
// engine.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace electionlab {

/// Holds null, a bool, an integer, a double, a string, a list, or a dictionary that keeps its
/// insertion order.
class Value {
 public:
    using List = std::vector<Value>;
    using Dict = std::vector<std::pair<std::string, Value>>;

    Value() = default;
    Value(bool v) : data_(v) {}
    Value(int v) : data_(std::int64_t{v}) {}
    // Systems differ in which of these four types `std::int64_t` and `std::size_t` are.
    Value(long v) : data_(std::int64_t{v}) {}
    Value(long long v) : data_(std::int64_t{v}) {}
    Value(unsigned long v) : data_(static_cast<std::int64_t>(v)) {}
    Value(unsigned long long v) : data_(static_cast<std::int64_t>(v)) {}
    /// `std::uint32_t` is the type `NodeId`, so this constructor makes a node id (see `is_node`).
    Value(std::uint32_t v) : data_(std::int64_t{v}), is_node_(true) {}
    Value(double v) : data_(v) {}
    Value(const char* v) : data_(std::string(v)) {}
    Value(std::string_view v) : data_(std::string(v)) {}
    Value(std::string v) : data_(std::move(v)) {}
    Value(List v) : data_(std::move(v)) {}
    Value(Dict v) : data_(std::move(v)) {}
    // The copy and move operations and the destructor are defined in value.cpp, because they are
    // recursive and would be slow to compile in every source file.
    Value(const Value&);
    Value(Value&&) noexcept;
    Value& operator=(const Value&);
    Value& operator=(Value&&) noexcept;
    ~Value();

    /// Makes a ballot, which is a dictionary of "round" and "node". Every text shows it as
    /// "round.node", and so does JSON.
    static Value ballot(Value round, Value node);

    [[nodiscard]] const auto& data() const { return data_; }
    [[nodiscard]] bool is_null() const { return std::holds_alternative<std::monostate>(data_); }
    /// Whether this integer is a node id, which users see as the node's label (see node_labels.h).
    /// Comparisons and `to_json` treat a node id like any other integer.
    [[nodiscard]] bool is_node() const { return is_node_; }
    [[nodiscard]] bool is_ballot() const { return is_ballot_; }
    template <class T>
    [[nodiscard]] const T* get_if() const {
        return std::get_if<T>(&data_);
    }
    /// Returns the dictionary entry for `key`. Returns nullptr if the key is missing, or if this
    /// value is not a dictionary.
    [[nodiscard]] const Value* find(std::string_view key) const;
    /// Like `find`, but returns a null `Value` if the key is missing.
    const Value& operator[](std::string_view key) const;

    /// The keys of a dictionary, in their order.
    [[nodiscard]] std::vector<std::string> keys() const;

    /// Formats the value as JSON on one line, keeping the order of keys. NaN and infinities become
    /// null.
    [[nodiscard]] std::string to_json() const;

    friend bool operator==(const Value& a, const Value& b);

 private:
    std::variant<std::monostate, bool, std::int64_t, double, std::string, List, Dict> data_;
    bool is_node_ = false;
    bool is_ballot_ = false;
};

/// Reads the entries of a dictionary that a caller has given, and rejects unknown keys.
///
/// Each call of `take` marks a key as known. `finish` throws `InvalidArgument` if the dictionary
/// has a key that was never marked.
class Reader {
 public:
    Reader(const Value& source, std::string what);

    [[nodiscard]] bool has(std::string_view key) const;
    /// Marks `key` as known, so that `finish` accepts it. Returns the key's entry, or a null value
    /// if the key is missing.
    const Value& take(std::string_view key);
    std::int64_t integer(std::string_view key, std::int64_t otherwise, std::int64_t low,
                         std::int64_t high);
    double number(std::string_view key, double otherwise, double low, double high);
    bool boolean(std::string_view key, bool otherwise);
    std::string text(std::string_view key, std::string_view otherwise);
    void finish() const;
    [[nodiscard]] std::string name(std::string_view key) const;

 private:
    const Value* source_;
    std::string what_;
    std::vector<std::string> known_;
};

/// Formats a dictionary for use in a sentence, such as "term 3, last_log (term 1, index 4)". A
/// ballot becomes "2.1".
std::string in_words(const Value& dict);

/// Formats a message or a command, such as "RequestVote(term 3)". If none of its fields has a
/// value, the result is only the name.
std::string with_fields(const std::string& name, const Value& fields);

/// Formats a value for an error message. Example results are "3", "'text'" and "[1, 2]".
std::string show(const Value& value);

/// Formats one number as `printf` does, but with a decimal point in every locale. The format, such
/// as "%.3f ms", must not contain a comma.
std::string format_number(const char* format, double number);

}  // namespace electionlab
