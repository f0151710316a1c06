// A Task is a model with its training data, in the form that the trainer runs. The trainer knows no
// model, and a task knows nothing of nodes, synchronisation or recovery. Everything that is learnt
// is in the tables, so any worker can process any block, or repeat it after a failure.
//
// Thread safety: all workers of a node share one Task and call its const methods concurrently.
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

// Each example's loss is taken before the model is updated with it.
struct LossSum {
  double sum = 0;
  double examples = 0;
};

class Task {
 public:
  virtual ~Task() = default;

  // The tables of the model, in the order of their TableIds.
  virtual std::vector<TableSpec> tables() const = 0;

  // Empty unless the scheme is `rotate`. Says how each kind of row (such as users and items) of the
  // task's single table is partitioned. A block needs one partition of each kind, and those of the
  // first kind seldom move. Instead of the declared table, train() and evaluate() then see one
  // table for each kind, in which a row holds a whole partition.
  virtual std::vector<RowPartitions> partitions() const { return {}; }

  // For each table, what its rows stand for, so that a resumed run can match them when the data
  // have grown. Empty for tables whose rows do not depend on the data.
  virtual std::vector<std::vector<RowKind>> row_kinds() const { return {}; }

  // Named numbers that are saved with the model for predictions, such as the mean rating.
  virtual std::map<std::string, double> facts() const { return {}; }

  // Writes known.txt, which holds what predictions need to know of the training data. It may be as
  // large as the data, so the callback may be called many times.
  virtual void known(const std::function<void(std::string_view)>&) const {}

  // The distributions for Parameters::sample().
  virtual std::vector<SamplerSpec> samplers() const { return {}; }

  // Whether the task uses Work::next, so that workers must be assigned blocks one ahead.
  virtual bool looks_ahead() const { return false; }

  // The blocks of the training data. The result must depend only on the data, the settings and
  // `workers`, because each node computes it separately.
  virtual BlockPlan plan(uint32_t workers) const = 0;

  // Trains on one block, and calls params.step() after each batch.
  virtual LossSum train(const Work& work, Parameters& params) const = 0;

  // Hooks (core/work.h) work on the tables while no worker trains. In each round every worker calls
  // run_hook(), and sees what all did in earlier rounds. They do not run under averaging schemes,
  // and must not call params.step().
  virtual uint32_t hook_rounds(Hook::When) const { return 0; }
  virtual void run_hook(const Hook&, Parameters&) const {}

  // The mean loss of a trivial model, such as one that always predicts the mean label. A run whose
  // final loss is no lower has learnt nothing. 0 if it is unknown.
  virtual double baseline_loss() const { return 0; }

  // How nodes combine their updates under the scheme `merge`.
  virtual MergePlan merge_plan() const { return {}; }
  // Tells the user how batch size and learning rate were scaled. Empty if they were not.
  const std::string& step_scaling_note() const { return step_scaling_note_; }

  // An evaluation is divided into parts, which are shared out among the workers. evaluate() adds
  // the statistics of one part to `sums`, which has metric_sums() entries and starts at zero.
  // metrics() computes the metrics from the sums over all parts.
  virtual uint32_t evaluation_parts() const = 0;
  // Under the scheme `rotate`: the only partition of the first kind that evaluate(part) reads.
  virtual Key partition_for(uint32_t /*part*/) const { return {}; }
  virtual size_t metric_sums() const = 0;
  virtual void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const = 0;
  virtual std::vector<Metric> metrics(std::span<const double> sums) const = 0;

 protected:
  std::string step_scaling_note_;
};

}  // namespace hemiola
