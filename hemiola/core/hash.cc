#include "hemiola/unstable/core/hash.h"

#include <xxhash.h>

// xxh_x86dispatch.h redirects XXH3_64bits() to a version that uses the processor's widest vector
// instructions. That version gives the same values, and is several times as fast for long inputs.
// The speed matters because both the sender and the receiver hash every message.
#ifdef HEMIOLA_HAS_XXHASH_DISPATCH
#include <xxh_x86dispatch.h>
#endif

namespace hemiola {

uint64_t hash_bytes(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

}  // namespace hemiola
