// A node's *start-up message* is the first message that a node's process gets from the supervisor
// (supervisor.h), the process that starts the nodes of a job and watches them. It holds the job's
// settings and tells the node how to join (node_place.h). It is sent over the node's control
// connection, a socket to the supervisor, and not passed in arguments or environment variables,
// because it contains the secret that authenticates the job's nodes.
//
// On the connection the message is its size in four bytes, followed by encode(startup). After it
// the supervisor sends only single bytes, which ask the node to leave the job or to end it
// (net/leave_requests.h). The messages in the other direction are in node_outcome.h. If the node
// was started over ssh, the start-up message is instead followed by the messages that remote_link.h
// defines.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/launch.h"
#include "hemiola/launch/node_place.h"

namespace hemiola {

// The environment variable that holds the file descriptor of a node's control connection.
inline constexpr const char* kControlFdVariable = "HEMIOLA_CONTROL_FD";

struct StartupMessage {
  std::vector<EngineConfig::Named> settings;  // as the user wrote them, without defaults
  Flags flags;                                // output folder, what to print, faults to inject
  NodePlace place;                            // the node's number, addresses and secret
  std::string name;                           // of the job
  uint32_t nodes = 1;                         // how many there are at the start of the job
  bool has_wrapper = false;  // the node was started over ssh, and reports its checkpoints

  // The next two members are needed to start the node's process. On another host that process is
  // started by a wrapper process, which is run over ssh (remote_link.h).
  bool user_program = false;  // the node runs a user's own program, not a built-in model
  Environment environment;    // environment variables to set for it, such as PyTorch's RANK
};

Bytes encode(const StartupMessage& startup);
// Throws Error if the bytes are not a start-up message.
StartupMessage decode_startup_message(const Bytes& bytes);

// Blocks until a whole start-up message has arrived on `fd`, and reads nothing beyond it. Throws
// Error.
StartupMessage receive_startup_message(int fd);

}  // namespace hemiola
