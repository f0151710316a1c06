// The settings of the [checkpoint] section: how often and where the state of a run is saved.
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

// Parses "none", "1 epoch", "3 epochs", "30 s", "10 min" or "2 h". A bare number counts epochs.
// Throws Error, listing these forms, for anything else.
CheckpointEvery parse_every(std::string_view text);

struct CheckpointOptions {
  CheckpointEvery every{.seconds = 600};
  std::string folder;  // all nodes must see it
  uint32_t keep = 2;   // how many of the newest checkpoints are kept
  // Checkpoints are numbered, and `resumed` is the one that this run resumed from. The later ones,
  // up to `last_before`, were damaged, and are deleted.
  uint32_t resumed = 0, last_before = 0;
  uint32_t buffer_bytes = 1 << 20;  // the size of each of the `buffers`
  uint32_t buffers = 64;            // hold the data that wait to be written
  // How long node 0 waits for the other nodes' parts of a checkpoint after it has written its own.
  // The short timeout applies once it knows that a node may have failed.
  double patience_seconds = 60, short_patience_seconds = 2;
};

// Registers the fields of `o` as settings that the user can set.
void declare(Settings& s, CheckpointOptions& o);

}  // namespace hemiola
