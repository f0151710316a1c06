// For tests of checkpointing: imitates the nodes of a job within one process, without any training.
// After each epoch, one thread for each node plays that node's worker and takes part in the
// checkpoint. The model consists of tables, which are matrices of parameters.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/core/check.h"
#include "hemiola/io/faulty_disk_for_test.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {

// Adds up vectors over `members` threads, like an all-reduce over the workers of a real job.
class ThreadAllReduce {
 public:
  explicit ThreadAllReduce(size_t members) : members_(members) {}

  std::vector<double> sum(std::vector<double> own) {
    std::unique_lock lock(mutex_);
    if (arrived_ == 0) sum_.assign(own.size(), 0);
    HEMIOLA_CHECK(sum_.size() == own.size());
    for (size_t i = 0; i < own.size(); ++i) sum_[i] += own[i];
    const uint64_t round = round_;
    if (++arrived_ == members_) {
      arrived_ = 0;
      ++round_;
      result_ = sum_;
      changed_.notify_all();
    }
    changed_.wait(lock, [&] { return round_ != round; });
    return result_;
  }

 private:
  const size_t members_;
  std::mutex mutex_;
  std::condition_variable changed_;
  size_t arrived_ = 0;  // threads that have arrived in this round
  uint64_t round_ = 0;
  std::vector<double> sum_, result_;
};

// A stub of a worker's interface to its node. It fails the test if the worker sends the node a
// request with post(), and now() advances by a millisecond with each call.
class QuietPort final : public WorkerPort {
 public:
  explicit QuietPort(WorkerId worker) : worker_(worker) {}
  WorkerId worker() const override { return worker_; }
  void post(Call&) override { HEMIOLA_CHECK(false); }
  void wait(Call&) override {}
  Instant now() override { return time_ = time_ + milliseconds(1); }
  Instant peek_time() override { return time_; }
  void spend(Duration) override {}  // ignored; it would advance a simulator's clock
  void sleep(Duration) override {}

 private:
  WorkerId worker_;
  Instant time_;
};

// A job whose tables show in which epoch they were saved. In epoch e every float of row k,
// including the optimiser's state, is k + 1000 e.
struct CheckpointedJob {
  // Checkpoints are written to `folder` in the file system `store`, with the options `wanted`. By
  // default there is one after every epoch, and it is written through buffers of only 64 bytes.
  CheckpointedJob(std::string folder, uint32_t nodes, const FileStore& store = disk(),
                  CheckpointOptions wanted = {.every = {.epochs = 1}, .buffer_bytes = 64})
      : options(std::move(wanted)) {
    options.folder = std::move(folder);
    for (uint32_t n = 0; n < nodes; ++n) {
      sets.push_back(test_tables(shapes(), n, nodes));
      // The 0 is the seconds already spent on training, which only a resumed job has.
      checkpoints.push_back(std::make_unique<Checkpoints>(
          options, base_manifest(), data(), 0,
          [this](Level, const std::string& line) {
            const std::lock_guard lock(mutex);
            logged.push_back(line);
          },
          store,
          [this](const std::string& saved_in) {
            const std::lock_guard lock(mutex);
            saved.push_back(saved_in);
          }));
    }
  }

  // The two tables: "words" has 23 rows of 3 parameters and 2 floats of optimiser state, and
  // "plain" has 5 rows of 1 parameter.
  static std::vector<TestTable> shapes() {
    return {{.name = "words",
             .rows = std::vector<std::vector<float>>(23, {0, 0, 0}),
             .state_columns = 2},
            {.name = "plain", .rows = std::vector<std::vector<float>>(5, {0})}};
  }
  // The description of the job that each checkpoint stores. The values are arbitrary: the model is
  // matrix factorisation, and the synchronisation scheme is bulk synchronous parallel.
  static Manifest base_manifest() {
    Manifest m;
    m.job = "job";
    m.model = "mf";
    m.scheme = "bsp";
    m.seed = 3;
    m.tables = stored_tables(data());
    return m;
  }
  // The same two tables, in the form in which checkpoints describe them. `value_columns` is how
  // many of a row's floats are parameters, by default all.
  static JobData data() {
    return {.tables = {{.spec = {.name = "words", .rows = 23, .row_length = 5, .value_columns = 3}},
                       {.spec = {.name = "plain", .rows = 5, .row_length = 1}}}};
  }
  static float value(uint64_t key, uint32_t epoch) {
    return static_cast<float>(key + 1000 * epoch);
  }

  // Simulates one more epoch of this many `seconds`, and then lets all nodes begin a checkpoint if
  // one is due. `last` says that it is the final epoch of the job.
  void epoch(bool last = false, double seconds = 1) {
    elapsed += seconds;
    // Each epoch adds two finished *passes* (loops over the data) to `progress_log`. The first
    // records two arbitrary sums, 0.5 and 10, and the second records none. Both end at `elapsed`.
    progress_log.close(progress_log.pass(), {.blocks = {0.5, 10}, .ended = elapsed});
    progress_log.close(progress_log.pass(), {.ended = elapsed});
    const uint32_t now = progress_log.pass() / 2;
    for (const auto& set : sets) {
      for (uint32_t t = 0; t < set->size(); ++t) {
        for_each_owned_row(*set, t, [&](Key key, std::span<float> row) {
          std::ranges::fill(row, value(key.value, now));
        });
      }
    }
    ThreadAllReduce all_reduce(sets.size());
    std::vector<std::thread> threads;
    for (uint32_t n = 0; n < sets.size(); ++n) {
      threads.emplace_back([&, n] {
        QuietPort port(WorkerId{n});
        Checkpoints::Point point{.log = [&] { return progress_log; },
                                 .epoch = now,
                                 .elapsed = elapsed,
                                 .last = last,
                                 .tables = *sets[n],
                                 .examples = 10,  // in a pass
                                 .epochs = [&] { return std::vector<EpochRecord>(now); },
                                 .program_state = program_state};
        checkpoints[n]->take_if_due(point, port,
                                    [&](auto own) { return all_reduce.sum(std::move(own)); });
      });
    }
    for (std::thread& thread : threads) thread.join();
  }
  // The same, and waits until its checkpoint is written.
  void epoch_and_wait() {
    epoch();
    wait_until_written();
  }
  // Waits for the checkpoint that is being written, as at the end of a successful run.
  void wait_until_written() {
    for (const auto& c : checkpoints) c->finish(true);
  }

  CheckpointOptions options;
  std::vector<std::unique_ptr<TableSet>> sets;  // by node: its parameter tables
  // Optional: supplies what a user's training program would save in addition to the tables.
  std::function<ProgramState()> program_state;
  std::mutex mutex;                 // guards logged and saved
  std::vector<std::string> logged;  // log lines
  std::vector<std::string> saved;   // the folders of the checkpoints that were reported as saved
  std::vector<std::unique_ptr<Checkpoints>> checkpoints;  // by node: its writer of checkpoints
  ProgressLog progress_log;  // the record of finished work, which each checkpoint stores
  double elapsed = 0;        // the simulated training time in seconds
};

}  // namespace hemiola
