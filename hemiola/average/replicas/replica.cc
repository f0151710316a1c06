#include "hemiola/average/replicas/replica.h"

#include <utility>

#include "hemiola/average/schemes/merge_rule.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

ReplicaLayout::ReplicaLayout(std::span<const TableSpec> tables, bool whole_rows)
    : specs_(tables.begin(), tables.end()) {
  for (const TableSpec& spec : specs_) {
    const size_t stride = row_stride(spec.row_length);
    const size_t width = whole_rows ? spec.row_length : spec.values();
    tables_.push_back({floats_, stride, values_, width});
    Run run{floats_, stride, width, spec.rows};
    if (stride == run.count) run = {floats_, stride * spec.rows, stride * spec.rows, 1};
    const bool extends_last_run = !runs_.empty() && runs_.back().times == 1 && run.times == 1 &&
                                  runs_.back().from + runs_.back().count == run.from;
    if (extends_last_run) {
      runs_.back().count += run.count;
    } else if (run.count * run.times > 0) {
      runs_.push_back(run);
    }
    values_ += width * spec.rows;
    floats_ += stride * spec.rows;
  }
}

void ReplicaLayout::initialise(float* replica) const {
  for (size_t t = 0; t < specs_.size(); ++t) {
    const TableSpec& spec = specs_[t];
    for (uint32_t k = 0; k < spec.rows && !starts_as_zeros(spec); ++k) {
      float* row = replica + tables_[t].at + k * tables_[t].stride;
      initialise_row(spec, Key{k}, {row, spec.row_length});
    }
  }
}

Replica::Replica(const ReplicaLayout& layout, bool floating)
    : layout_(&layout), rows_(layout.floats()) {
  layout.initialise(rows_.data());
  allocate_values(layout.values(), layout.plain() ? rows_.data() : nullptr, floating);
  start_from_rows();
}

Replica::Replica(BorrowedMemory memory, bool floating) : borrowed_(std::move(memory)) {
  const auto& arrays = borrowed_.parameters;
  size_t count = 0;
  for (const std::span<float> array : arrays) count += array.size();
  allocate_values(count, arrays.size() == 1 ? arrays[0].data() : nullptr, floating);
}

void Replica::allocate_values(size_t count, float* contiguous, bool floating) {
  if (floating) base_ = Arena<float>(count);
  if (floating || !contiguous) own_values_ = Arena<float>(count);
  values_ = {own_values_.size() > 0 ? own_values_.data() : contiguous, count};
}

template <class F>
void Replica::for_each_run(F&& f) const {
  if (layout_) return layout_->for_each_run(rows_.data(), f);
  size_t at = 0;
  for (const std::span<float> array : borrowed_.parameters) {
    f(array.data(), at, array.size());
    at += array.size();
  }
}

void Replica::start_from_rows() {
  has_started_ = true;
  if (own_values_.size() == 0) return;
  for_each_run([&](const float* row, size_t at, size_t n) {
    vec().copy(&values_[at], row, n);
    if (base_.size() > 0) vec().copy(base_.data() + at, row, n);
  });
}

void Replica::collect_changes(float times) {
  if (own_values_.size() == 0) return;
  const VecKernels& kernels = vec();
  const bool floating = base_.size() > 0;
  for_each_run([&](const float* row, size_t at, size_t n) {
    if (!floating) {
      kernels.copy(&values_[at], row, n);
      return;
    }
    const float* base = base_.data() + at;
    float* value = &values_[at];
    for (size_t i = 0; i < n; ++i) value[i] += times * (row[i] - base[i]);
  });
}

void Replica::update_rows() {
  if (own_values_.size() == 0) return;
  const VecKernels& kernels = vec();
  for_each_run([&](float* row, size_t at, size_t n) {
    kernels.copy(row, &values_[at], n);
    if (base_.size() > 0) kernels.copy(base_.data() + at, row, n);
  });
}

void Replica::collect_range(size_t first, size_t count) {
  const float* const row = &borrowed_.parameters[0][first];
  float *const base = base_.data() + first, *const value = &values_[first];
  for (size_t i = 0; i < count; ++i) value[i] += row[i] - std::exchange(base[i], row[i]);
}

void Replica::write_update(bool adds) {
  float *const row = borrowed_.parameters[0].data(), *const base = base_.data();
  for (size_t i = 0; i < values_.size(); ++i)
    row[i] = (adds ? row[i] : 0) + (values_[i] - std::exchange(base[i], values_[i]));
}

void Replica::withdraw_update() {
  if (base_.size() > 0) vec().subtract(base_.data(), borrowed_.parameters[0].data(), base_.size());
}

uint64_t fingerprint_of(std::span<const float> values) { return hash_bytes(std::as_bytes(values)); }

bool mixes_during_steps(const AverageOptions& options) {
  using Rule = AverageRule::Kind;
  const Rule kind = options.rule.kind;
  // Under these two schemes, a worker's values change only while it waits for its round.
  if (kind == Rule::consensus || kind == Rule::backup) {
    return options.correct_participation || options.sabotage == AverageSabotage::fastest_only;
  }
  return !options.rule.keeps_replicas_equal();
}

ReplicaSet::ReplicaSet(std::vector<TableSpec> tables, Place place, AverageOptions options)
    : place_(place), options_(std::move(options)), layout_(tables, shared()) {
  if (layout_.values() == 0) throw Error("a model without parameters cannot be averaged");
  if (shared()) check_merge_plan(options_.merge, layout_.tables());
  for (uint32_t w = 0; w < (shared() ? 1 : place_.workers_per_node); ++w) {
    replicas_.push_back(std::make_unique<Replica>(layout_, mixes_during_steps(options_)));
  }
  set_common_start(replicas_[0]->values());
  mean_ = Arena<float>(layout_.floats());
  layout_.initialise(mean_.data());
}

ReplicaSet::ReplicaSet(std::vector<BorrowedMemory> memory, Place place, AverageOptions options)
    : place_(place), options_(std::move(options)), layout_({}) {
  HEMIOLA_CHECK(memory.size() == place_.workers_per_node && !shared());
  for (BorrowedMemory& worker_memory : memory) {
    replicas_.push_back(
        std::make_unique<Replica>(std::move(worker_memory), mixes_during_steps(options_)));
  }
  if (values() == 0) throw Error("a model without parameters cannot be averaged");
}

void ReplicaSet::set_common_start(std::span<const float> values) {
  if (options_.codec == CodecRule::Kind::none || options_.rule.keeps_replicas_equal()) return;
  common_start_.assign(values.begin(), values.end());
}

}  // namespace hemiola
