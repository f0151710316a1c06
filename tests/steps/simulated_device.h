// A DeviceSum in fixed point whose downloads leave garbage in their target until they complete.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstring>
#include <list>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/device_sum.h"
#include "hemiola/exact_steps.h"

namespace hemiola::test {

class SimulatedDevice : public DeviceSum {
 public:
  SimulatedDevice(const std::vector<SummedTensor>& tensors, uint64_t seed, bool hangs)
      : random_(seed), hangs_(hangs) {
    for (const SummedTensor& tensor : tensors) {
      tensors_.push_back({.first = sums_.size(), .size = tensor.size, .averaged = tensor.averaged});
      sums_.resize(sums_.size() + tensor.size);
    }
  }

  // Takes the contribution's values, and leaves their largest magnitudes in it.
  void take(Contribution& contribution) {
    for (size_t t = 0; t < tensors_.size(); ++t) {
      Tensor& tensor = tensors_[t];
      tensor.values = contribution.tensors[t];
      tensor.largest = 0;
      for (const float v : tensor.values) tensor.largest = std::max(tensor.largest, std::abs(v));
      if (!tensor.values.empty()) contribution.tensors[t] = {&tensor.largest, 1};
    }
  }

  std::vector<float> result(size_t t, double weight) const {
    const Tensor& tensor = tensors_[t];
    const double factor = 1.0 / tensor.scale / (tensor.averaged ? weight : 1);
    std::vector<float> result;
    for (const uint64_t sum : std::span(sums_).subspan(tensor.first, tensor.size)) {
      result.push_back(static_cast<float>(static_cast<double>(static_cast<int64_t>(sum)) * factor));
    }
    return result;
  }

  void add(std::span<const Factors> factors, bool is_first) override {
    if (is_first) std::ranges::fill(sums_, 0);
    for (size_t t = 0; t < tensors_.size(); ++t) {
      Tensor& tensor = tensors_[t];
      if (factors[t].weight == 0) continue;
      tensor.scale = factors[t].scale;
      const auto& [weight, scale, block_scales, phase] = factors[t];
      for (size_t i = 0; i < tensor.size; ++i) {
        float term = tensor.values[i] * weight * scale;
        if (!block_scales.empty())
          term = std::rint(term * block_scales[i / kBlockValues] +
                           dither()[(phase + i) % dither().size()]);
        if (!(std::abs(term) < 0x1p63F)) continue;  // the step will be repeated
        sums_[tensor.first + i] += static_cast<uint64_t>(static_cast<int64_t>(term));
      }
    }
  }

  void begin_download(std::span<std::byte> to) override {
    std::ranges::fill(to, std::byte{0x11});
    downloads_.push_back({to, sums_, random_.below(random_.chance(0.2) ? 70 : 8)});
  }

  // The engine's polls are the device's clock. 70 of them take about 40 ms.
  bool is_downloading() override {
    downloads_.remove_if([this](Download& download) {
      if ((hangs_ && completed_ == 2) || download.polls_left-- > 0) return false;
      std::memcpy(download.to.data(), download.sums.data(), download.to.size());
      ++completed_;
      return true;
    });
    return !downloads_.empty();
  }

 private:
  struct Tensor {
    size_t first = 0, size = 0;
    bool averaged = true;
    std::span<const float> values = {};  // of the current micro-batch
    float largest = 0, scale = 1;
  };
  struct Download {
    std::span<std::byte> to;
    std::vector<uint64_t> sums;
    uint64_t polls_left = 0;
  };

  Random random_;
  const bool hangs_;  // in its third download
  int completed_ = 0;
  std::vector<Tensor> tensors_;
  std::vector<uint64_t> sums_;
  std::list<Download> downloads_;
};

}  // namespace hemiola::test
