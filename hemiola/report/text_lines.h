// Formats the progress and result lines of a training run for the terminal. These functions only
// format; terminal_listener.cc decides when and where the lines are printed.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/events.h"
#include "hemiola/report/summary.h"

namespace hemiola {

// The line that a terminal redraws during an epoch, with the progress, loss and speed so far.
std::string live_line(const LiveState& state);

// The line that a terminal redraws while the data are loaded or the model is saved. `activity` says
// which of the two it is, and `done` bytes have been processed in `seconds` so far.
std::string activity_line(const ActivityStarted& activity, uint64_t done, double seconds);

// A line consists of fields that are separated by two spaces. This drops fields from its end until
// it is shorter than `columns`, because a line that wraps cannot be redrawn.
std::string fitted(std::string line, size_t columns);

// The line for a finished epoch. `epochs` is the planned number of epochs, or 0 if it is not known
// in advance.
std::string epoch_line(const EpochRecord& epoch, uint32_t epochs);

// The last lines of a run, made from its final results (`summary`). They give the kind of model
// (such as "word2vec") or else the job's name, the loss, the metrics, the totals of examples, time
// and traffic, any changes of the set of nodes, and the path of summary.json in `folder`. They omit
// what the run does not have.
std::string result_lines(const Summary& summary, const std::string& folder);

// The lines that say what has limited the run's speed, such as a slow node, and where its HTML
// report has been written.
std::string report_lines(const ReportWritten& report);

}  // namespace hemiola
