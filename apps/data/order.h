// Numbers the rows of a data set by how often they are used: then frequent rows are neighbours, and
// a range of numbers is a range of frequencies.
#pragma once

#include <cstdint>
#include <initializer_list>

#include "hemiola/io/big_array.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// The columns have numbers of `names`. Gives the names new numbers, the most used in `train` first,
// and drops those that no column has. Equally frequent ones keep their order. Returns how many
// occur in `train`; the others come behind them.
uint32_t order_by_use(Dictionary& names, std::initializer_list<BigArray<uint32_t>*> train,
                      std::initializer_list<BigArray<uint32_t>*> others);

}  // namespace hemiola
