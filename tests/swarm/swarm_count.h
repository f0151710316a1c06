// The task of a *counting job*, which counts instead of learning. A row has a cell for each process
// that ever works on the job, and in each step a process adds 1 to its own cell of random rows.
// Each evaluation compares the cells with a Ledger of the updates that were made.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/task.h"

namespace hemiola::swarm {

constexpr uint32_t kCountedRows = 60;
constexpr uint32_t kCountedProcesses = 24;  // processes with a higher index add nothing

// Which process has added to which row, and when.
class Ledger {
 public:
  Ledger() : cells_(size_t{kCountedRows} * kCountedProcesses) {}

  void added(uint32_t process, Key row, Instant now) {
    cell(process, row).update_times.push_back(now);
  }

  // A process that has left gracefully counts as a member. One that has not joined yet, or was
  // removed while alive, is `unknown`.
  enum class Presence : uint8_t {
    member,  // all its updates must be there
    failed,  // its updates must be there, except those since `durable_before` (see check())
    unknown  // any number of its updates may be there, up to all that it has made
  };
  // Checks the `value` that a worker sees in a cell while nobody trains, and returns what is wrong,
  // or an empty string. If the process has failed, its updates before the time `durable_before`
  // must be there, and later checks must find at least the same value.
  std::string check(uint32_t process, Key row, float value, Presence presence,
                    Instant durable_before);

 private:
  struct Cell {
    std::vector<Instant> update_times;
    int64_t highest_seen = 0;  // the highest value that was checked since the process has failed
  };
  Cell& cell(uint32_t process, Key row) {
    return cells_[size_t{row.value} * kCountedProcesses + process];
  }

  std::vector<Cell> cells_;
};

// What the task needs from the test, for one process.
struct CountHooks {
  uint32_t process_index = 0;
  std::function<Instant()> now;
  // Compares a row with the ledger.
  std::function<void(Key, const float* row)> check_row;
  // Whether the rows can still be expected to agree with the ledger. It is false once a failure has
  // destroyed all copies of some row, or this process is no longer part of the job.
  std::function<bool()> trusts_rows;
};

// `ledger` must outlive the task. If it is null, the task can describe itself but must not train.
std::unique_ptr<Task> count_task(Ledger* ledger, CountHooks hooks);

}  // namespace hemiola::swarm
