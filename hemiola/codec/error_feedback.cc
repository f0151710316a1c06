#include "hemiola/codec/error_feedback.h"

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

size_t ErrorFeedback::encode(std::span<const float> x, Random& random, std::span<std::byte> out) {
  if (residual_.empty()) residual_.resize(x.size(), 0.0f);
  HEMIOLA_CHECK(residual_.size() == x.size());
  before_ = residual_;
  vec().add(residual_.data(), x.data(), x.size());
  const size_t used = codec_->encode(residual_, random, out);
  const DecodeError refused = codec_->decode_add(out.first(used), -1.0f, residual_);
  HEMIOLA_CHECK(refused.empty());
  return used;
}

void ErrorFeedback::drain_residual(std::span<float> x, float times, bool unsent) {
  if (residual_.empty()) return;
  HEMIOLA_CHECK(residual_.size() == x.size());
  const std::vector<float>& remainder = unsent ? before_ : residual_;
  for (size_t i = 0; i < remainder.size(); ++i) x[i] += times * remainder[i];
  residual_.clear();
}

void ErrorFeedback::restore(std::vector<float> residual) { residual_ = std::move(residual); }

void ErrorFeedback::state(const std::string& name, StateFields& fields) {
  fields.floats(name + ".residual", residual_);
}

}  // namespace hemiola
