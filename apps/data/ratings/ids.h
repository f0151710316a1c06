// Maps the user ids or item ids of a file to the numbers of their rows in the model.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/io/dictionary.h"

namespace hemiola {

// While a file is being read, integer ids are stored as they are, which avoids hashing. They are
// converted to *names* (strings in a Dictionary, which numbers them) when the first id appears that
// is not such an integer, or at the latest in settle().
class IdColumn {
 public:
  // `train` and `test` are the id columns of the two sets of ratings, and `names` serves both. All
  // three must outlive this object.
  IdColumn(BigArray<uint32_t>& train, BigArray<uint32_t>& test, Dictionary& names)
      : sets_{&train, &test}, names_(names) {}

  // Returns the provisional row of an id, which the caller then appends to one of the sets.
  uint32_t row_of(std::string_view id);
  uint32_t row_of(int64_t id) {
    const bool itself = id >= 0 && id < Dictionary::kNone && !named();
    return itself ? static_cast<uint32_t>(id) : row_of(std::to_string(id));
  }

  // Adds the ids of a part of the file to those of the parts before.
  void append(const IdColumn& part);

  // Call this after all parts have been appended. Renumbers the rows by frequency (order.h) and
  // returns how many there are.
  uint32_t settle();

 private:
  bool named() const { return names_.size() > 0; }
  // Converts the integer ids that were stored as they are to entries of `names_`.
  void name_numbers();
  void name_numbers(BigArray<uint32_t>& set, size_t from);

  BigArray<uint32_t>* const sets_[2];
  Dictionary& names_;
  std::vector<uint32_t> row_of_;  // the row of each integer id that is not too large
};

// Returns the value of an id that consists of digits without a leading zero and is below 2^32 - 1,
// or Dictionary::kNone for any other id.
uint32_t plain_id(std::string_view id);

}  // namespace hemiola
