// A DeviceSum in fixed point that runs behind its program. Its copies leave garbage in their
// targets until they complete, and read their sources only then.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <deque>
#include <functional>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/device_sum.h"
#include "hemiola/exact_steps.h"

namespace hemiola::test {

struct DeviceTiming {
  uint64_t seed = 0;
  std::function<double()> now;  // in seconds
  // How long it computes a micro-batch of a step. By default that is random.
  std::function<double(uint64_t step)> micro_batch_seconds = {};
  double longest_copy = 0.004;  // except for a few that take ten times as long
  uint64_t hangs_in_step = UINT64_MAX;
  bool hangs_in_copy = false;  // and not in a micro-batch
};

class SimulatedDevice : public DeviceSum {
 public:
  // The program calls `spend` while it waits.
  SimulatedDevice(const std::vector<SummedTensor>& tensors, bool compresses, DeviceTiming timing,
                  std::function<void(double)> spend)
      : timing_(std::move(timing)), spend_(std::move(spend)), random_(timing_.seed) {
    size_t blocks = 0;
    for (const SummedTensor& tensor : tensors) {
      const bool is_rounded = compresses && tensor.averaged && tensor.size >= kBlockValues;
      tensors_.push_back({sums_.size(), tensor.size, blocks, tensor.averaged, is_rounded});
      sums_.resize(sums_.size() + tensor.size);
      if (is_rounded) blocks += (tensor.size + kBlockValues - 1) / kBlockValues;
    }
    results_.resize(sums_.size());
  }

  // The program calls these three in each step.
  void begin_step(uint64_t step) {
    step_ = step;
    takes_results_ = random_.chance(0.8);
  }
  // Returns how many micro-batches are now in flight. The contribution must outlive contribute().
  size_t launch(const Contribution& contribution) {
    current_ = &contribution;
    const double now = timing_.now();
    const double seconds = hangs(false)                  ? INFINITY
                           : timing_.micro_batch_seconds ? timing_.micro_batch_seconds(step_)
                                                         : random_.uniform(0, 0.03);
    std::erase_if(ends_, [&](double end) { return end <= now; });
    ends_.push_back((ends_.empty() ? now : ends_.back()) + seconds);
    seconds_of_current_ = seconds;
    return ends_.size();
  }
  std::vector<float> result(size_t t, const StepTotals& totals) {
    takes_results_ = false;
    const Tensor& tensor = tensors_[t];
    std::vector<float> result(std::from_range,
                              std::span(results_).subspan(tensor.first, tensor.size));
    for (size_t i = 0; totals.place == ResultPlace::device_sums && i < tensor.size; ++i)
      result[i] = own_result(t, i, tensor.averaged ? totals.weight : 1);
    if (std::ranges::contains(totals.not_finite, t)) std::ranges::fill(result, NAN);
    return result;
  }

  std::shared_ptr<MicroBatchSummary> summarise() override {
    const auto summary = std::make_shared<Summary>(*this, ends_.back());
    summary->numbers = {current_->weight, current_->values, {}, seconds_of_current_};
    for (const std::span<const float> values : current_->tensors) {
      float& largest = summary->numbers.largest.emplace_back(values.empty() ? -1 : 0);
      for (const float v : values) largest = std::isnan(v) ? v : std::max(largest, std::abs(v));
    }
    return summary;
  }

  void begin(const Units& units) override {
    units_ = units;
    std::ranges::fill(sums_, 0);
  }

  void add(std::span<const uint32_t> phases) override {
    for (size_t t = 0; t < tensors_.size(); ++t) {
      const Tensor& tensor = tensors_[t];
      const auto weight = static_cast<float>(tensor.averaged ? current_->weight_in_mean() : 1);
      for (size_t i = 0; weight != 0 && i < current_->tensors[t].size(); ++i) {
        float term = current_->tensors[t][i] * weight * units_.scales[t];
        if (tensor.is_rounded)
          term = std::rint(std::ldexp(term, -exponent_at(tensor, i)) + dither_at(phases[t] + i));
        if (!(std::abs(term) < 0x1p63F)) continue;  // the step will be repeated
        sums_[tensor.first + i] += static_cast<uint64_t>(static_cast<int64_t>(term));
      }
    }
  }

