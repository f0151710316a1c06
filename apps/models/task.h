// A task: its tables, the blocks of its training data, training on a block, and evaluation. Each
// model implements it.
//
// A task holds only data and settings; everything learnt is in the tables. All workers of a node
// share one Task and call its const methods from several threads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/block_plan.h"
#include "hemiola/core/distribution.h"
#include "hemiola/core/merge_plan.h"
#include "hemiola/core/metric.h"
#include "hemiola/core/parameters.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/core/work.h"
#include "hemiola/storage/row_names.h"

namespace hemiola {

// The training loss, summed over examples; each is measured before its own update.
struct LossSum {
  double sum = 0;
  double examples = 0;
};

class Task {
 public:
  virtual ~Task() = default;

  // In order of TableId.
  virtual std::vector<TableSpec> tables() const = 0;

  // Under lend: how its only table is cut, so that a block needs one piece of each kind. The task
  // then gets a table for each kind, whose rows are the pieces. Those of the first kind seldom
  // move.
  virtual std::vector<RowPartitions> partitions() const { return {}; }

  // What the rows of each table stand for; empty for tables whose rows do not depend on the data.
  virtual std::vector<std::vector<RowKind>> row_kinds() const { return {}; }

  // Numbers that users of the saved tables need, by name.
  virtual std::map<std::string, double> facts() const { return {}; }

  // Writes what the training data say, as text, for answers that leave it out. It is saved with the
  // model, piece by piece: it may be as large as the data.
  virtual void known(const std::function<void(std::string_view)>&) const {}

  // The distributions from which train() draws keys with Parameters::sample.
  virtual std::vector<SamplerSpec> samplers() const { return {}; }

  // Whether the task uses Work::next. Then a worker is given its blocks one block earlier.
  virtual bool looks_ahead() const { return false; }

  // The blocks of the training data: a pure function of data, settings and `workers`.
  virtual BlockPlan plan(uint32_t workers) const = 0;

  // Reads rows, changes them in place, and calls params.step() after each batch of the block.
  virtual LossSum train(const Work& work, Parameters& params) const = 0;

  // Only under schemes of tables. run_hook() takes no step.
  virtual uint32_t hook_rounds(Hook::When) const { return 0; }
  virtual void run_hook(const Hook&, Parameters&) const {}

  // The loss of a model that only guesses; a run that ends no better has learnt nothing. 0:
  // unknown.
  virtual double guessing() const { return 0; }

  // How nodes merge what they have learnt.
  virtual MergePlan merge_plan() const { return {}; }
  // How a worker's steps differ from those that were set: StepScaling::text().
  const std::string& pace() const { return pace_; }

  // Evaluation has parts, which workers share. evaluate() adds to `sums`, which has metric_sums()
  // entries and starts at zero. The sums over all parts give the metrics.
  virtual uint32_t evaluation_parts() const = 0;
  // Of the first kind of partitions(), evaluate(part) reads only this one.
  virtual Key partition_for(uint32_t /*part*/) const { return {}; }
  virtual size_t metric_sums() const = 0;
  virtual void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const = 0;
  virtual std::vector<Metric> metrics(std::span<const double> sums) const = 0;

 protected:
  std::string pace_;
};

}  // namespace hemiola
