// Renumbers the names that occur in a data set, such as those of users or items, by frequency. A
// name's number is the index of a row in the model's parameter matrix. Frequent rows then lie next
// to each other in memory, and a range of row numbers corresponds to a range of frequencies.
#pragma once

#include <cstdint>
#include <initializer_list>

#include "hemiola/io/big_array.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// `train` (the training set) and `others` (such as the test set) are columns of the data whose
// entries are ids, that is, indices into `names`. The columns and `names` are rewritten in place.
// Assigns new ids in order of decreasing frequency in `train`, keeping the order of ties, and drops
// names that occur in no column. Returns how many names occur in `train`; the remaining names get
// the ids after them.
uint32_t renumber_by_frequency(Dictionary& names, std::initializer_list<BigArray<uint32_t>*> train,
                               std::initializer_list<BigArray<uint32_t>*> others);

}  // namespace hemiola
