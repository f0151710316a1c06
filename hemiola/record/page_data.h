// The JSON digest from which the HTML report draws its charts, since a whole record can have many
// megabytes. The format is private to page/. A name that the user has chosen is always a value and
// never a key, because keys such as `__proto__` are special in JavaScript.
#pragma once

#include "hemiola/unstable/record/page.h"

namespace hemiola::record {

inline constexpr size_t kMaxTimelineCells = 32768;  // the timeline's rows times its intervals
inline constexpr size_t kMaxWorkerRows = 512;  // with more workers, there is one row for each node
// If the job has at most this many nodes, each node also gets its own curves of resource use.
inline constexpr size_t kMaxNodesWithCurves = 6;

// One run's facts, settings, diagnosis, totals and learning curves.
Json comparison_data(const ReportedRun& run);
// The same, and also its nodes, its timeline and its use of resources.
Json report_data(const ReportedRun& run);

}  // namespace hemiola::record
