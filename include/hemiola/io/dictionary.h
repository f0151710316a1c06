// Numbers names: the first name gets 0, the next new one 1, and so on.
//
// All names are in one text, found through an open hash table: about 20 bytes per name besides its
// characters, and no heap object for each.
// Thread safety: like a vector's.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "hemiola/io/big_array.h"

namespace hemiola {

// Always the same for a text: packed copies and what is held out depend on it.
uint64_t hash_of(std::string_view text);

class Dictionary {
 public:
  static constexpr uint32_t kNone = UINT32_MAX;

  // Returns the number of `name`, and adds it if it is new. This invalidates views from name().
  // Throws Error if there are 2^32 - 1 names already.
  uint32_t add(std::string_view name);

  // Adds all names of `other`, in order; numbers[id] is then the number here of its name `id`.
  // Faster than one by one for large dictionaries, because it prefetches.
  void add_all(const Dictionary& other, std::vector<uint32_t>& numbers);

  // kNone if there is no such name.
  uint32_t find(std::string_view name) const;
  // numbers[i] is then that of names[i]. Prefetches too.
  void find_all(std::span<const std::string_view> names, std::vector<uint32_t>& numbers) const;

  // REQUIRES: id < size().
  std::string_view name(uint32_t id) const {
    return {text_.data() + begin_[id], begin_[id + 1] - begin_[id]};
  }

  uint32_t size() const { return static_cast<uint32_t>(begin_.size() - 1); }
  uint64_t characters() const { return text_.size(); }

  void clear();  // keeps the memory

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("text", text_), f("begin", begin_), f("slots", slots_);
  }

 private:
  // 8 bytes. `tag`, the upper half of the hash, avoids most comparisons of texts.
  struct Slot {
    uint32_t id = kNone;
    uint32_t tag = 0;
  };

  size_t place_of(std::string_view name, uint64_t hash) const;
  uint32_t add(std::string_view name, uint64_t hash);
  void grow();

  BigArray<char> text_;
  BigArray<uint64_t> begin_ = {0};  // by id; the last is the end of the text
  BigArray<Slot> slots_;            // none, or a power of two with at most 5/8 in use
};

}  // namespace hemiola
