// A forked child keeps its parent's sockets open, which would hide the parent's failure from peers.
#pragma once

namespace hemiola::net {

// After this call, children close the job's sockets. It is defined in socket.cc.
void close_sockets_in_forks();

}  // namespace hemiola::net
