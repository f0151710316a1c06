// A child process created by fork() keeps its parent's sockets open, so the other nodes of a
// training job would not notice promptly when the parent fails.
#pragma once

namespace hemiola::net {

// After this call, such children close the sockets that connect the nodes of a job. The function is
// defined in socket.cc.
void close_sockets_in_forks();

}  // namespace hemiola::net
