#include "hemiola/table/store/partition.h"

#include <fmt/format.h>

#include "hemiola/error.h"

namespace hemiola::table {
namespace {

// Each large sparse partition wastes half a chunk of this size on average.
constexpr size_t kLargestChunkFloats = 8192;
constexpr size_t kFirstChunkFloats = 64;

ChunkLayout layout_for(const TableSpec& spec, size_t stride) {
  if (!spec.sparse()) return {};
  const auto bits_for = [&](size_t floats) {
    return static_cast<uint32_t>(std::bit_width(floats / stride / 2));
  };
  return {bits_for(kFirstChunkFloats), bits_for(kLargestChunkFloats)};
}

}  // namespace

PartitionShape::PartitionShape(const TableSpec& table)
    : spec(table),
      partitioning(table),
      key_floats(table.sparse() ? sizeof(Key) / sizeof(float) : 0),
      stride(table.sparse() ? key_floats + table.row_length : row_stride(table.row_length)),
      layout(layout_for(table, stride)) {}

class Partition::Resizing {
 public:
  explicit Resizing(Partition& partition) : partition_(partition) {
    partition_.sum_of_bytes() -= partition_.bytes();
  }
  ~Resizing() { partition_.sum_of_bytes() += partition_.bytes(); }

 private:
  Partition& partition_;
};

Partition::Partition(PartitionShape& shape, uint32_t number)
    : number_(number),
      size_(shape.spec.sparse() ? 0 : shape.partitioning.rows_in(number)),
      shape_(shape),
      stride_(shape.stride) {
  sum_of_bytes() += bytes();
}

Partition::Partition(PartitionShape& shape, uint32_t number, float* table)
    : Partition(shape, number) {
  in_pool_ = false;
  stride_ = shape.stride * shape.partitioning.count();
  if (size_ > 0) chunks_.push_back(table + number * shape.stride);
}

Partition::~Partition() {
  sum_of_bytes() -= bytes();
  free_index();
  while (in_pool_ && !chunks_.empty()) free_last_chunk();
}

size_t Partition::rows_in_chunk(size_t chunk) const {
  return shape_.spec.sparse() ? size_t{1} << shape_.layout.bits_of(chunk)
                              : shape_.partitioning.rows_in(0);
}

size_t Partition::bytes_of_chunk(size_t chunk) const {
  return rows_in_chunk(chunk) * shape_.stride * sizeof(float);
}

void Partition::free_last_chunk() {
  shape_.row_pool.free(chunks_.back() - shape_.key_floats, bytes_of_chunk(chunks_.size() - 1));
  chunks_.pop_back();
}

void Partition::add_chunk() {
  void* const memory = shape_.row_pool.allocate(bytes_of_chunk(chunks_.size()));
  chunks_.push_back(static_cast<float*>(memory) + shape_.key_floats);
}

size_t Partition::bytes() const {
  const size_t row_bytes = shape_.stride * sizeof(float) + (has_flags_ ? 1 : 0);
  return size_ * row_bytes + index_.size() * sizeof(uint32_t);
}

void Partition::materialise() {
  if (size_ == 0 || !chunks_.empty()) return;
  add_chunk();
  for (uint32_t slot = 0; slot < size_; ++slot) {
    initialise_row(shape_.spec, key(slot), {row(slot), shape_.spec.row_length});
  }
}

void Partition::become_owned(bool with_flags) {
  const Resizing resizing(*this);
  materialise();
  if (shape_.spec.sparse() && !owned_) rebuild_index();
  owned_ = state.is_primary = true;
  has_flags_ = with_flags;
  flags_.clear();
  if (!with_flags) return;
  while (flags_.size() < chunks_.size()) add_flags();
  // The list has repetitions if snapshots were lost with the last generation.
  std::erase_if(state.changed, [&](uint32_t slot) {
    const OwnedRow changed = owned_row(slot);
    const bool repeated = changed.has(OwnedRow::kChanged);
    changed.set(OwnedRow::kChanged, true);
    return repeated;
  });
}

void Partition::become_backup() {
  const Resizing resizing(*this);
  owned_ = has_flags_ = false;
  free_index();
  flags_.clear();
}

void Partition::forget_changes() {
  for (size_t i = 0; has_flags_ && i < state.changed.size(); ++i) {
    owned_row(state.changed[i]).set(OwnedRow::kChanged, false);
  }
  state.changed.clear();
}

void Partition::add_flags() {
  flags_.push_back(std::make_unique<std::atomic<uint8_t>[]>(rows_in_chunk(flags_.size())));
}

PartitionView Partition::view() const {
  PartitionView view{.number = number_,
                     .rows = size_,
                     .row_length = shape_.spec.row_length,
                     .chunks = chunks_,
                     .layout = shape_.layout,
                     .stride = stride_};
  if (!shape_.spec.sparse()) {
    view.first_key = number_;
    view.key_step = shape_.partitioning.count();
  }
  return view;
}

uint32_t Partition::find(Key wanted, uint64_t hash) const {
  for (size_t at = home_of(hash); index_[at] != 0; at = after(at)) {
    const uint32_t slot = (index_[at] & kSlotMask) - 1;
    if ((index_[at] & ~kSlotMask) == tag_of(hash) && key(slot) == wanted) return slot;
  }
  return kNoSlot;
}

uint32_t Partition::append(Key new_key, const void* values) {
  const Resizing resizing(*this);
  if (size_ + 1 == kSlotMask) {
    throw Error(fmt::format("table `{}` has reached the limit of {} rows in one partition",
                            shape_.spec.name, size_));
  }
  const uint32_t slot = size_++;
  if (shape_.layout.position_of(slot).row == 0) {
    add_chunk();
    if (has_flags_) add_flags();
  }
  std::memcpy(row(slot) - shape_.key_floats, &new_key.value, sizeof new_key.value);
  if (values != nullptr) {
    std::memcpy(row(slot), values, shape_.spec.row_length * sizeof(float));
  } else {
    initialise_row(shape_.spec, new_key, {row(slot), shape_.spec.row_length});
  }
  if (!owned_) return slot;
  if (size_t{4} * size_ > 3 * index_.size()) {
    rebuild_index();
  } else {
    insert_into_index(slot, hash_of(new_key));
  }
  return slot;
}

void Partition::remove(std::span<const uint32_t> slots) {
  if (slots.empty()) return;
  const Resizing resizing(*this);
  uint32_t kept = slots[0];
  for (uint32_t slot = kept; slot < size_; ++slot) {
    if (!slots.empty() && slots[0] == slot) {
      slots = slots.subspan(1);
    } else {
      std::memcpy(row(kept++) - shape_.key_floats, row(slot) - shape_.key_floats,
                  stride_ * sizeof(float));
    }
  }
  size_ = kept;
  const size_t chunks = size_ == 0 ? 0 : shape_.layout.position_of(size_ - 1).chunk + 1;
  while (chunks_.size() > chunks) free_last_chunk();
  if (has_flags_) flags_.resize(chunks);
  rebuild_index();
}

void Partition::insert_into_index(uint32_t slot, uint64_t hash) {
  size_t at = home_of(hash);
  while (index_[at] != 0) at = after(at);
  index_[at] = tag_of(hash) | (slot + 1);
}

void Partition::free_index() {
  if (!index_.empty())
    shape_.index_pools.at(index_.size()).free(index_.data(), index_.size_bytes());
  index_ = {};
}

// An index has 2^k or 1.5 * 2^k entries, so that partitions can share pools. It is between 40 and
// 75 % full, and costs 5 to 10 bytes for each row.
void Partition::rebuild_index() {
  free_index();
  const size_t min_entries = std::max<size_t>(16, size_t{size_} * 5 / 3);
  const size_t power = std::bit_ceil(min_entries),
               entries = power / 4 * 3 >= min_entries ? power / 4 * 3 : power;
  void* const memory = shape_.index_pools[entries].allocate(entries * sizeof(uint32_t));
  index_ = {static_cast<uint32_t*>(memory), entries};
  std::ranges::fill(index_, 0);
  for (uint32_t slot = 0; slot < size_; ++slot) insert_into_index(slot, hash_of(key(slot)));
}

}  // namespace hemiola::table
