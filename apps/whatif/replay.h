// Predicts the throughput of a recorded job under one scheme, on any nodes and links.
//
// The job's own program cannot be used, because it may be written in Python, and would take as long
// as the real training. In its place the simulator runs a program that makes the same calls of the
// engine, and lets the recorded times pass where the original computed. The protocols are the real
// ones. The model is a miniature (Simulation::Miniature), so that its size costs neither memory nor
// time, and the simulation ends as soon as it has measured a few cycles of the steady state.
//
// At the end of an epoch all workers wait for each other, and average their models if they differ.
// So the program has epochs of the recorded length, if that is known. A long epoch would take too
// long to simulate. Its time is that of a short one, plus that of the remaining steps at the speed
// of a replay without epochs.
#pragma once

#include <vector>

#include "whatif/run_profile.h"

namespace hemiola::whatif {

// What communication costs in the replay.
struct Costs {
  // The processor time for messages, bytes and calls, relative to that of a typical machine.
  double overhead = 1;
  // The size of the messages of tables, relative to that for rows that are chosen uniformly.
  double row_traffic = 1;
};
// The processor time for sending or receiving a byte, at an overhead of 1.
inline constexpr double kTypicalNsPerByte = 0.5;
// What the simulator gets as the rate of a link that has no limit.
inline constexpr double kUnlimitedBytesPerSecond = 1e12;

struct Machines {
  std::vector<NodeSpeed> nodes;
  Link link;
};

// Equal arguments give equal results. Throws Error if the scheme does not fit the job, or if a few
// of its cycles have too many steps to be simulated.
Throughput replay(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                  const Costs& costs);

}  // namespace hemiola::whatif
