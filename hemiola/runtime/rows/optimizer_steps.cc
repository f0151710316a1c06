#include "hemiola/runtime/rows/optimizer_steps.h"

#include <fmt/format.h>

#include <cmath>
#include <limits>

namespace hemiola::runtime {

void OptimizerSteps::add_table(TableId table, Variables& variables) {
  const TableSpec& spec = declared_.table(table).spec;
  if (!spec.optimizer.adds())
    variables.add_counters("optimizer of " + spec.name, progress_of(table));
}

OptimizerSteps::OptimizerProgress& OptimizerSteps::progress_of(TableId table) {
  if (table.value >= progress_.size()) progress_.resize(table.value + 1);
  return progress_[table.value];
}

std::vector<TableId> OptimizerSteps::tables_with_adam() const {
  std::vector<TableId> tables;
  for (TableId id{0}; id.value < declared_.tables().size(); ++id.value) {
    if (declared_.table(id).spec.optimizer.kind == RowOptimizer::Kind::adam) tables.push_back(id);
  }
  return tables;
}

std::vector<double> OptimizerSteps::adam_counts() {
  std::vector<double> counts;
  for (const TableId table : tables_with_adam()) {
    const bool has_pushed = pushed_with_adam_.contains(table.value);
    counts.push_back(has_pushed ? static_cast<double>(progress_of(table).pushes) : 0);
    counts.push_back(has_pushed ? 1 : 0);
  }
  return counts;
}

void OptimizerSteps::share_adam_counts(std::span<const double> sums) {
  for (const TableId table : tables_with_adam()) {
    const double pushes = sums[0], workers = sums[1];
    if (workers > 0) progress_of(table).pushes = static_cast<uint64_t>(std::ceil(pushes / workers));
    sums = sums.subspan(2);
  }
  pushed_with_adam_.clear();
}

void OptimizerSteps::set_learning_rate(TableId table, double rate) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.optimizer.adds()) {
    throw Error(fmt::format(
        "`{}` has no optimizer, so it has no learning rate; declare it with one, such as sgd(0.1)",
        spec.name));
  }
  if (!(rate >= 0 && rate <= std::numeric_limits<float>::max())) {
    throw Error(fmt::format("the learning rate of `{}` must be finite and not negative, but is {}",
                            spec.name, rate));
  }
  progress_of(table).learning_rate = rate;
}

float OptimizerSteps::learning_rate(TableId table) {
  const double rate = progress_of(table).learning_rate;
  return rate < 0 ? declared_.table(table).spec.optimizer.learning_rate : static_cast<float>(rate);
}

OptimizerStep OptimizerSteps::next_step(TableId table) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.optimizer.adds()) return {};
  if (spec.optimizer.kind == RowOptimizer::Kind::adam) pushed_with_adam_.insert(table.value);
  return optimizer_step(spec.optimizer, learning_rate(table), ++progress_of(table).pushes);
}

}  // namespace hemiola::runtime