  void download(size_t first, std::span<std::byte> to) override {
    copy(downloads_, to, [=, this] { std::memcpy(to.data(), &sums_[first], to.size()); });
  }
  void download_magnitudes(std::span<uint8_t> to) override {
    copy(downloads_, std::as_writable_bytes(to), [=, this] {
      for (const Tensor& tensor : tensors_) {
        for (size_t i = 0; tensor.is_rounded && i < tensor.size; i += kBlockValues)
          to[tensor.first_block + i / kBlockValues] = magnitude_at(tensor, i);
      }
    });
  }
  size_t pending_downloads() override { return complete(downloads_); }

  bool takes_result(size_t) override { return takes_results_; }
  void upload(size_t first, size_t count, std::shared_ptr<const float[]> results) override {
    const auto to = std::as_writable_bytes(std::span(results_).subspan(first, count));
    copy(uploads_, to, [=] { std::memcpy(to.data(), results.get() + first, to.size()); });
  }
  size_t pending_uploads() override { return complete(uploads_); }

 private:
  struct Tensor {
    size_t first = 0, size = 0, first_block = 0;
    bool averaged = true, is_rounded = false;
  };
  struct Copy {
    double end = 0;
    std::function<void()> complete;
  };
  struct Summary : MicroBatchSummary {
    Summary(SimulatedDevice& its_device, double its_end) : device(its_device), end(its_end) {}
    const Numbers* poll() override { return device.timing_.now() >= end ? &numbers : nullptr; }
    // A slow machine takes longer than it is asked to spend.
    void wait() override {
      while (!poll()) device.spend_(std::clamp((end - device.timing_.now()) / 8, 1e-4, 1.0));
    }

    SimulatedDevice& device;
    double end;
    Numbers numbers;
  };

  bool hangs(bool in_copy) const {
    return step_ >= timing_.hangs_in_step && in_copy == timing_.hangs_in_copy;
  }

  void copy(std::deque<Copy>& queue, std::span<std::byte> to, std::function<void()> action) {
    std::ranges::fill(to, std::byte{0x11});
    const double longest = timing_.longest_copy * (random_.chance(0.05) ? 10 : 1);
    const double start = std::max(timing_.now(), queue.empty() ? 0 : queue.back().end);
    queue.push_back(
        {hangs(true) ? INFINITY : start + random_.uniform(0, longest), std::move(action)});
  }

  size_t complete(std::deque<Copy>& queue) const {
    for (; !queue.empty() && queue.front().end <= timing_.now(); queue.pop_front())
      queue.front().complete();
    return queue.size();
  }

  static float dither_at(size_t position) { return dither()[position % dither().size()]; }
  int64_t sum_at(const Tensor& tensor, size_t i) const {
    return static_cast<int64_t>(sums_[tensor.first + i]);
  }
  int exponent_at(const Tensor& tensor, size_t i) const {
    return units_.exponents[tensor.first_block + i / kBlockValues];
  }
  uint8_t magnitude_at(const Tensor& tensor, size_t i) const {
    const size_t first = i - i % kBlockValues;
    uint64_t sum = 0;
    for (size_t at = first; at < std::min(first + kBlockValues, tensor.size); ++at)
      sum += static_cast<uint64_t>(std::abs(sum_at(tensor, at)));
    const int magnitude = exponent_at(tensor, i) + static_cast<int>(std::bit_width(sum)) + 120;
    return static_cast<uint8_t>(sum == 0 ? 0 : std::min(magnitude, 255));
  }

  float own_result(size_t t, size_t i, double weight) const {
    const Tensor& tensor = tensors_[t];
    int64_t total = sum_at(tensor, i);
    double unit = 1.0 / units_.scales[t];
    if (tensor.is_rounded) {
      const int fine = exponent_at(tensor, i);
      const int coarse = std::max(magnitude_at(tensor, i) + units_.offset_of_total, fine);
      const float scaled = std::ldexp(static_cast<float>(total), fine - coarse);
      if (coarse > fine) total = std::llrint(scaled + dither_at(units_.phases_of_total[t] + i));
      unit = std::ldexp(1.0, coarse);
    }
    return static_cast<float>(static_cast<double>(total) * (unit / weight));
  }

  const DeviceTiming timing_;
  const std::function<void(double)> spend_;
  Random random_;
  std::vector<Tensor> tensors_;
  uint64_t step_ = 0;
  bool takes_results_ = false;
  double seconds_of_current_ = 0;
  const Contribution* current_ = nullptr;
  std::vector<double> ends_;  // of the micro-batches in flight
  Units units_;
  std::vector<uint64_t> sums_;
  std::vector<float> results_;
  std::deque<Copy> downloads_, uploads_;
};

}  // namespace hemiola::test
