// How a worker learns that all workers have ended all rounds before a given one. It asks along a
// tree. A worker answers when this is true for itself and for all that lie beyond it. Workers ask
// only at the end of a pass, so that no exchange is in flight when all rest.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "hemiola/average/schemes/close_rule.h"

namespace hemiola {

// One worker's part.
class EndedRounds {
 public:
  // REQUIRES: `tree` is a tree.
  EndedRounds(const Graph& tree, uint32_t worker);

  // This worker has ended all rounds before `round`, which never falls.
  void reached(uint32_t round);
  // Asks whether all have ended the rounds before `round`.
  void ask(uint32_t round);
  // All have ended the rounds before `round`, as far as this worker was told.
  bool all(uint32_t round) const;

  // A note of another worker: ask_ended or ended. Returns false for an invalid one.
  bool on_note(uint32_t from, Kind kind, uint32_t round);

  std::vector<Note> take_notes() { return std::exchange(notes_, {}); }

 private:
  struct Side {
    uint32_t other = 0;
    uint32_t ended = 0;     // all beyond have ended the rounds before this
    uint32_t asked = 0;     // what this worker asked of them
    uint32_t wanted = 0;    // what they asked of this worker
    uint32_t answered = 0;  // what this worker answered
  };

  void answer();

  std::vector<Side> sides_;
  uint32_t round_ = 0;
  std::vector<Note> notes_;
};

}  // namespace hemiola
