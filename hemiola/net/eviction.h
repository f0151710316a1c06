// Chooses which unauthenticated connection to close when there are too many. If the newest were
// refused, anybody could keep peers out by holding idle connections.
//
// The choice is the oldest if it has been open for a second, longer than a normal handshake.
// Otherwise it is the oldest from the host that has the most, so that a flooding host loses its
// own. Having sent a hello does not count, because that needs no secret.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "hemiola/core/types.h"

namespace hemiola::net {

struct EvictionCandidate {
  std::string_view address;  // of the other end; "tcp:HOST:PORT" for TCP
  Duration age;
};

// Returns the index of the connection to close in `oldest_first`, which must not be empty.
size_t choose_eviction(std::span<const EvictionCandidate> oldest_first);

}  // namespace hemiola::net
