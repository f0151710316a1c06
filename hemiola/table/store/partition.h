// One node's copy of a partition, as its owner or as a backup.
//
// Rows have numbered slots. In a dense table the slot follows from the key. In a sparse table rows
// get slots in the order of their creation, each is stored after its key, and a hash index finds
// the slot. All copies have the same slots, so a backup needs no index until it becomes the owner.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <vector>

#include "hemiola/table/store/chunk_pool.h"
#include "hemiola/table/store/partition_view.h"
#include "hemiola/table/store/partitioning.h"

namespace hemiola::table {

// The pointers are valid until the membership changes or rows expire.
struct OwnedRow {
  // Bits of `flags`. Only the event loop writes them.
  static constexpr uint8_t kChanged = 1;      // the row is listed in CopyState::changed
  static constexpr uint8_t kInDirectory = 2;  // its changes must be sent to nodes that cache it
  static constexpr uint8_t kLeased = 4;       // another node may update it and report that later

  float* values = nullptr;  // nullptr: the row does not exist, or this node is not its owner
  std::atomic<uint8_t>* flags = nullptr;  // nullptr if the job has no other node
  uint32_t partition = 0;
  uint32_t slot = 0;

  bool has(uint8_t flag) const { return (flags->load(std::memory_order_acquire) & flag) != 0; }
  void set(uint8_t flag, bool on) const {
    const uint8_t before = flags->load(std::memory_order_relaxed);
    flags->store(on ? before | flag : before & ~flag, std::memory_order_release);
  }
};

// By TableSet::identity() of the sender: its last push that a copy of a partition contains.
using Watermarks = std::map<uint64_t, uint64_t>;

// What the recovery needs to know about a copy of a partition.
struct CopyState {
  // Grows with each snapshot. Copies of equal version have equal rows, except for the owner's
  // changes since that snapshot.
  uint64_t version = 0;
  // Another copy whose version lies between base_version and `version`, inclusive, differs from
  // this copy only in the `changed` slots and in new rows.
  uint64_t base_version = 0;
  std::vector<uint32_t> changed;
  bool is_primary = false;  // this node, as the owner, was the last to change this copy
  // nullptr means no pushes. The owner's are brought up to date only when the generation ends.
  std::shared_ptr<const Watermarks> watermarks;
};

// What the partitions of a table share.
struct PartitionShape {
  explicit PartitionShape(const TableSpec& table);

  const TableSpec& spec;
  const Partitioning partitioning;
  const uint32_t key_floats;  // the floats before each row that hold its key; 0 if dense
  const size_t stride;        // floats from one row to the next
  const ChunkLayout layout;
  ChunkPool row_pool;
  // By the number of entries, so that a pool is freed when all indexes have outgrown it.
  std::map<size_t, ChunkPool> index_pools;
  // The sums of Partition::bytes().
  size_t owned_bytes = 0;
  size_t backup_bytes = 0;
};

// Thread safety: the RowStore's lock protects everything except the rows' values, their flags and
// `state`. Only the event loop uses `state`.
class Partition {
 public:
  // A dense partition gets memory for its rows only in materialise().
  Partition(PartitionShape& shape, uint32_t number);
  // A dense partition whose rows lie in `table`, an array that holds the whole table.
  Partition(PartitionShape& shape, uint32_t number, float* table);
  ~Partition();
  Partition(const Partition&) = delete;
  Partition& operator=(const Partition&) = delete;

  uint32_t size() const { return size_; }  // the number of rows
  size_t bytes() const;

  // Gives the rows of a dense partition their memory and initial values, unless they have them.
  void materialise();
  // Builds the index if needed. With `with_flags` the rows get flags, which are clear except for
  // kChanged on `state.changed`.
  void become_owned(bool with_flags);
  void become_backup();
  // Empties `state.changed`, and clears the flag kChanged of these rows.
  void forget_changes();

