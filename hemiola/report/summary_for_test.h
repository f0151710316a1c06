// For tests: a small Summary (the final report of a training run) with values in most fields.
#pragma once

#include "hemiola/report/summary.h"

namespace hemiola {

inline Summary summary_for_test() {
  Summary s;
  s.job = "wordnet";  // the training job's name
  s.model = "mf";     // matrix factorisation
  s.sync = "ssp(3)";  // stale synchronous parallel, with a staleness bound of 3 steps
  s.seed = 7;
  s.nodes = 4;
  s.workers = 8;            // in the whole job
  s.totals.samples = 1234;  // training examples that were processed
  // Access statistics for one table (a matrix of parameters): 10 accesses to rows that the
  // accessing node stores itself, and 2 reads of rows that were 3 steps old.
  s.totals.tables.tables.resize(1);
  s.totals.tables.tables[0].local_rows = 10;
  s.totals.tables.tables[0].staleness.add(3, 2);
  s.table_names = {"factors"};
  // For each epoch: its number, its seconds of training, the seconds since training began, its
  // loss, its number of examples, and its metrics.
  s.epochs = {{1, 0.5, 0.5, 0.75, 617, {{"rmse", 0.25}}}, {2, 0.5, 1.0, 0.5, 617, {}}};
  return s;
}

}  // namespace hemiola
