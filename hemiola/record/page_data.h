// The numbers that the page of a report draws (page.h).
//
// The record of 256 nodes has many megabytes, and far more detail than a screen can show. So the
// page gets a digest: sums over the processes of each node, curves of the whole job, and a timeline
// whose intervals become longer as it gets more rows. The format is private to the scripts in
// page/. A name that the user has chosen is always a value in it and never a key, because a key
// such as `__proto__` has a special meaning in JavaScript.
#pragma once

#include "hemiola/record/page.h"

namespace hemiola::record {

inline constexpr size_t kMaxTimelineCells = 32768;
inline constexpr size_t kMaxWorkerRows = 512;  // with more workers, there is one row for each node
inline constexpr size_t kMaxNodesWithCurves = 6;

// The facts, settings, verdict, totals and learning curves of a run.
Json comparison_data(const ReportedRun& run);
// The same, and also its nodes, its timeline and its use of resources over time.
Json report_data(const ReportedRun& run);

}  // namespace hemiola::record
