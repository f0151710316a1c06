// libFuzzer target for the coding of sparse pushes. Nothing may be read or written out of bounds,
// and whatever is coded must be restored with the same bits.
#include <algorithm>
#include <vector>

#include "hemiola/codec/zero_skipping.h"
#include "hemiola/unstable/core/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace hemiola;
  const auto input = std::as_bytes(std::span(data, size));
  Reader hostile(input);
  const uint64_t claimed = hostile.get<uint64_t>();
  const size_t words = claimed >> 1 >> (claimed & 1 ? 0 : 50);
  if (const auto restored = restore_zeros(hostile, words))
    HEMIOLA_CHECK(restored->size() == 4 * words);

  const auto plain = input.first(size / 4 * 4);
  if (const auto coded_size = size_without_zeros(plain)) {
    std::vector<std::byte> coded(*coded_size);
    skip_zeros(plain, coded);
    Reader reader(coded);
    HEMIOLA_CHECK(std::ranges::equal(restore_zeros(reader, size / 4).value().span(), plain));
    HEMIOLA_CHECK(reader.finished());
  }
  return 0;
}
