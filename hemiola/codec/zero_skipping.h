// A lossless coding for data that is mostly zero, such as the updates of a Gibbs sampler: a bitmap
// of the 32-bit words that are not zero, and then those words. Negative zeros are kept.
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "hemiola/core/wire.h"

namespace hemiola {

// The size of the coded form, if that saves at least an eighth.
// REQUIRES: `plain` is a whole number of words.
std::optional<size_t> size_without_zeros(std::span<const std::byte> plain);
// `coded` has the size that size_without_zeros() has returned.
void skip_zeros(std::span<const std::byte> plain, std::span<std::byte> coded);
// Reads the coded form of `words` words. Returns nullopt if it is malformed.
std::optional<Bytes> restore_zeros(Reader& reader, size_t words);

}  // namespace hemiola
