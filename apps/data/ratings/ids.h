// The ids of users, or of items, as a file has them, and the rows that they stand for.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/io/dictionary.h"

namespace hemiola {

// While a file is read, whole numbers stand for themselves, which is fast. As soon as there is
// another id, and in the end, all are names.
class IdColumn {
 public:
  // Borrowed: the rows of two sets that share their ids, and the names.
  IdColumn(BigArray<uint32_t>& train, BigArray<uint32_t>& test, Dictionary& names)
      : sets_{&train, &test}, names_(names) {}

  // The row of an id that is added to one of the sets next.
  uint32_t row_of(std::string_view id);
  uint32_t row_of(int64_t id) {
    const bool itself = id >= 0 && id < Dictionary::kNone && !named();
    return itself ? static_cast<uint32_t>(id) : row_of(std::to_string(id));
  }

  // Adds the ids of a part of the file to those of the parts before.
  void append(const IdColumn& part);

  // Call this when all parts are appended: rows get their final numbers, by use (order.h). Returns
  // how many there are.
  uint32_t settle();

 private:
  bool named() const { return names_.size() > 0; }
  void name_numbers();
  void name_numbers(BigArray<uint32_t>& set, size_t from);

  BigArray<uint32_t>* const sets_[2];
  Dictionary& names_;
  std::vector<uint32_t> row_of_;  // by number, for those that are not too large
};

// The number that an id is: digits without a leading zero, below 2^32 - 1. Dictionary::kNone: it is
// none.
uint32_t plain_id(std::string_view id);

}  // namespace hemiola
