// A child process created by fork() keeps its parent's sockets open, so peers would not notice
// promptly when the parent fails.
#pragma once

namespace hemiola::net {

// From now on, such children drop the sockets of nodes. It is defined in socket.cc.
void close_sockets_in_forks();

}  // namespace hemiola::net
