#include "hemiola/steps/accumulator.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "hemiola/kernels/vec.h"
#include "hemiola/steps/sum_kernels.h"

namespace hemiola::steps {
namespace {

template <class T>
T load_unaligned(const std::byte* values, size_t i) {
  T value;
  std::memcpy(&value, values + i * sizeof(T), sizeof(T));
  return value;
}

template <class T>
void add_unaligned(std::span<std::byte> total, const std::byte* __restrict other) {
  std::byte* __restrict to = total.data();
  for (size_t i = 0, count = total.size() / sizeof(T); i < count; ++i) {
    const T sum = load_unaligned<T>(to, i) + load_unaligned<T>(other, i);
    std::memcpy(to + i * sizeof(T), &sum, sizeof(T));
  }
}

template <class T>
void scale_into(std::span<float> result, const std::byte* __restrict sums, double factor) {
  float* __restrict to = result.data();
  for (size_t i = 0, count = result.size(); i < count; ++i) {
    to[i] = static_cast<float>(static_cast<double>(load_unaligned<T>(sums, i)) * factor);
  }
}

}  // namespace

Accumulator::Accumulator(const Options& options)
    : options_(options), starts_{0}, has_sum_(options.tensors.size()) {
  for (const SummedTensor& tensor : options.tensors) starts_.push_back(size() + tensor.size);
  sums_ = Arena<std::byte>(size() * bytes_per_value());
  result_ = Arena<float>(size());
}

template <class Visit>
void Accumulator::for_each_tensor_in(Chunk chunk, const Visit& visit) const {
  const size_t end = chunk.first + chunk.count;
  auto tensor =
      static_cast<size_t>(std::ranges::upper_bound(starts_, chunk.first) - starts_.begin());
  for (--tensor; starts_[tensor] < end; ++tensor) {
    const size_t first = std::max(chunk.first, starts_[tensor]);
    visit(tensor, Chunk{first, std::min(end, starts_[tensor + 1]) - first});
  }
}

std::vector<Exponent> Accumulator::add(std::span<const std::span<const float>> tensors,
                                       double weight, std::span<const Range> ranges,
                                       uint32_t terms) {
  const SumKernels& kernels = kernels_for<SumKernels>();
  std::vector<Exponent> largest(tensors.size(), kUnused);
  for (size_t t = 0; t < tensors.size(); ++t) {
    const std::span<const float> values = tensors[t];
    const float factor = options_.tensors[t].averaged ? static_cast<float>(weight) : 1;
    // A micro-batch with a weight of zero is skipped, because its mean over no tokens is NaN and
    // would spoil the sum.
    if (values.empty() || factor == 0) continue;
    std::byte* sum = sums_.data() + starts_[t] * bytes_per_value();
    const bool first = !has_sum_[t];
    largest[t] = static_cast<Exponent>(
        is_fixed() ? kernels.add_fixed(reinterpret_cast<uint64_t*>(sum), values.data(),
                                       values.size(), factor, ranges[t].top(terms), first)
                   : kernels.add_float(reinterpret_cast<float*>(sum), values.data(), values.size(),
                                       factor, first));
    has_sum_[t] = true;
  }
  return largest;
}

void Accumulator::clear() { has_sum_.assign(has_sum_.size(), false); }

void Accumulator::release_memory() {
  sums_.release(0, sums_.size());
  result_.release(0, result_.size());
}

bool Accumulator::has_sums_in(Chunk chunk, const StepOutcome& outcome) const {
  bool any = false;
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk) { any |= has_sum(outcome.largest[tensor]); });
  return any;
}

void Accumulator::copy_sums(Chunk chunk, std::byte* to) const {
  const size_t width = bytes_per_value();
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk part) {
    std::byte* target = to + (part.first - chunk.first) * width;
    if (has_sum_[tensor]) {
      std::memcpy(target, sums_.data() + part.first * width, part.count * width);
    } else {
      std::memset(target, 0, part.count * width);
    }
  });
}

void Accumulator::combine(std::span<std::byte> total, const std::byte* other) const {
  is_fixed() ? add_unaligned<uint64_t>(total, other) : add_unaligned<float>(total, other);
}

void Accumulator::finish(Chunk chunk, const std::byte* total, const StepOutcome& outcome,
                         std::span<const Range> ranges) {
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk part) {
    if (!has_sum(outcome.largest[tensor])) return;
    const std::byte* sums = total + (part.first - chunk.first) * bytes_per_value();
    const double divisor = options_.tensors[tensor].averaged ? outcome.totals.weight : 1;
    if (is_fixed()) {
      scale_into<int64_t>(result(part), sums, ranges[tensor].unit(outcome.micro_batches) / divisor);
    } else {
      scale_into<float>(result(part), sums, 1 / divisor);
    }
  });
}

void Accumulator::mark_not_finite(const StepOutcome& outcome) {
  for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
    if (outcome.largest[tensor] != kNotFinite) continue;
    std::ranges::fill(result(tensor), std::numeric_limits<float>::quiet_NaN());
  }
}

}  // namespace hemiola::steps
