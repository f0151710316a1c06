// A task that counts instead of learning. A row has a cell for each process that ever works on the
// job; in each step a process adds 1 to its own cell of some rows. So each cell shows how many
// updates by which process have arrived. They are compared with those made when all workers meet.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/task.h"

namespace hemiola::swarm {

constexpr uint32_t kCountedRows = 60;
constexpr uint32_t kCountedLives = 24;  // later processes do not count

// Which process has added to which row, and when.
class Ledger {
 public:
  Ledger() : cells_(size_t{kCountedRows} * kCountedLives) {}

  void added(uint32_t life, Key row, Instant now) { cell(life, row).when.push_back(now); }

  enum class Presence : uint8_t {
    here,       // all its updates must be there
    gone,       // its updates before some time must be there
    unheard_of  // any of its updates may be there, but no others
  };
  // Checks what a worker sees while all are at rest. For a process that is gone: its updates before
  // `safe` must be there, and later checks must find the same.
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

// REQUIRES: its arguments outlive it. Without a ledger only its shape may be used.
std::unique_ptr<Task> count_task(Ledger* ledger, CountHooks hooks);

}  // namespace hemiola::swarm
