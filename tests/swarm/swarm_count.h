// A training task for fault-injection tests that counts instead of learning. A row has a cell for
// each process that ever works on the job, and the number of a process is called its *life*. In
// each step a process adds 1 to its own cell of some rows. So each cell shows how many updates by
// which process have arrived. Whenever all workers pause together, the cells are compared with a
// Ledger of the updates that were made.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/task.h"

namespace hemiola::swarm {

constexpr uint32_t kCountedRows = 60;
constexpr uint32_t kCountedLives = 24;  // processes with a higher number add nothing

// Which process has added to which row, and when.
class Ledger {
 public:
  Ledger() : cells_(size_t{kCountedRows} * kCountedLives) {}

  void added(uint32_t life, Key row, Instant now) { cell(life, row).when.push_back(now); }

  // Whether a process is a member of the job (`here`), has failed (`gone`), or neither.
  enum class Presence : uint8_t {
    here,       // all its updates must be there
    gone,       // its updates before some time must be there
    unheard_of  // any of its updates may be there, but no others
  };
  // Checks the `value` that a worker sees in a cell while nobody trains, and returns what is wrong,
  // or an empty string. If the process is gone, its updates before the time `safe` must be there,
  // and later checks must find the same value.
  std::string check(uint32_t life, Key row, float value, Presence presence, Instant safe);

  uint64_t checks() const { return checks_; }
  uint64_t additions() const;

 private:
  struct Cell {
    std::vector<Instant> when;
    int64_t seen = 0;  // value since its process is gone
  };
  Cell& cell(uint32_t life, Key row) { return cells_[size_t{row.value} * kCountedLives + life]; }

  std::vector<Cell> cells_;
  uint64_t checks_ = 0;
};

struct CountHooks {
  uint32_t life = 0;
  std::function<Instant()> now;
  // Compares a row with the ledger.
  std::function<void(Key, const float* row)> look;
  // False once rows were lost, or this process is no longer part of the job.
  std::function<bool()> trusts_rows;
};

// REQUIRES: its arguments outlive it. If `ledger` is null, the task can describe its tables and its
// work, but must not train.
std::unique_ptr<Task> count_task(Ledger* ledger, CountHooks hooks);

}  // namespace hemiola::swarm
