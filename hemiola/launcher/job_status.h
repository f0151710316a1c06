// What `hemiola status` shows. No I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/control/messages.h"

namespace hemiola::fleet {

// The names are those of docs/guides/watching.md.
enum class MachineState : uint8_t {
  training,
  starting,
  joining,
  standby,
  waiting,
  silent,
  frozen,
  leaving,
  left,
  lost,
  refused
};

struct MachineStatus {
  std::string name;  // unlike a host's name, it is unique in the job
  MachineState state{};
  std::string reason = {};
  std::vector<uint32_t> nodes = {};
  uint64_t domain = 0;  // FailureDomain::machine
  std::optional<double> share = {}, bytes_per_second = {};
  std::vector<uint32_t> training_nodes = {};
  std::optional<double> awaited_seconds = {};  // for how long the job has stood still for it
};

struct JobStatus {
  std::string job, folder;
  std::string state;  // "training", or else what the job does instead
  std::optional<LiveState> live = {};
  std::optional<double> checkpoint_age = {};  // in seconds
  std::vector<MachineStatus> machines = {};
  double live_age = 0;  // in seconds

  // Adds what only the leader knows. REQUIRES: `live_age` is the age of that message.
  void add(const JobProgress& progress);
};

// A sentence of the leader about a machine, without its beginning, which the status has anyway.
std::string reason_in(const std::string& verdict);

std::string status_text(const JobStatus& status);
std::string status_json(const JobStatus& status);  // one line

}  // namespace hemiola::fleet
