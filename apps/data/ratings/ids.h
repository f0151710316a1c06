// Maps the user ids or item ids in a file of ratings to the numbers of their rows in the model's
// embedding matrix.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/io/dictionary.h"

namespace hemiola {

// While a file is being read, integer ids that fit 32 bits (see plain_id()) are stored as they are,
// which avoids hashing. They are converted to *names* (strings in a Dictionary, which numbers them)
// when the first id appears that is not such an integer, or at the latest in finish().
class IdColumn {
 public:
  // `train` and `test` are the id columns of the training and the test set, and `names` numbers the
  // ids of both. All three must outlive this object.
  IdColumn(BigArray<uint32_t>& train, BigArray<uint32_t>& test, Dictionary& names)
      : sets_{&train, &test}, names_(names) {}

  // Returns the provisional row of an id, which the caller then appends to `train` or `test`. It is
  // provisional because finish() renumbers the rows.
  uint32_t row_of(std::string_view id);
  uint32_t row_of(int64_t id) {
    const bool itself = id >= 0 && id < Dictionary::kNone && !named();
    return itself ? static_cast<uint32_t>(id) : row_of(std::to_string(id));
  }

  // A file may be read in parts, each with an IdColumn of its own. This appends the ids of the next
  // part to those of the parts before.
  void append(const IdColumn& part);

  // Call this after all parts have been appended. Renumbers the rows by decreasing frequency of
  // their ids in `train` (order.h), and returns the number of distinct ids in both sets.
  uint32_t finish();

 private:
  // Whether the ids have been converted to names.
  bool named() const { return names_.size() > 0; }
  // Converts the integer ids that were stored as they are to entries of `names_`: in both sets, or
  // in one set from the index `from` on.
  void convert_ids_to_names();
  void convert_ids_to_names(BigArray<uint32_t>& set, size_t from);

  BigArray<uint32_t>* const sets_[2];
  Dictionary& names_;
  std::vector<uint32_t> row_of_;  // by integer id below 2^26: its number in `names_`
};

// Returns the value of an id that consists of digits without a leading zero and is below 2^32 - 1,
// or Dictionary::kNone for any other id.
uint32_t plain_id(std::string_view id);

}  // namespace hemiola
