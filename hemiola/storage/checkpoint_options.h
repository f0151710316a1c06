// The settings of the section [checkpoint].
#pragma once

#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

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
  std::string folder;  // where checkpoints are written
  uint32_t keep = 2;
  uint32_t first_number = 1;  // see Flags::next_checkpoint
  // The checkpoints with resumed < number <= newest_at_resume were damaged, and are deleted. Both
  // are 0 unless the run has resumed from a checkpoint in `folder`.
  uint32_t resumed = 0, newest_at_resume = 0;
  double simulated_bytes_per_second = INFINITY;  // of the disk; a real run ignores it
};

void declare(Settings& s, CheckpointOptions& o);

}  // namespace hemiola
