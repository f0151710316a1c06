// [checkpoint]: how often the state of a run is written, and where.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/core/text/settings.h"

namespace hemiola {

struct CheckpointEvery {
  uint32_t epochs = 0;  // 0: not by epochs
  double seconds = 0;   // 0: not by time

  bool never() const { return epochs == 0 && seconds == 0; }
  std::string name() const;  // as parse_every reads it
  friend bool operator==(const CheckpointEvery&, const CheckpointEvery&) = default;
};

// "none", "1 epoch", "3 epochs", "30 s", "10 min", "2 h"; a bare number is one of epochs. Throws
// Error that lists these.
CheckpointEvery parse_every(std::string_view text);

struct CheckpointOptions {
  CheckpointEvery every{.seconds = 600};
  std::string folder;  // all nodes must see it
  uint32_t keep = 2;
  // Checkpoints resumed + 1 .. last_before were damaged when this run resumed, and are deleted.
  uint32_t resumed = 0, last_before = 0;
  uint32_t buffer_bytes = 1 << 20;
  uint32_t buffers = 64;  // for what is written while training goes on
  // How long node 0 waits for the other nodes' parts after its own; the second when it knows that
  // some node may not write its part.
  double patience_seconds = 60, short_patience_seconds = 2;
};

void declare(Settings& s, CheckpointOptions& o);

}  // namespace hemiola
