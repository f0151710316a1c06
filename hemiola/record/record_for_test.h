// Builds small records for tests.
#pragma once

#include "hemiola/record/process_recorder.h"

namespace hemiola::record {

// A process whose only worker computes without waiting, at 100 examples and 10 steps a second.
inline ProcessRecord computing_process(uint32_t node, double began, double ended) {
  ProcessRecorder recorder({.node = node});
  recorder.begin(began);
  recorder.advance(ended);
  WorkerUsage usage{.examples = 100 * (ended - began), .steps = 10 * (ended - began)};
  usage[Activity::computing] = ended - began;
  recorder.add({began, ended}, 0, usage);
  recorder.process().step_times = {.examples = usage.examples, .seconds = ended - began};
  return recorder.process();
}

}  // namespace hemiola::record
