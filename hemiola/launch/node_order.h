// A node's *order* is the first message from the supervisor (supervisor.h) to a process that it has
// started. It holds the job's settings and the node's place in the job. It is sent over the node's
// control connection and not passed in arguments or environment variables, because it contains the
// job's secret.
//
// On the connection an order is its size in four bytes, followed by encode(order). After it the
// supervisor sends only single bytes, the requests of net/leave_requests.h. The messages in the
// other direction are in node_outcome.h. Over ssh, the frames of remote_link.h follow instead.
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

struct NodeOrder {
  std::vector<EngineConfig::Named> settings;  // as the user wrote them, without defaults
  Flags flags;
  NodePlace place;
  std::string name;    // of the job
  uint32_t nodes = 1;  // at the start of the job

  // These two are for whoever starts the process, which on another host is the wrapper
  // (remote_link.h).
  bool user_program = false;  // see LaunchOptions::command
  Environment environment;    // variables to add, such as RANK
};

Bytes encode(const NodeOrder& order);
// Throws Error if the bytes are not an order.
NodeOrder decode_order(const Bytes& bytes);

// Blocks until a whole order has arrived on `fd`, and reads nothing beyond it. Throws Error.
NodeOrder receive_order(int fd);

}  // namespace hemiola
