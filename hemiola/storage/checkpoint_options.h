// The settings in the [checkpoint] section of a job's configuration file: how often and where the
// state of a training run is saved.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/core/text/settings.h"

namespace hemiola {

// The interval between two checkpoints.
struct CheckpointEvery {
  uint32_t epochs = 0;  // 0: not by epochs
  double seconds = 0;   // 0: not by time

  bool never() const { return epochs == 0 && seconds == 0; }
  std::string name() const;  // as a text that parse_every() accepts, such as "3 epochs"
  friend bool operator==(const CheckpointEvery&, const CheckpointEvery&) = default;
};

// Parses "none", "1 epoch", "3 epochs", "30 s", "10 min" or "2 h". A bare number counts epochs.
// Throws Error, listing these forms, for anything else.
CheckpointEvery parse_every(std::string_view text);

struct CheckpointOptions {
  CheckpointEvery every{.seconds = 600};
  std::string folder;  // where checkpoints are written; each node must access it or upload to it
  uint32_t keep = 2;   // how many of the newest checkpoints are kept
  // Checkpoints are numbered, and `resumed` is the one that this run resumed from.
  // `newest_at_resume` is the newest one that existed then. Checkpoints with resumed < number <=
  // newest_at_resume were damaged, and are deleted. Both numbers are 0 unless the run has resumed
  // from a checkpoint in `folder`.
  uint32_t resumed = 0, newest_at_resume = 0;
  // Data that wait to be written to disk are held in `buffers` buffers of `buffer_bytes` each.
  uint32_t buffer_bytes = 1 << 20;
  uint32_t buffers = 64;
  // Each node writes its own part of a checkpoint. These timeouts say how long node 0 waits for
  // another node's part after it has written its own, before it gives the checkpoint up. The short
  // one applies once node 0 knows that a node may have failed.
  double part_timeout_seconds = 60, short_part_timeout_seconds = 2;
  // The job runs in the simulator. Training then waits until each checkpoint is on the real disk,
  // which takes no virtual time, so that the simulation stays reproducible.
  bool simulated = false;
};

// Registers `every`, `keep`, `folder` and `buffers` of `o` as settings that the user can set.
void declare(Settings& s, CheckpointOptions& o);

}  // namespace hemiola
