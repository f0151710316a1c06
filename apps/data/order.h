// Renumbers the names in a data set by frequency, so that frequent rows are adjacent in memory and
// a range of rows corresponds to a range of frequencies.
#pragma once

#include <cstdint>
#include <initializer_list>

#include "hemiola/unstable/io/big_array.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// Rewrites `names` and the columns of ids by decreasing frequency in `train`, keeping the order of
// ties and dropping unused names. Returns how many names occur in `train`.
uint32_t renumber_by_frequency(Dictionary& names, std::initializer_list<BigArray<uint32_t>*> train,
                               std::initializer_list<BigArray<uint32_t>*> others);

}  // namespace hemiola
