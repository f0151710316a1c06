// Imitates the nodes of a job with one thread each, which take checkpoints but do not train.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "hemiola/io/faulty_disk_for_test.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {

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
  size_t arrived_ = 0;
  uint64_t round_ = 0;
  std::vector<double> sum_, result_;
};

class QuietPort final : public WorkerPort {
 public:
  explicit QuietPort(WorkerId worker) : worker_(worker) {}
  WorkerId worker() const override { return worker_; }
  void post(Call&) override { HEMIOLA_CHECK(false); }
  void wait(Call&) override {}
  Instant now() override { return time_ = time_ + milliseconds(1); }
  Instant peek_time() override { return time_; }
  void spend(Duration) override {}
  void sleep(Duration) override {}

 private:
  WorkerId worker_;
  Instant time_;
};

// A job whose tables show in which epoch they were saved. In epoch e every float of row k,
// including the optimiser's state, is k + 1000 e.
struct CheckpointedJob {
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

  static std::vector<TestTable> shapes() {
    return {{.name = "words",
             .rows = std::vector<std::vector<float>>(23, {0, 0, 0}),
             .state_columns = 2},
            {.name = "plain", .rows = std::vector<std::vector<float>>(5, {0})}};
  }
  static Manifest base_manifest() {
    Manifest m;
    m.job = "job";
    m.model = "mf";
    m.scheme = "bsp";
    m.seed = 3;
    m.tables = stored_tables(data());
    return m;
  }
  static JobData data() {
    return {.tables = {{.spec = {.name = "words", .rows = 23, .row_length = 5, .value_columns = 3}},
                       {.spec = {.name = "plain", .rows = 5, .row_length = 1}}}};
  }
  static float value(uint64_t key, uint32_t epoch) {
    return static_cast<float>(key + 1000 * epoch);
  }

  // Simulates one more epoch, and then lets all nodes begin a checkpoint if one is due.
  void epoch(bool last = false, double seconds = 1) {
    elapsed += seconds;
    progress_log.close(progress_log.pass(), {.blocks = {0.5, 10}, .ended = elapsed});
    progress_log.close(progress_log.pass(), {.ended = elapsed});
    const uint32_t now = progress_log.pass() / 2;
    records.resize(now, {.elapsed = elapsed});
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
                                 .epochs = [&] { return records; },
                                 .program_state = program_state,
                                 .shards = shards};
        checkpoints[n]->take_if_due(point, port,
                                    [&](auto own) { return all_reduce.sum(std::move(own)); });
      });
    }
    for (std::thread& thread : threads) thread.join();
  }
  void epoch_and_wait() {
    epoch();
    wait_until_written();
  }
  void wait_until_written() {
    for (const auto& c : checkpoints) c->finish(true);
  }

  CheckpointOptions options;
  std::vector<std::unique_ptr<TableSet>> sets;  // by node
  std::function<ProgramState()> program_state;
  std::function<Checkpoints::Contents()> shards;
  std::mutex mutex;  // guards logged and saved
  std::vector<std::string> logged;
  std::vector<std::string> saved;  // the folders of the checkpoints that were reported as saved
  std::vector<std::unique_ptr<Checkpoints>> checkpoints;  // by node
  ProgressLog progress_log;
  std::vector<EpochRecord> records;
  double elapsed = 0;  // the simulated training time in seconds
};

}  // namespace hemiola