  // REQUIRES for the following: a dense partition has its memory; see materialise().
  float* row(uint32_t slot) const {
    const auto at = shape_.layout.position_of(slot);
    return chunks_[at.chunk] + at.row * stride_;
  }
  OwnedRow owned_row(uint32_t slot) const {
    const auto at = shape_.layout.position_of(slot);
    auto* flags = flags_.empty() ? nullptr : &flags_[at.chunk][at.row];
    return {chunks_[at.chunk] + at.row * stride_, flags, number_, slot};
  }
  Key key(uint32_t slot) const;
  PartitionView view() const;

  // The following are for sparse partitions. `hash` is hash_of(key), and kNoSlot means that there
  // is no such row. Only the owner may look up keys, because only it has the index.
  static constexpr uint32_t kNoSlot = UINT32_MAX;
  // Prefetches the members that a look-up reads.
  [[gnu::always_inline]] void prefetch_members() const {
    __builtin_prefetch(&number_);
    __builtin_prefetch(&flags_);
  }
  [[gnu::always_inline]] void prefetch_index(uint64_t hash) const {
    __builtin_prefetch(index_.data() + home_of(hash));
  }
  // Prefetches what owned_row() reads to find the row's address.
  [[gnu::always_inline]] void prefetch_address(uint32_t slot) const {
    const uint32_t chunk = shape_.layout.position_of(slot).chunk;
    __builtin_prefetch(&chunks_[chunk]);
    if (!flags_.empty()) __builtin_prefetch(&flags_[chunk]);
  }
  // A slot that very probably has the key with this hash, found without touching the rows.
  uint32_t probable_slot(uint64_t hash) const;
  uint32_t find(Key key, uint64_t hash) const;
  // Adds a row with these floats, or else its initial value. REQUIRES: no row has this key.
  uint32_t append(Key key, const void* values = nullptr);
  // Later rows move to lower slots to close the gaps. REQUIRES: `slots` are in ascending order,
  // this node is the owner, and no row has a flag set.
  void remove(std::span<const uint32_t> slots);

  CopyState state;

 private:
  // An entry of the index has 8 bits of the hash (its *tag*) in its top byte, and 1 + the slot in
  // the other 24 bits. 0 is a free entry.
  static constexpr uint32_t kSlotMask = (1U << 24) - 1;
  static uint32_t tag_of(uint64_t hash) { return static_cast<uint32_t>(hash >> 16) & ~kSlotMask; }
  // The index uses linear probing, which starts at home_of() and continues with after().
  size_t home_of(uint64_t hash) const { return (hash & UINT32_MAX) * index_.size() >> 32; }
  size_t after(size_t at) const { return at + 1 == index_.size() ? 0 : at + 1; }
  size_t rows_in_chunk(size_t chunk) const;
  size_t bytes_of_chunk(size_t chunk) const;
  void free_last_chunk();
  void add_chunk();
  // Keeps the sums in `shape_` right if the partition changes during its lifetime.
  class Resizing;
  size_t& sum_of_bytes() const { return owned_ ? shape_.owned_bytes : shape_.backup_bytes; }
  void insert_into_index(uint32_t slot, uint64_t hash);
  void rebuild_index();
  void free_index();
  void add_flags();  // allocates the rows' flags for one more chunk

  const uint32_t number_;
  uint32_t size_;
  PartitionShape& shape_;
  size_t stride_;
  std::vector<float*> chunks_;  // the address of each chunk's first row
  std::span<uint32_t> index_;
  std::vector<std::unique_ptr<std::atomic<uint8_t>[]>> flags_;  // by chunk
  bool owned_ = false;
  bool has_flags_ = false;
  // False if the rows lie in an array of the whole table, and not in chunks from a ChunkPool.
  bool in_pool_ = true;
};

inline uint32_t Partition::probable_slot(uint64_t hash) const {
  for (size_t at = home_of(hash); index_[at] != 0; at = after(at)) {
    if ((index_[at] & ~kSlotMask) == tag_of(hash)) return (index_[at] & kSlotMask) - 1;
  }
  return kNoSlot;
}

inline Key Partition::key(uint32_t slot) const {
  if (shape_.key_floats == 0) return shape_.partitioning.key_at(number_, slot);
  uint64_t key = 0;
  std::memcpy(&key, row(slot) - shape_.key_floats, sizeof key);
  return Key{key};
}

}  // namespace hemiola::table
