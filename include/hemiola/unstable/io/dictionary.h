// Maps names to consecutive ids from 0. A name costs 21 to 34 bytes besides its characters and
// needs no allocation, and a dictionary can be memory-mapped. Thread safety: like std::vector.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "hemiola/unstable/io/big_array.h"

namespace hemiola {

// This hash must never change, because it decides which examples are held out for evaluation, and
// the files that cache parsed data sets depend on it.
uint64_t hash_of(std::string_view text);

class Dictionary {
 public:
  static constexpr uint32_t kNone = UINT32_MAX;

  // Returns the id of `name`, and adds it if it is new. This invalidates views from name().
  // Throws Error if there are 2^32 - 1 names already.
  uint32_t add(std::string_view name);

  // Adds all names of `other` in order, and sets numbers[i] to this dictionary's id for
  // other.name(i). For large dictionaries this is faster than add(), because it prefetches.
  void add_all(const Dictionary& other, std::vector<uint32_t>& numbers);

  // Returns kNone if there is no such name.
  uint32_t find(std::string_view name) const;
  // Sets numbers[i] to find(names[i]), with prefetching.
  void find_all(std::span<const std::string_view> names, std::vector<uint32_t>& numbers) const;

  // REQUIRES: id < size().
  std::string_view name(uint32_t id) const {
    return {text_.data() + begin_[id], begin_[id + 1] - begin_[id]};
  }

  uint32_t size() const { return static_cast<uint32_t>(begin_.size() - 1); }
  uint64_t characters() const { return text_.size(); }  // the total length of all names

  void clear();  // keeps the memory

  // Passes each array, with its name, to a visitor that saves it to a file or maps it from one.
  template <class Fields>
  void fields(Fields& f) {
    f("text", text_), f("begin", begin_), f("slots", slots_);
  }

 private:
  // 8 bytes. `tag`, the upper half of the hash, avoids most comparisons of texts.
  struct Slot {
    uint32_t id = kNone;
    uint32_t tag = 0;
  };

  // The index of the slot that has this name, or of the free slot where it belongs.
  size_t place_of(std::string_view name, uint64_t hash) const;
  uint32_t add(std::string_view name, uint64_t hash);
  void grow();

  BigArray<char> text_;
  BigArray<uint64_t> begin_ = {0};  // offsets into text_, by id, followed by text_.size()
  BigArray<Slot> slots_;            // the size is 0 or a power of two; at most 5/8 are in use
};

}  // namespace hemiola
