// The first message on a node's control connection to its agent. It contains the job's secret,
// and is therefore not passed in arguments or environment variables.
//
// It is sent as its size in four bytes, followed by encode(startup). After it come single-byte
// requests (net/leave_requests.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/control/node_place.h"
#include "hemiola/core/fields.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/unstable/launch.h"

namespace hemiola {

inline constexpr const char* kControlFdVariable = "HEMIOLA_CONTROL_FD";

inline auto fields_of(NamedSetting& s) { return std::tie(s.key, s.text, s.where); }

struct StartupMessage {
  std::vector<EngineConfig::Named> settings;  // as the user wrote them, without defaults
  Flags flags;
  NodePlace place;
  uint32_t nodes = 1;  // how many there are at the start of the job

  // These are needed to start the process, which its agent does.
  bool user_program = false;
  uint32_t restarts = 0;
  std::string thread_count = {};  // for kThreadCountVariable; empty: it is left alone

  // Whether this is the one process that may set up a program's output before it joins.
  bool is_first_of_run() const {
    return place.self == NodeId{0} && !place.joins_later && restarts == 0 && !flags.resume;
  }

  // The value of a setting, or 0 if it is not given as a whole number.
  uint32_t number(std::string_view key) const;

  auto fields() {
    return std::tie(settings, flags, place, nodes, user_program, restarts, thread_count);
  }
};

// The fields that all processes of an attempt share, except for those of `place`.
StartupMessage common_startup_message(const EngineConfig& config, const Flags& flags,
                                      const LaunchOptions& options);
// Adds those of one process, with a new instance. `place` has its number and the two flags
// about the job.
StartupMessage startup_message_for(StartupMessage common, const NodePlace& place,
                                   uint32_t restarts);

// Throws Error if the bytes are not a start-up message.
StartupMessage decode_startup_message(const Bytes& bytes);

// Blocks until the whole message has arrived, and reads nothing beyond it. Throws Error.
StartupMessage receive_startup_message(int fd);

}  // namespace hemiola
