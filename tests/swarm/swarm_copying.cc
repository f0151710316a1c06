#include "tests/swarm/swarm_copying.h"

#include <fmt/format.h>

#include <array>
#include <numeric>
#include <optional>

#include "hemiola/core/random.h"

namespace hemiola::swarm {
namespace {

constexpr uint32_t kBlockSize = 32, kStepSize = 8;
constexpr uint32_t kBlocksPerEpoch = kCopyingExamples / kBlockSize;
constexpr uint32_t kKeysPerStep = 5;
constexpr uint32_t kFeatures = 60;

// In a table, the concurrent updates of all workers add up, so many of them need a lower rate.
float learning_rate(const Trial& trial) {
  return trial.has_many_nodes() && !trial.averages() ? 0.005F : 0.05F;
}

// A table whose rows the programs number from 0. If the trial's tables are sparse, the keys behind
// these numbers are spread over all 64 bits.
class NumberedTable {
 public:
  NumberedTable(Run& run, const Trial& trial, const char* name, TableShape shape)
      : rows_(shape.rows), sparse_(trial.sparse), table_(declare(run, name, std::move(shape))) {}

  Pulled pull(std::span<const uint32_t> rows) const { return table_.pull(keys_of(rows)); }
  void push(std::span<const uint32_t> rows, std::span<const float> updates) const {
    table_.push(keys_of(rows), updates);
  }
  std::vector<float> values() const {
    if (!sparse_) return table_.values();
    std::vector<uint32_t> all(rows_);
    std::iota(all.begin(), all.end(), 0u);
    const Pulled pulled = pull(all);
    std::vector<float> values;
    for (const uint32_t row : all)
      values.insert(values.end(), pulled[row].begin(), pulled[row].end());
    return values;
  }

 private:
  Table declare(Run& run, const char* name, TableShape shape) const {
    if (sparse_) shape.rows = 0;
    return run.table(name, shape);
  }
  std::vector<uint64_t> keys_of(std::span<const uint32_t> rows) const {
    std::vector<uint64_t> keys;
    for (const uint32_t row : rows) keys.push_back(sparse_ ? mix(row) : row);
    return keys;
  }

