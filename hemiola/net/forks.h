// A child made by fork() keeps its parent's sockets open. Then nobody notices at once when the
// parent dies.
#pragma once

namespace hemiola::net {

// From now on such children lose the sockets of nodes. Defined in socket.cc.
void close_sockets_in_forks();

}  // namespace hemiola::net
