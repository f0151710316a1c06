#include "hemiola/steps/accumulator.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::steps {
namespace {

std::vector<const std::byte*> addresses_in(std::span<const Bytes> terms, size_t offset) {
  std::vector<const std::byte*> addresses;
  addresses.reserve(terms.size());
  for (const Bytes& term : terms) addresses.push_back(term.data() + offset);
  return addresses;
}

double unit_of(int exponent) {
  return std::bit_cast<double>(static_cast<uint64_t>(exponent + 1023) << 52);
}

const float* dither_at(size_t phase, size_t block) {
  static const std::span<const float> table = dither_table();
  return &table[(phase + block * kBlockValues) & (table.size() - 1)];
}

void append(Chunk part, std::vector<Chunk>& parts) {
  if (!parts.empty() && parts.back().first + parts.back().count == part.first) {
    parts.back().count += part.count;
  } else if (part.count > 0) {
    parts.push_back(part);
  }
}

// Of a block whose values have magnitudes that add up to `sum` units of 2^unit.
uint8_t mean_magnitude(uint64_t sum, int unit) {
  constexpr int kLog2OfValues = std::countr_zero(kBlockValues);
  const int exponent = unit + static_cast<int>(std::bit_width(sum)) - 1 - kLog2OfValues;
  return static_cast<uint8_t>(sum == 0 ? 0 : std::min(exponent + 127, 255));
}

}  // namespace

Accumulator::Accumulator(const Options& options, SharedMemory* shared)
    : options_(options), grid_(options), starts_{0}, has_sum_(options.tensors.size()) {
  for (const SummedTensor& tensor : options.tensors) starts_.push_back(size() + tensor.size);
  const size_t bytes = magnitudes_offset() + grid_.blocks();
  if (shared) segment_ = shared->allocate(bytes);
  if (segment_) {
    shared_ = shared;
  } else {
    arena_ = std::make_shared<Arena<std::byte>>(bytes);
    segment_ = {arena_, arena_->data()};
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

template <class Visit>
void Accumulator::for_each_sum_in(Chunk chunk, const StepOutcome& outcome,
                                  const Visit& visit) const {
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk part) {
    if (has_sum(outcome.largest[tensor])) visit(tensor, part);
  });
}

template <class Visit>
void Accumulator::for_each_block_in(size_t tensor, Chunk part, const Visit& visit) const {
  const size_t end = part.first + part.count;
  for (size_t first = part.first; first < end; first += kBlockValues)
    visit((first - starts_[tensor]) / kBlockValues,
          Chunk{first, std::min(kBlockValues, end - first)});
}

size_t Accumulator::end_of_chunk(size_t position) const {
  if (position >= size() || !is_compressed()) return std::min(position, size());
  const auto next = std::ranges::upper_bound(starts_, position);
  return std::min(next[-1] + blocks_for(position - next[-1]) * kBlockValues, *next);
}

// What is rounded takes at least `bits` - 1 on its way to the owner, and as many on its way back.
double Accumulator::traffic(const StepOutcome& outcome) const {
  constexpr size_t kBytesOfEmptyBlock = 3;  // a zero each way, and a magnitude
  size_t bytes =
      grid_.blocks_in_use() * (2 * kBlockValues * (options_.bits - 1) / 8 - kBytesOfEmptyBlock);
  for_each_sum_in({0, size()}, outcome, [&](size_t tensor, Chunk all) {
    bytes += grid_.covers(tensor) ? blocks_for(all.count) * kBytesOfEmptyBlock
                                  : all.count * (bytes_per_value() + sizeof(float));
  });
  return static_cast<double>(bytes);
}

int Accumulator::add_rounded(size_t tensor, std::span<const float> values, float weight,
                             const OpenStep& open, uint32_t index, uint32_t terms) {
  const auto add = kernels_for<GridKernels>().add;
  const RoundingGrid::Units units = grid_.units(tensor, open, terms);
  const size_t phase = dither_phase(open.step, index, tensor);
  const bool first = !has_sum_[tensor];
  auto* const sums = reinterpret_cast<uint64_t*>(segment_.get());
  int largest = 0;
  for_each_block_in(tensor, chunk_of(tensor), [&](size_t block, Chunk at) {
    largest = std::max(largest,
                       add(sums + at.first, &values[block * kBlockValues], at.count, weight,
                           power_of_two(-units.of_terms(block)), dither_at(phase, block), first));
  });
  return largest;
}