  const uint64_t rows_;
  const bool sparse_;
  const Table table_;
};

// `train` gets the epoch and the first example of a step, and returns the sum of its losses.
// `after_epoch` is called after the blocks of each epoch, while no worker pushes.
void run_epochs(Run& run, const ProgramContext& context,
                const std::function<double(int, size_t)>& train,
                const std::function<void(int)>& after_epoch) {
  // A registered variable must live until finish(), so this function calls that too.
  uint64_t examples = 0;
  run.state("examples", examples);
  for (const int epoch : run.epochs(static_cast<int>(context.trial.epochs))) {
    context.process.awaits_model = false;
    if (examples != uint64_t{kCopyingExamples} * epoch) {
      context.watch.report_error(
          fmt::format("epoch {} began with an example count of {}", epoch, examples));
    }
    for (const Examples block : run.blocks(kCopyingExamples, kBlockSize)) {
      const auto number = static_cast<uint32_t>(block[0] / kBlockSize);
      context.watch.block_begun(context.process, epoch, number);
      run.add(number, 1);
      for (size_t i = 0; i < block.size(); i += kStepSize) {
        run.add(train(epoch, block[i]));
        run.step(kStepSize);
      }
    }
    const Totals totals = run.totals();
    if (totals[1] != kBlocksPerEpoch * (kBlocksPerEpoch - 1) / 2) {
      context.watch.report_error(
          fmt::format("the block indices of epoch {} add up to {}", epoch, totals[1]));
    }
    examples += static_cast<uint64_t>(totals.examples);
    run.log({{"loss", totals[0] / totals.examples}});
    after_epoch(epoch);
  }
  run.finish();
}

std::array<uint32_t, kKeysPerStep> draw_keys(uint64_t seed, uint32_t rows) {
  Random random(seed);
  std::array<uint32_t, kKeysPerStep> keys;
  for (uint32_t& key : keys) key = static_cast<uint32_t>(random.below(rows));
  return keys;
}

// The rows of the exactly-once table after the given number of epochs.
std::vector<float> exact_counts(float epochs) {
  std::vector<float> counts(kCountedRows);
  for (size_t first = 0; first < kCopyingExamples; first += kStepSize) {
    for (const uint32_t key : draw_keys(mix(first), kCountedRows)) counts[key] += epochs;
  }
  return counts;
}

// The true weights are 1 and -1 in turn, and so is the noise.
float label_of(size_t example, std::span<const uint32_t> features) {
  float label = example % 2 == 0 ? 1 : -1;
  for (const uint32_t feature : features) label += feature % 2 == 0 ? 1 : -1;
  return label;
}

}  // namespace

void count_by_copying(Run& run, const ProgramContext& context, Ledger& ledger,
                      const CountHooks& hooks) {
  const Trial& trial = context.trial;
  const NumberedTable counts(run, trial, "counts",
                             {.rows = kCountedRows, .dim = kCountedProcesses});
  std::optional<NumberedTable> exact;
  if (trial.has_exactly_once_table()) {
    exact.emplace(run, trial, "exact",
                  TableShape{.rows = kCountedRows, .exactly_once = !trial.omits_exactly_once});
  }
  std::vector<float> deltas(kKeysPerStep * kCountedProcesses);
  const bool has_cell = hooks.process_index < kCountedProcesses;
  for (size_t i = 0; has_cell && i < kKeysPerStep; ++i)
    deltas[i * kCountedProcesses + hooks.process_index] = 1;

  const auto count = [&](int epoch, size_t first) {
    const auto keys = draw_keys(mix(first, epoch, hooks.process_index), kCountedRows);
    counts.pull(keys);
    counts.push(keys, deltas);
    for (size_t i = 0; has_cell && i < keys.size(); ++i) {
      ledger.added(hooks.process_index, Key{keys[i]}, hooks.now());
    }
    if (exact) exact->push(draw_keys(mix(first), kCountedRows), std::vector(kKeysPerStep, 1.0F));
    return 0.0;
  };
  run_epochs(run, context, count, [&](int epoch) {
    const std::vector<float> rows = counts.values();
    for (Key k{0}; k.value < kCountedRows; ++k.value)
      hooks.check_row(k, &rows[k.value * kCountedProcesses]);
    if (exact && exact->values() != exact_counts(epoch + 1) && hooks.trusts_rows()) {
      context.watch.report_error(
          fmt::format("the exactly-once table is wrong after epoch {}", epoch));
    }
  });
}

void learn_by_copying(Run& run, const ProgramContext& context) {
  const float rate = learning_rate(context.trial);
  std::vector<float> replica(kFeatures);
  std::optional<NumberedTable> table;
  if (context.trial.averages()) {
    run.replica("weights", replica);
    context.process.awaits_model = context.process.instance > context.trial.nodes;
  } else {
    TableShape shape{.rows = kFeatures};
    if (context.trial.sparse) shape.optimizer = sgd(rate);
    table.emplace(run, context.trial, "weights", shape);
  }
  run.describe({.examples = kCopyingExamples});

  const auto learn = [&](int, size_t first) {
    double loss = 0;
    for (size_t example = first; example < first + kStepSize; ++example) {
      const auto features = draw_keys(mix(example), kFeatures);
      float error = label_of(example, features);
      const Pulled rows = table ? table->pull(features) : Pulled();
      for (size_t i = 0; i < features.size(); ++i) {
        error -= table ? rows[i][0] : replica[features[i]];
      }
      loss += error * error;
      const float delta = rate * error;
      if (table) {
        table->push(features, std::vector(features.size(), context.trial.sparse ? -error : delta));
      } else {
        for (const uint32_t feature : features) replica[feature] += delta;
      }
    }
    return loss;
  };
  run_epochs(run, context, learn, [](int) {});
}

}  // namespace hemiola::swarm
