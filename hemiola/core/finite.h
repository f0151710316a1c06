// Keeps NaN and infinity from spreading. Each node checks its values when it puts them into a
// message or a file, so the node that finds one has computed it, and the others stay intact. If a
// state machine throws NonFiniteValue, NodeCore discards the messages that it was about to send and
// ends the job.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

class NonFiniteValue : public Error {
 public:
  NonFiniteValue();
  explicit NonFiniteValue(const std::string& text) : Error(text, ErrorCode::diverged) {}
};

// These throw NonFiniteValue.
void require_finite(std::span<const float> values);
void require_finite_bf16(std::span<const std::byte> values);

}  // namespace hemiola
