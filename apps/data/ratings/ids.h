// Maps the user ids or item ids in a file of ratings to row numbers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// To avoid hashing, ids are stored as integers for as long as plain_id() accepts all of them. They
// become names in the Dictionary at the first other id, or in finish().
class IdColumn {
 public:
  // The arguments must outlive this object.
  IdColumn(BigArray<uint32_t>& train, BigArray<uint32_t>& test, Dictionary& names)
      : sets_{&train, &test}, names_(names) {}

  // The caller appends the row to `train` or `test`. It is provisional until finish().
  uint32_t row_of(std::string_view id);
  uint32_t row_of(int64_t id) {
    const bool itself = id >= 0 && id < Dictionary::kNone && !named();
    return itself ? static_cast<uint32_t>(id) : row_of(std::to_string(id));
  }

  void append(const IdColumn& part);

  // Renumbers the rows by frequency in `train`, and returns the number of ids in both sets.
  uint32_t finish();

 private:
  bool named() const { return names_.size() > 0; }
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
