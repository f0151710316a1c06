// Finds a row of a saved dense table without an index entry for each key. A partition's keys are
// evenly spaced, such as 5, 1029, 2053, so a few thousand such *runs* describe a table of any size.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

class KeyRuns {
 public:
  struct Position {
    uint32_t shard = 0;
    uint32_t row = 0;  // within the shard
  };

  // Call it for all keys in their stored order. Returns false beyond 2^18 runs.
  bool add(uint32_t key, Position position);
  // Call it after the last add(). Returns whether it has proved that all keys are distinct and
  // below `rows`. It may also return false for valid keys, if runs with different spacings have
  // overlapping ranges.
  bool finish(uint32_t rows);

  // REQUIRES: finish() has returned true, and the key was added.
  Position find(uint32_t key) const;

 private:
  struct Run {
    uint32_t first = 0, last = 0;
    uint32_t step = 1;       // the difference between consecutive keys
    uint32_t remainder = 0;  // first % step
    Position position;       // of the first key
  };
  // The runs at the indices [begin, end) of runs_ have the same step, and only they have keys in
  // [first, last].
  struct Group {
    uint32_t first = 0, last = 0;
    size_t begin = 0, end = 0;
  };

  std::vector<Run> runs_;      // after finish(): ordered by step, remainder and first key
  std::vector<Group> groups_;  // ordered by key
};

}  // namespace hemiola
