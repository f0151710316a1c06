// Computes the JSON data from which the HTML report of a training run (page.h) draws its charts.
// The input is the run's *record*, which holds its metrics and its measurements over time.
//
// The record of 256 nodes has many megabytes, and far more detail than a screen can show. So the
// report gets a summary: totals of time, examples and traffic for each node (summed over its
// processes, if it was restarted), curves of the whole job's metrics and use of resources, and a
// timeline. The timeline shows what each worker did in each interval of time, with one row per
// worker, and uses longer intervals when there are many rows. The format is private to the
// report's JavaScript code, which is in the folder page/. A name that the user has chosen, such as
// that of a metric, is always a JSON value and never a key, because a key such as `__proto__` has a
// special meaning in JavaScript.
#pragma once

#include "hemiola/record/page.h"

namespace hemiola::record {

inline constexpr size_t kMaxTimelineCells = 32768;  // the timeline's rows times its intervals
inline constexpr size_t kMaxWorkerRows = 512;  // with more workers, there is one row for each node
// If the job has at most this many nodes, each node also gets its own curves of resource use.
inline constexpr size_t kMaxNodesWithCurves = 6;

// The data of one run for a page that compares several runs: basic facts such as its name and
// duration, its settings, a diagnosis of what limited its speed, its totals of time, examples and
// traffic, and its learning curves.
Json comparison_data(const ReportedRun& run);
// For the report of a single run: the same, and also its nodes, its timeline and its use of
// resources over time.
Json report_data(const ReportedRun& run);

}  // namespace hemiola::record
