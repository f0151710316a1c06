// Generated data with shapes that real data often have and the built-in generators lack. The same
// rows of keys can be written in the format of each built-in model.
#pragma once

#include <cstdint>
#include <string>

namespace hemiola::test {

// A row belongs to one of eight classes, each of which favours some keys. With the defaults, the
// classes are equally frequent, all rows draw equally many keys, and no key dominates.
struct DataShape {
  bool rare_classes = false;     // the odd classes together have 3 % of the rows
  bool unequal_lengths = false;  // the rows' lengths are exponentially distributed
  bool popular_key = false;      // one key is a fifth of all entries
  bool one_hot_fields = false;   // a row also has a key from each of 39 fields, which are noise
};

struct DataSize {
  uint32_t rows;
  uint32_t mean_length;  // keys in a row, without its one-hot fields
};

enum class RowFormat : uint8_t {
  two_classes,  // LIBSVM, with the parity of the class as the label
  all_classes,  // LIBSVM
  regression,   // LIBSVM, with a noisy linear function of the keys as the label
  ratings,      // a row is a user, and its keys are items
  triples,      // a row is a head, its class a relation, and its keys are tails
  text,         // a row is a line, and its keys are words
  documents     // the same, to be read as bags of words
};

// The value of data.kind that reads this format.
std::string data_kind_of(RowFormat format);

std::string make_awkward_data(const DataShape& shape, DataSize size, RowFormat format);

}  // namespace hemiola::test
