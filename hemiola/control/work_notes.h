// Shared memory in which a node notes what it works on, so that its parent can name that work even
// after SIGKILL. A note costs a few stores.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "hemiola/control/node_outcome.h"

namespace hemiola {

// The environment variable that holds the descriptor of the memory.
inline constexpr const char* kWorkNotesVariable = "HEMIOLA_WORK_FD";

// The note of one worker. Its numbers count from 0, and are the same in every process and attempt.
struct WorkNote {
  enum class Kind : uint32_t { none, micro_batch, block, evaluation, once, finish };

  Kind kind;
  uint32_t in_collective;  // see LastWork
  uint64_t loop_end;       // likewise
  uint64_t round;          // the step of a micro-batch, or the loop of a block
  uint64_t index;
  char detail[1000];
  char earlier[500];  // the name and detail of work that a device may not have finished
};

// The parent's side. If the memory cannot be created, fd() is -1 and there are no notes.
class WorkNotes {
 public:
  WorkNotes();
  ~WorkNotes();
  WorkNotes(const WorkNotes&) = delete;
  WorkNotes& operator=(const WorkNotes&) = delete;

  int fd() const { return fd_; }
  // REQUIRES: the node has ended.
  LastWork read() const;

 private:
  int fd_;
};

// A worker's side. It does nothing if it is default-constructed.
class WorkReporter {
 public:
  WorkReporter() = default;
  // `worker` is its index in this process.
  explicit WorkReporter(size_t worker, std::function<void()> on_first_advance = {});

  // If it `overlaps` the previous work, a failure may still be due to that.
  void begin(WorkNote::Kind kind, uint64_t round = 0, uint64_t index = 0, bool overlaps = false);
  void describe(std::string_view detail);
  void set_loop_end(uint64_t position) {
    if (note_) note_->loop_end = position;
  }
  // A loop over blocks takes steps even if it only evaluates. Any other step continues training.
  void step() {
    if (note_ && !note_->in_collective) note_->loop_end = 0;
  }
  // An exception leaves it set, because the process then ends for what has happened in there.
  void set_in_collective(bool is_inside) {
    if (note_) note_->in_collective = is_inside;
  }
  // The worker has completed a step, a block or a collective operation that it did not replay.
  void advance() {
    if (on_first_advance_) std::exchange(on_first_advance_, {})();
  }

 private:
  WorkNote* note_ = nullptr;
  std::function<void()> on_first_advance_;
};

}  // namespace hemiola
