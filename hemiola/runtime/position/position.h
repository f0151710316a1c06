// A boundary of the program, with all that a new process needs to get there and to go on. Together
// with the model it is a snapshot (docs/concepts/joining-and-resuming.md).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/events.h"

namespace hemiola::runtime {

// Positions are copied often, so they share their large parts.
using SavedVariables = std::map<std::string, std::shared_ptr<const std::string>>;
// By the name of the call, in order. A finished loop counts as one call.
using KeptResults = std::map<std::string, std::vector<std::shared_ptr<const std::vector<double>>>>;

struct Position {
  struct Epoch {
    uint32_t index = 0, count = 0;
    bool has_ended = false;         // the loop is over, after `index` epochs
    SavedVariables variables = {};  // at the start of the epoch
  };
  // A loop over steps or blocks. The finished blocks are in the progress log.
  struct InnerLoop {
    std::string name;
    std::string arguments;         // they describe its data
    uint32_t step = 0, count = 0;  // `count` is that of the steps or blocks
    uint64_t examples = 0;         // in all blocks; 0 for steps and for Run::evaluate()
    bool evaluates = false;
    std::vector<double> result = {};  // not empty once it has ended
    SavedVariables variables = {};    // at the start of the step, or of the loop over blocks

    bool has_ended() const { return !result.empty(); }
  };

  std::optional<Epoch> epoch;
  std::optional<InnerLoop> loop;
  // Of the calls that lie on the way from the top of the program.
  KeptResults before_epochs, in_epoch;
  // The last one is incomplete if is_in_epoch().
  std::vector<EpochRecord> records;
  std::optional<EpochRecord> pending;  // see EpochRecords

  bool is_in_epoch() const { return epoch && !epoch->has_ended; }
};

Bytes encode_position(const Position& position);
// Throws Error if the bytes are damaged.
Position decode_position(const Bytes& bytes);

}  // namespace hemiola::runtime
