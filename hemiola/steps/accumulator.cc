#include "hemiola/steps/accumulator.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "hemiola/steps/sum_kernels.h"
#include "hemiola/unstable/core/memory/arena.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::steps {
namespace {

std::vector<const std::byte*> addresses_in(std::span<const Bytes> terms, size_t offset) {
  std::vector<const std::byte*> addresses;
  addresses.reserve(terms.size());
  for (const Bytes& term : terms) addresses.push_back(term.data() + offset);
  return addresses;
}

}  // namespace

Accumulator::Accumulator(const Options& options, SharedMemory* shared)
    : options_(options), starts_{0}, has_sum_(options.tensors.size()) {
  for (const SummedTensor& tensor : options.tensors) starts_.push_back(size() + tensor.size);
  const size_t bytes = result_offset({size(), 0});
  if (shared) segment_ = shared->allocate(bytes);
  if (segment_) {
    release_segment_ = [shared] { shared->release(); };
  } else {
    const auto arena = std::make_shared<Arena<std::byte>>(bytes);
    segment_ = {arena, arena->data()};
    release_segment_ = [arena] { arena->release(0, arena->size()); };
  }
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
    std::byte* sum = segment_.get() + starts_[t] * bytes_per_value();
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

void Accumulator::release_memory() { release_segment_(); }

bool Accumulator::has_sums_in(Chunk chunk, const StepOutcome& outcome) const {
  bool any = false;
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk) { any |= has_sum(outcome.largest[tensor]); });
  return any;
}

void Accumulator::zero_missing_sums(const StepOutcome& outcome) {
  for (size_t tensor = 0; tensor < has_sum_.size(); ++tensor) {
    if (has_sum_[tensor] || !has_sum(outcome.largest[tensor])) continue;
    const auto [first, count] = chunk_of(tensor);
    std::memset(segment_.get() + first * bytes_per_value(), 0, count * bytes_per_value());
  }
}

Bytes Accumulator::sums_in(MappedSegment segment, Chunk chunk) const {
  return {std::move(segment), chunk.first * bytes_per_value(), chunk.count * bytes_per_value()};
}

void Accumulator::combine(std::span<const Bytes> terms, std::byte* total) const {
  const SumKernels& kernels = kernels_for<SumKernels>();
  (is_fixed() ? kernels.combine_fixed : kernels.combine_float)(
      total, {addresses_in(terms, 0).data(), terms.size()}, terms[0].size() / bytes_per_value());
}

void Accumulator::finish(Chunk chunk, std::span<const Bytes> terms, const StepOutcome& outcome,
                         std::span<const Range> ranges) {
  const SumKernels& kernels = kernels_for<SumKernels>();
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk part) {
    if (!has_sum(outcome.largest[tensor])) return;
    const auto addresses = addresses_in(terms, (part.first - chunk.first) * bytes_per_value());
    const double unit = is_fixed() ? ranges[tensor].unit(outcome.micro_batches) : 1;
    const double divisor = options_.tensors[tensor].averaged ? outcome.totals.weight : 1;
    (is_fixed() ? kernels.finish_fixed : kernels.finish_float)(
        result(part).data(), {addresses.data(), addresses.size()}, part.count, unit / divisor);
  });
}

void Accumulator::copy_result(const MappedSegment& from, Chunk chunk) {
  std::memcpy(result(chunk).data(), from.get() + result_offset(chunk), chunk.count * sizeof(float));
}

void Accumulator::mark_not_finite(const StepOutcome& outcome) {
  for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
    if (outcome.largest[tensor] != kNotFinite) continue;
    std::ranges::fill(result(tensor), std::numeric_limits<float>::quiet_NaN());
  }
}

}  // namespace hemiola::steps
