// A Task is one model together with its training data, in the form that the trainer (the generic
// training loop) can run.
//
// The trainer knows no model, and a model knows nothing of nodes, synchronisation or recovery. The
// task declares its tables and divides its data into *blocks*, the units of work that workers are
// assigned. A *table* is a matrix of parameters whose rows Hemiola shares between the nodes. The
// trainer then calls train() for each block that is assigned to a worker, and evaluate() for each
// part (unit of work) of an evaluation:
//
//   for each epoch:
//     for each block of plan():     train(work, params)
//     for each evaluation part:     evaluate(part, params, sums)
//     add up the sums of all parts; metrics(sums)
//
// A task holds only data and settings. Everything that is learnt is in the tables, so any worker
// can process any block, or repeat it after a failure.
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

// The training loss, summed over examples. The loss of each example is computed before the model is
// updated with that example.
struct LossSum {
  double sum = 0;
  double examples = 0;
};

class Task {
 public:
  virtual ~Task() = default;

  // The tables of the model, in the order of their TableIds.
  virtual std::vector<TableSpec> tables() const = 0;

  // A *scheme* is the way in which workers synchronise the model. Under the scheme `rotate`,
  // partitions (groups of rows) move to the node that needs them next. The task must then have a
  // single table, whose rows are of several kinds, such as users and items. This method returns for
  // each kind how its rows are divided into partitions. A block needs one partition of each kind.
  // train() and evaluate() then do not see the declared table. They see one table for each kind,
  // and each row of such a table holds a whole partition. Partitions of the first kind seldom move
  // between nodes. The result is empty under other schemes.
  virtual std::vector<RowPartitions> partitions() const { return {}; }

  // For each table, what its rows stand for, such as users followed by items. Training that resumes
  // from a checkpoint needs this to match rows when the data have gained new users or items, for
  // example. Empty for tables whose rows do not depend on the data.
  virtual std::vector<std::vector<RowKind>> row_kinds() const { return {}; }

  // Named numbers that are saved with the model because predictions need them, such as the mean
  // rating.
  virtual std::map<std::string, double> facts() const { return {}; }

  // Writes the text that is saved with the model as known.txt. It holds what predictions need to
  // know of the training data, such as the items that each user has already rated. The text may be
  // as large as the data, so `write` may be called many times.
  virtual void known(const std::function<void(std::string_view)>&) const {}

  // The distributions from which train() draws keys (row numbers) with Parameters::sample.
  virtual std::vector<SamplerSpec> samplers() const { return {}; }

  // Whether the task uses Work::next, the block that its worker will train on next. If so, each
  // worker is assigned its next block before it begins the current one.
  virtual bool looks_ahead() const { return false; }

  // The blocks of the training data. The result must depend only on the data, the settings and
  // `workers`, because each node computes it separately.
  virtual BlockPlan plan(uint32_t workers) const = 0;

  // Trains on one block: reads rows, changes them in place, and after each batch calls
  // params.step(), which ends the training step and may wait for other workers. `work` names the
  // block, and `params` gives access to the tables.
  virtual LossSum train(const Work& work, Parameters& params) const = 0;

  // A hook is a function that works on the tables while no worker trains, for example to recompute
  // a topic model's counts after a failure (core/work.h). Hook::When names the occasion: when
  // training starts or the set of nodes has changed, after an epoch, or before the model is saved.
  // A hook runs in hook_rounds() rounds, in each of which every worker calls run_hook() and sees
  // what all workers did in the earlier rounds. Hooks run only under schemes in which all workers
  // update the same tables, not under those that average separate copies of the model. run_hook()
  // must not call params.step().
  virtual uint32_t hook_rounds(Hook::When) const { return 0; }
  virtual void run_hook(const Hook&, Parameters&) const {}

  // The mean loss of a trivial model, such as one that always predicts the mean label. A run whose
  // final loss is no lower has learnt nothing. 0 if it is unknown.
  virtual double baseline_loss() const { return 0; }

  // How nodes combine their updates under the scheme `merge`. As in local SGD, each node trains
  // a copy of the model, but the changes may be combined by a rule other than their mean.
  virtual MergePlan merge_plan() const { return {}; }
  // A sentence for the user that says how batch size and learning rate were adapted to the number
  // of workers (step_scaling.h). Empty if they were not.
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
  std::string step_scaling_note_;  // see step_scaling_note()
};

}  // namespace hemiola
