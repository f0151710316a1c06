// Predicts the throughput of a training job on any nodes and network links, under one *scheme*
// (method of synchronising the model, such as SSP or local SGD). The prediction is a simulation,
// called a *replay*, that is based on the times and sizes recorded in an earlier run (RunProfile).
//
// The job's own program cannot be used, because it may be written in Python, and would take as long
// as the real training. In its place the simulator runs a program that makes the same calls to
// Hemiola's library, and advances the simulated time by the recorded amount wherever the original
// computed. The protocols are the real ones. The model is small, but the simulated network and
// processors charge for each of the model's floats as if it were several (Simulation::Miniature),
// so the real model's size costs neither memory nor time. A *cycle* is a period in which the
// workers synchronise once. A replay without epochs ends when it has measured n cycles after a
// warm-up, where n is between 3 and 64.
//
// At the end of an epoch all workers wait for each other, and average their models if they differ.
// So the simulated program has epochs of the recorded length, if that is known. To save time, an
// epoch with more than 2n cycles is not simulated in full. Its duration is estimated as that of an
// epoch of n cycles plus that of the remaining steps, which are taken to run as fast as in a replay
// without epochs.
#pragma once

#include <vector>

#include "whatif/run_profile.h"

namespace hemiola::whatif {

// What communication costs in the replay.
struct Costs {
  // A factor for the processor time that each message, each byte and each call to the library
  // takes. At 1, a message takes 5 microseconds and a byte kTypicalNsPerByte.
  double overhead = 1;
  // A factor for the size of the messages that carry rows of the model from or to a parameter
  // server. It is 1 if workers choose rows uniformly at random, and less if they use some rows more
  // often than others.
  double row_traffic = 1;
};
// The processor time for sending or receiving a byte, at an overhead of 1.
inline constexpr double kTypicalNsPerByte = 0.5;
// The bandwidth that the simulator uses for a link that has no limit.
inline constexpr double kUnlimitedBytesPerSecond = 1e12;

// The hardware to predict for: the computing speed of each node, and the bandwidth and latency of
// the network.
struct Machines {
  std::vector<NodeSpeed> nodes;
  Link link;
};

// Predicts the examples per second of the whole job, the fraction of the time in which workers
// compute, and the bytes sent per example. Equal arguments give equal results. Throws Error if the
// job cannot use the scheme, or if its cycles are so long that the simulation would need more than
// a million training steps of all workers together.
Throughput replay(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                  const Costs& costs);

}  // namespace hemiola::whatif