std::vector<Exponent> Accumulator::add(std::span<const std::span<const float>> tensors,
                                       double weight, const OpenStep& open, uint32_t index,
                                       uint32_t terms) {
  HEMIOLA_CHECK(tensors.size() == options_.tensors.size());
  const SumKernels& kernels = kernels_for<SumKernels>();
  std::vector<Exponent> largest(tensors.size(), kUnused);
  for (size_t t = 0; t < tensors.size(); ++t) {
    const std::span<const float> values = tensors[t];
    HEMIOLA_CHECK(values.empty() || values.size() == options_.tensors[t].size);
    const float factor = options_.tensors[t].averaged ? static_cast<float>(weight) : 1;
    // A micro-batch with a weight of zero is skipped, because its mean over no tokens is NaN and
    // would spoil the sum.
    if (values.empty() || factor == 0) continue;
    std::byte* sum = segment_.get() + starts_[t] * bytes_per_value();
    const bool first = !has_sum_[t];
    largest[t] = static_cast<Exponent>(
        grid_.covers(t) ? add_rounded(t, values, factor, open, index, terms)
        : is_fixed()    ? kernels.add_fixed(reinterpret_cast<uint64_t*>(sum), values.data(),
                                            values.size(), factor, open.ranges[t].top(terms), first)
                        : kernels.add_float(reinterpret_cast<float*>(sum), values.data(),
                                            values.size(), factor, first));
    has_sum_[t] = true;
  }
  return largest;
}

void Accumulator::clear() { has_sum_.assign(has_sum_.size(), false); }

void Accumulator::release_memory() {
  shared_ ? shared_->release() : arena_->release(0, arena_->size());
}

void Accumulator::release_result() {
  constexpr size_t kLargeBytes = 32 << 20;  // malloc() too returns such blocks to the kernel
  const size_t bytes = size() * sizeof(float);
  if (arena_ && bytes >= kLargeBytes && !is_kept_in_place_)
    arena_->release(result_offset({}), bytes);
}

std::vector<Chunk> Accumulator::results_in(Chunk chunk, const StepOutcome& outcome) const {
  std::vector<Chunk> parts;
  for_each_sum_in(chunk, outcome, [&](size_t, Chunk part) { append(part, parts); });
  return parts;
}

std::vector<Chunk> Accumulator::own_sums_in(Chunk chunk, const StepOutcome& outcome) const {
  std::vector<Chunk> parts;
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    if (has_sum_[tensor]) append(part, parts);
  });
  return parts;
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

MutableBytes Accumulator::combine(Chunk chunk, std::span<const Bytes> terms) const {
  const SumKernels& kernels = kernels_for<SumKernels>();
  MutableBytes total(chunk.count * bytes_per_value());
  if (terms.empty()) {
    std::memset(total.data(), 0, total.size());
  } else {
    (is_fixed() ? kernels.combine_fixed : kernels.combine_float)(
        total.data(), {addresses_in(terms, 0).data(), terms.size()}, chunk.count);
  }
  return total;
}

size_t Accumulator::most_packed_bytes(Chunk chunk) const {
  size_t blocks = 0;
  for_each_tensor_in(chunk, [&](size_t, Chunk part) { blocks += blocks_for(part.count); });
  return blocks * (kMostPackedBytes + 1);
}

