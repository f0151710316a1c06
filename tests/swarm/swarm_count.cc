#include "tests/swarm/swarm_count.h"

#include <algorithm>
#include <utility>

#include "hemiola/core/random.h"

namespace hemiola::swarm {
namespace {

constexpr uint32_t kBlocks = 48;
constexpr uint32_t kSteps = 4;  // in each block
constexpr uint32_t kBatch = 8;  // examples in a step
constexpr uint32_t kRowsPerStep = 5;
constexpr uint32_t kParts = 4;  // into which the evaluation is divided
constexpr TableId kTable{0};

class CountTask : public Task {
 public:
  CountTask(Ledger* ledger, CountHooks hooks) : ledger_(ledger), hooks_(std::move(hooks)) {}

  std::vector<TableSpec> tables() const override {
    TableSpec spec;
    spec.name = "counts";
    spec.rows = kCountedRows;
    spec.row_length = kCountedProcesses;
    return {spec};
  }
  BlockPlan plan(uint32_t) const override {
    BlockPlan plan;
    plan.blocks.assign(kBlocks, {.examples = kSteps * kBatch});
    return plan;
  }

  LossSum train(const Work& work, Parameters& params) const override {
    Random random(mix(work.block, work.epoch, hooks_.process_index));
    for (uint32_t s = 0; s < kSteps; ++s) {
      std::vector<Key> keys;
      for (uint32_t i = 0; i < kRowsPerStep; ++i) {
        keys.push_back(Key{static_cast<uint32_t>(random.below(kCountedRows))});
      }
      std::vector<float*> rows(keys.size());
      params.rows(kTable, keys, Access::write, rows);
      for (size_t i = 0; i < keys.size() && hooks_.process_index < kCountedProcesses; ++i) {
        rows[i][hooks_.process_index] += 1;
        ledger_->added(hooks_.process_index, keys[i], hooks_.now());
      }
      params.step(kBatch);
    }
    return {0, kSteps * kBatch};
  }

  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 1; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override {
    for (uint32_t k = part; k < kCountedRows; k += kParts) {
      const Key key{k};
      float* row = nullptr;
      params.rows(kTable, {&key, 1}, Access::read, {&row, 1});
      hooks_.check_row(key, row);
      ++sums[0];
    }
  }
  std::vector<Metric> metrics(std::span<const double> sums) const override {
    return {{"rows", sums[0]}};
  }

 private:
  Ledger* ledger_;
  CountHooks hooks_;
};

}  // namespace

std::string Ledger::check(uint32_t process, Key row, float value, Presence presence,
                          Instant durable_before) {
  Cell& c = cell(process, row);
  const auto found = static_cast<int64_t>(value);
  const auto made = static_cast<int64_t>(c.update_times.size());
  int64_t required = 0;
  if (presence == Presence::member) required = made;
  if (presence == Presence::failed) {
    const auto durable =
        std::lower_bound(c.update_times.begin(), c.update_times.end(), durable_before) -
        c.update_times.begin();
    required = std::max<int64_t>(c.highest_seen, durable);
  }
  if (static_cast<float>(found) == value && found >= required && found <= made) {
    if (presence == Presence::failed) c.highest_seen = found;
    return "";
  }
  return "row " + std::to_string(row.value) + " holds " + std::to_string(value) +
         " updates of process " + std::to_string(process + 1) + ", which made " +
         std::to_string(made) + ", of which " + std::to_string(required) + " must be present";
}

std::unique_ptr<Task> count_task(Ledger* ledger, CountHooks hooks) {
  return std::make_unique<CountTask>(ledger, std::move(hooks));
}

}  // namespace hemiola::swarm
