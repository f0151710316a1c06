// libFuzzer target for the messages of a compressed all-reduce. Nothing may be read or written out
// of bounds, and whatever an owner makes of a partial sum must arrive with the same bits.
#include <cstring>

#include "hemiola/steps/accumulator.h"
#include "hemiola/unstable/core/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace hemiola;
  using namespace hemiola::steps;
  if (size < 2) return 0;
  const Options options{
      .tensors = {{"rounded", 64u + data[0]}, {"unused", 70}, {"plain", data[1] % 4u, false}},
      .bits = data[1] & 4 ? 8u : 4u};
  const StepOutcome outcome{2, {.weight = 2}, {127, kUnused, 127}};
  const OpenStep open{.ranges = std::vector<Range>(3)};
  const Bytes message = Bytes::copy_of(std::as_bytes(std::span(data + 2, size - 2)));
  Accumulator owner(options), other(options);
  const Chunk all{0, owner.size()};
  other.take_result(all, message, outcome, open);
  if (const auto result = owner.finish(all, {}, {&message, 1}, outcome, open, true)) {
    HEMIOLA_CHECK(other.take_result(all, *result, outcome, open));
    HEMIOLA_CHECK(std::memcmp(owner.result(all).data(), other.result(all).data(),
                              owner.result(all).size_bytes()) == 0);
  }
  return 0;
}
