// A *replay* predicts a recorded job's throughput on other machines or under another scheme. The
// job's own program may be Python and would be too slow, so the simulator runs a stand-in that
// makes the same calls and spends the recorded computing times. The protocols are the real ones,
// but the model is shrunk (Simulation::Miniature).
//
// A replay without epochs measures n cycles of synchronisation after a warm-up, where n is 3 to 64.
// Workers meet at the end of an epoch, so the stand-in has epochs of the recorded length, if that
// is known. One of more than 2n cycles is estimated as an epoch of n cycles plus the remaining
// steps at the speed of a replay without epochs.
#pragma once

#include <vector>

#include "whatif/run_profile.h"

namespace hemiola::whatif {

// What communication costs in the replay.
struct Costs {
  // A factor for the processor time that each message, each byte and each call to the library
  // takes. At 1, a message takes 5 microseconds and a byte kTypicalNsPerByte.
  double overhead = 1;
  // A factor on the size of messages with rows: 1 for uniform access, and less for skewed access.
  double row_traffic = 1;
};
// The processor time for sending or receiving a byte, at an overhead of 1.
inline constexpr double kTypicalNsPerByte = 0.5;
// The bandwidth that the simulator uses for a link that has no limit.
inline constexpr double kUnlimitedBytesPerSecond = 1e12;

struct Machines {
  std::vector<NodeSpeed> nodes;
  Link link;
};

// Equal arguments give equal results. Throws Error if the job cannot use the scheme, or if the
// simulation would need more than a million steps.
Throughput replay(const RunProfile& job, const Scheme& scheme, const Machines& machines,
                  const Costs& costs);

}  // namespace hemiola::whatif
