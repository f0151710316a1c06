#include "hemiola/core/hash.h"

#include <xxhash.h>

// This header redirects XXH3_64bits() to a version that uses the processor's widest vector
// instructions. It gives the same values, and is several times as fast for long inputs. That
// matters because both the sender and the receiver hash every message.
#ifdef HEMIOLA_HAS_XXHASH_DISPATCH
#include <xxh_x86dispatch.h>
#endif

namespace hemiola {

uint64_t hash_bytes(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

}  // namespace hemiola
