// Chooses which unauthenticated connection ("stranger") to close when a node has reached its limit
// on such connections.
//
// If the newest were refused, anybody could keep a node's peers out by holding idle connections.
// So the node closes the one that is least likely to be a peer:
//
//  1. The oldest, if it has been open for at least a second, which is longer than authentication
//     normally takes. Idle connections are therefore closed first, even if they come from many
//     different hosts.
//  2. Otherwise the oldest from the host that has the most strangers, so that a host that floods
//     the node loses its own connections.
//
// It does not matter whether a stranger has sent the first message of the authentication handshake,
// because anybody can send that without knowing the job's shared secret.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "hemiola/core/types.h"

namespace hemiola::net {

struct EvictionCandidate {
  std::string_view address;  // of the other end; "tcp:HOST:PORT" for TCP
  Duration age;              // the time since the connection was accepted
};

// Returns the index of the connection to close in `oldest_first`, which must not be empty.
size_t choose_eviction(std::span<const EvictionCandidate> oldest_first);

}  // namespace hemiola::net
