// A vector whose copy assignment is fast if the source is empty or has the same size as the target.
// The speed matters because an experiment copies a saved simulation at the start of each of its
// many runs.
#pragma once

#include <algorithm>
#include <vector>

namespace electionlab {

template <class T>
class CopiedList : public std::vector<T> {
 public:
    using std::vector<T>::vector;
    CopiedList(const CopiedList&) = default;
    CopiedList(CopiedList&&) noexcept = default;
    CopiedList& operator=(CopiedList&&) noexcept = default;
    ~CopiedList() = default;
    CopiedList& operator=(const CopiedList& other) {
        if (other.empty()) {
            this->clear();
        } else if (this->size() == other.size()) {
            std::copy(other.begin(), other.end(), this->begin());
        } else {
            std::vector<T>::operator=(other);
        }
        return *this;
    }
};

}  // namespace electionlab
