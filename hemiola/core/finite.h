// Keeps NaN and infinity from spreading.
//
// One such value in an update turns every row of parameters that it is added to into NaN, and
// within a few steps the whole model on all nodes. Afterwards nobody can tell where it came from.
// So each node checks its own values at the moment when it puts them into a message or a file.
// The node that finds one is then the node that computed it, and the other nodes' models stay
// intact.
//
// A node runs its distributed protocols as state machines. If one of them throws NonFiniteValue,
// the node (core/node_core.h) discards the messages that it was about to send and ends the job.
#pragma once

#include <cstddef>
#include <span>

#include "hemiola/core/check.h"

namespace hemiola {

class NonFiniteValue : public Error {
 public:
  NonFiniteValue();
};

// These throw NonFiniteValue if any value is NaN or infinite. The second takes the bytes of an
// array of bfloat16 numbers.
void require_finite(std::span<const float> values);
void require_finite_bf16(std::span<const std::byte> values);

}  // namespace hemiola