// Packed, it has the blocks of the tensors that have a sum.
Bytes Accumulator::partial_sum(Chunk chunk, std::span<const Bytes> terms,
                               const StepOutcome& outcome) const {
  HEMIOLA_CHECK(!terms.empty());
  if (!is_compressed()) return combine(chunk, terms).freeze();
  const Bytes total = terms.size() == 1 ? terms[0] : combine(chunk, terms).freeze();
  const auto* const sums = reinterpret_cast<const uint64_t*>(total.data());
  const auto pack = kernels_for<GridKernels>().pack;
  MutableBytes room(most_packed_bytes(chunk));
  std::byte* out = room.data();
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    for_each_block_in(tensor, part, [&](size_t, Chunk at) {
      out = pack(sums + (at.first - chunk.first), at.count, out);
    });
  });
  return Bytes::copy_of(std::span(room.data(), out));
}

bool Accumulator::add_packed(Chunk chunk, const Bytes& message, const StepOutcome& outcome,
                             uint64_t* total) const {
  const auto add = kernels_for<GridKernels>().add_packed;
  const std::byte *in = message.data(), *const end = in + message.size();
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    for_each_block_in(tensor, part, [&](size_t, Chunk at) {
      if (in) in = add(total + (at.first - chunk.first), at.count, in, end);
    });
  });
  return in == end;
}

void Accumulator::store(size_t tensor, Chunk part, SumTerms terms, double unit,
                        const StepOutcome& outcome) {
  const SumKernels& kernels = kernels_for<SumKernels>();
  const double divisor = options_.tensors[tensor].averaged ? outcome.totals.weight : 1;
  (is_fixed() ? kernels.finish_fixed : kernels.finish_float)(result(part).data(), terms, part.count,
                                                             unit / divisor);
}

void Accumulator::store(size_t tensor, Chunk part, const uint64_t* total, double unit,
                        const StepOutcome& outcome) {
  const auto* const array = reinterpret_cast<const std::byte*>(total);
  store(tensor, part, SumTerms{&array, 1}, unit, outcome);
}

std::byte* Accumulator::round_total(size_t tensor, Chunk part, uint64_t* total,
                                    const StepOutcome& outcome, const OpenStep& open,
                                    std::byte* out) {
  const GridKernels& kernels = kernels_for<GridKernels>();
  const RoundingGrid::Units units = grid_.units(tensor, open, outcome.micro_batches);
  const size_t phase = dither_phase(open.step, kDitherOfResult, tensor);
  for_each_block_in(tensor, part, [&](size_t block, Chunk at) {
    uint64_t* const values = total + (at.first - part.first);
    const int fine = units.of_terms(block);
    const uint8_t magnitude = mean_magnitude(kernels.sum_of_magnitudes(values, at.count), fine);
    const int coarse = units.of_total(block, magnitude);
    if (coarse > fine)
      kernels.coarsen(values, at.count, power_of_two(fine - coarse), dither_at(phase, block));
    magnitudes()[grid_.first_block(tensor) + block] = magnitude;
    store(tensor, at, values, unit_of(coarse), outcome);
    if (!out) return;
    *out++ = std::byte{magnitude};
    out = kernels.pack(values, at.count, out);
  });
  return out;
}

std::optional<Bytes> Accumulator::finish(Chunk chunk, std::vector<Bytes> terms,
                                         std::span<const Bytes> partial_sums,
                                         const StepOutcome& outcome, const OpenStep& open,
                                         bool is_needed) {
  if (terms.empty() && partial_sums.empty()) return std::nullopt;
  if (is_compressed())
    return finish_compressed(chunk, terms, partial_sums, outcome, open, is_needed);
  terms.insert(terms.end(), partial_sums.begin(), partial_sums.end());
  const auto fits = [&](const Bytes& term) {
    return term.size() == chunk.count * bytes_per_value();
  };
  if (!std::ranges::all_of(terms, fits)) return std::nullopt;
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    const auto addresses = addresses_in(terms, (part.first - chunk.first) * bytes_per_value());
    const double unit = is_fixed() ? open.ranges[tensor].unit(outcome.micro_batches) : 1;
    store(tensor, part, {addresses.data(), addresses.size()}, unit, outcome);
  });
  // The result cannot be lent, because the program may change it while it is being resent.
  return is_needed ? Bytes::copy_of(std::as_bytes(result(chunk))) : Bytes();
}

