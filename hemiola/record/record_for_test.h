// Builds small performance records for tests. A record holds the measurements of a training run
// over time, such as how each worker has spent its time. The run's report is made from it.
#pragma once

#include "hemiola/record/process_recorder.h"

namespace hemiola::record {

// Returns the record of a process that runs node number `node`. Its only worker has computed
// without waiting from `began` to `ended` (in seconds), at 100 examples and 10 steps a second.
inline ProcessRecord computing_process(uint32_t node, double began, double ended) {
  ProcessRecorder recorder({.node = node});
  recorder.begin(began);
  recorder.advance(ended);  // extends the record to this time
  WorkerUsage usage{.examples = 100 * (ended - began), .steps = 10 * (ended - began)};
  usage[Activity::computing] = ended - began;
  recorder.add({began, ended}, 0, usage);  // for worker 0
  // The total number of examples in all steps, and the time spent on computing them.
  recorder.process().step_times = {.examples = usage.examples, .seconds = ended - began};
  return recorder.process();
}

}  // namespace hemiola::record
