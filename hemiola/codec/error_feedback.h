// Error feedback for biased codecs. Each sequence of messages needs its own instance.
//
// See Seide, Fu, Droppo, Li, Yu: 1-Bit Stochastic Gradient Descent (Interspeech 2014), and
// Karimireddy, Rebjock, Stich, Jaggi: Error Feedback Fixes SignSGD (ICML 2019), algorithm 2.
#pragma once

#include <string>

#include "hemiola/codec/codec.h"
#include "hemiola/core/state_fields.h"

namespace hemiola {

// Invariant, up to rounding: the sum of all decoded vectors plus residual() equals the sum of all
// inputs. Losing the residual would lose progress, so it is saved in checkpoints, and the caller
// drains it into the model when the membership changes.
class ErrorFeedback {
 public:
  // `codec` must outlive this. Unbiased codecs do not need error feedback, and it amplifies the
  // noise of one whose error is as large as its input, such as random rounding to 2 bits.
  explicit ErrorFeedback(const Codec& codec) : codec_(&codec) {}

  // Like Codec::encode. All vectors must have the same length.
  size_t encode(std::span<const float> x, Random& random, std::span<std::byte> out);

  // Adds the residual, multiplied by `times`, to x, and clears the residual. Set `unsent` if the
  // last message was encoded but will never be applied to the model. The residual from before that
  // message is then added instead.
  void drain_residual(std::span<float> x, float times, bool unsent);

  // Empty before the first message.
  std::span<const float> residual() const { return residual_; }

  // Sets the state to an earlier result of residual().
  void restore(std::vector<float> residual);
  // Lists the residual in `fields`, under a name that begins with `name`.
  void state(const std::string& name, StateFields& fields);

 private:
  const Codec* codec_;
  // The residual after the last message, and before it.
  std::vector<float> residual_, before_;
};

}  // namespace hemiola