// The message has the tensors that have a sum: as floats, or if the grid covers them, as packed
// blocks, each after its magnitude.
std::optional<Bytes> Accumulator::finish_compressed(Chunk chunk, std::span<const Bytes> terms,
                                                    std::span<const Bytes> partial_sums,
                                                    const StepOutcome& outcome,
                                                    const OpenStep& open, bool is_needed) {
  MutableBytes sums = combine(chunk, terms), room(is_needed ? most_packed_bytes(chunk) : 0);
  auto* const total = reinterpret_cast<uint64_t*>(sums.data());
  for (const Bytes& message : partial_sums) {
    if (!add_packed(chunk, message, outcome, total)) return std::nullopt;
  }
  std::byte* out = is_needed ? room.data() : nullptr;
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    uint64_t* const values = total + (part.first - chunk.first);
    if (grid_.covers(tensor)) {
      out = round_total(tensor, part, values, outcome, open, out);
      return;
    }
    store(tensor, part, values, open.ranges[tensor].unit(outcome.micro_batches), outcome);
    if (out) out = std::ranges::copy(std::as_bytes(result(part)), out).out;
  });
  return is_needed ? Bytes::copy_of(std::span(room.data(), out)) : Bytes();
}

const std::byte* Accumulator::take_rounded(size_t tensor, Chunk part, const std::byte* in,
                                           const std::byte* end, const StepOutcome& outcome,
                                           const OpenStep& open) {
  const auto add = kernels_for<GridKernels>().add_packed;
  const RoundingGrid::Units units = grid_.units(tensor, open, outcome.micro_batches);
  for_each_block_in(tensor, part, [&](size_t block, Chunk at) {
    if (in == end) in = nullptr;
    if (!in) return;
    const auto magnitude = static_cast<uint8_t>(*in);
    magnitudes()[grid_.first_block(tensor) + block] = magnitude;
    uint64_t values[kBlockValues] = {};
    in = add(values, at.count, in + 1, end);
    store(tensor, at, values, unit_of(units.of_total(block, magnitude)), outcome);
  });
  return in;
}

bool Accumulator::take_result(Chunk chunk, const Bytes& message, const StepOutcome& outcome,
                              const OpenStep& open) {
  const std::byte *in = message.data(), *const end = in + message.size();
  const auto take_floats = [&](Chunk part) -> const std::byte* {
    const size_t size = result(part).size_bytes();
    if (static_cast<size_t>(end - in) < size) return nullptr;
    std::memcpy(result(part).data(), in, size);
    return in + size;
  };
  if (message.empty()) return false;
  if (!is_compressed()) return take_floats(chunk) == end;
  for_each_sum_in(chunk, outcome, [&](size_t tensor, Chunk part) {
    if (!in) return;
    in = grid_.covers(tensor) ? take_rounded(tensor, part, in, end, outcome, open)
                              : take_floats(part);
  });
  return in == end;
}

void Accumulator::copy_result(const MappedSegment& from, Chunk chunk) {
  std::memcpy(result(chunk).data(), from.get() + result_offset(chunk), chunk.count * sizeof(float));
}

void Accumulator::copy_magnitudes(const MappedSegment& from, Chunk chunk) {
  for_each_tensor_in(chunk, [&](size_t tensor, Chunk part) {
    if (!grid_.covers(tensor)) return;
    const size_t first = grid_.first_block(tensor) + (part.first - starts_[tensor]) / kBlockValues;
    std::memcpy(&magnitudes()[first], from.get() + magnitudes_offset() + first,
                blocks_for(part.count));
  });
}

void Accumulator::keep_result(Chunk chunk) const {
  if (copy_) std::ranges::copy(result(chunk), copy_ + chunk.first);
}

void Accumulator::mark_not_finite(const StepOutcome& outcome) {
  for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
    if (outcome.largest[tensor] != kNotFinite) continue;
    std::ranges::fill(result(tensor), std::numeric_limits<float>::quiet_NaN());
    keep_result(chunk_of(tensor));
  }
}

}  // namespace hemiola::steps
