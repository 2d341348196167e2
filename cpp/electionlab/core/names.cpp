#include "electionlab/core/names.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <utility>

namespace electionlab {
namespace {

// Synonyms for the "did you mean" suggestions. Each pair holds a word that a user may try, followed
// by the word that this project uses.
constexpr std::pair<std::string_view, std::string_view> synonyms[] = {
    {"latency", "delay"}, {"drop", "loss"},      {"period", "interval"}, {"size", "nodes"},
    {"servers", "nodes"}, {"replicas", "nodes"}, {"n", "nodes"},         {"probability", "chance"},
};

// Splits a name into lower-case words, and replaces synonyms with this project's words.
std::vector<std::string> words_of(std::string_view name) {
    std::vector<std::string> words(1);
    for (const char c : name) {
        if (std::isalnum(static_cast<unsigned char>(c)) != 0) {
            words.back() += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        } else if (!words.back().empty()) {
            words.emplace_back();
        }
    }
    for (std::string& word : words) {
        for (const auto& [theirs, ours] : synonyms) {
            if (word == theirs) {
                word = ours;
            }
        }
    }
    return words;
}

std::string joined(const std::vector<std::string>& words) {
    std::string all;
    for (const std::string& word : words) {
        all += word;
    }
    return all;
}

// The length of the longest common subsequence of two strings.
std::size_t common_length(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (const char c : a) {
        std::size_t before = 0;
        for (std::size_t i = 0; i < b.size(); ++i) {
            const std::size_t above = row[i + 1];
            row[i + 1] = c == b[i] ? before + 1 : std::max(above, row[i]);
            before = above;
        }
    }
    return row.back();
}

// How similar two names are, from 0 (unrelated) to 1 (equal).
double similarity(const std::vector<std::string>& given, const std::vector<std::string>& name) {
    const std::string a = joined(given), b = joined(name);
    if (a.empty() || b.empty()) {
        return 0;
    }
    const double shared =
        2.0 * static_cast<double>(common_length(a, b)) / static_cast<double>(a.size() + b.size());
    const bool is_part =
        a.size() > 2 && std::ranges::all_of(given, [&](const std::string& word) {
            return std::ranges::any_of(name, [&](const std::string& whole) {
                return whole == word || (word.size() > 2 && whole.starts_with(word));
            });
        });
    return is_part ? std::max(shared, 0.75) : shared;
}

std::string listed(const std::vector<std::string>& names, std::string_view quote) {
    std::string all;
    for (const std::string& name : names) {
        all.append(all.empty() ? "" : ", ").append(quote).append(name).append(quote);
    }
    return all;
}

}  // namespace

std::string closest(std::string_view given, const std::vector<std::string>& names) {
    // Compare only the first 100 characters of a name, because the comparison takes quadratic time.
    constexpr std::size_t longest = 100;
    constexpr double min_similarity = 0.7;
    std::string found;
    double best = min_similarity;
    const std::vector<std::string> words = words_of(given.substr(0, longest));
    for (const std::string& name : names) {
        const double is = similarity(words, words_of(std::string_view(name).substr(0, longest)));
        if (is > best) {
            best = is;
            found = name;
        }
    }
    return found;
}

std::string must_be_one_of(std::string_view given, const std::vector<std::string>& names) {
    const std::string meant = closest(given, names);
    return (meant.empty() ? "must" : "did you mean '" + meant + "'? Must") + " be one of " +
           listed(names, "'");
}

std::string unknown_name_hint(std::string_view given, const std::vector<std::string>& names) {
    const std::string meant = closest(given, names);
    return (meant.empty() ? "is unknown; valid" : "did you mean " + meant + "? Valid") +
           " names are: " + listed(names, "");
}

}  // namespace electionlab
