// The messages of tables in exact steps (exchange.h). Nodes are given by rank. Partition p of every
// table is in the same place, so "a partition" stands for all of them.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/fields.h"
#include "hemiola/table/store/key_batch.h"

namespace hemiola::steps {

inline constexpr uint32_t kPartitions = table::kMaxPartitions;
inline constexpr uint32_t kNobody = UINT32_MAX;

using PartitionSet = std::bitset<kPartitions>;
using Holders = std::array<uint32_t, 2>;  // either may be kNobody

// A change of a partition's holders, which takes effect when the step is committed.
struct Move {
  uint32_t partition = 0;
  // The first sends its copy to the second. Both are kNobody if a copy is only dropped.
  uint32_t source = kNobody, receiver = kNobody;
  uint32_t replaced = kNobody;  // this holder drops its copy
};

// Kind::row_plan, leader -> all, before a Kind::open_step. It is valid until the next one.
struct RowPlan {
  std::vector<Holders> holders = std::vector<Holders>(kPartitions, {kNobody, kNobody});
  std::vector<Move> moves = {};

  void carry_out_moves();
  auto fields() { return std::tie(holders, moves); }
  bool is_valid() const { return holders.size() == kPartitions; }
};

// Kind::row_authors, leader -> all, when the all-reduce begins.
struct RowAuthors {
  static constexpr NodeId kInEarlierOne{UINT32_MAX};  // with which it was computed at once

  std::vector<NodeId> nodes;  // by micro-batch: the node whose gradients count
  double weight = 0;          // of the whole step

  auto fields() { return std::tie(nodes, weight); }
};

struct RowMemory {
  uint64_t bytes = 0;  // of the node's rows
  uint64_t room = 0;   // how far they could grow at present
  uint64_t limit = 0;  // of the node's memory
};

// The body of Kind::has_result.
struct RowResult {
  RowMemory memory = {};
  // Each is of a few rows of one partition, which the step chooses, or 0 if the node lacks it.
  std::array<uint64_t, 16> hashes = {};

  auto fields() { return std::tie(memory, hashes); }
};

// A part of StepStatus.
struct RowStatus {
  PartitionSet held = {};  // as they are at the start of the node's open step
  RowMemory memory = {};
  uint64_t origin_bytes = 0;  // of all tables at the start of the job
  bool has_origin = false;    // the job is still there, and the node can load any partition
  bool has_update = false;    // it could commit its open step

  auto fields() { return std::tie(held, memory, origin_bytes, has_origin, has_update); }
};

// The gradients of distinct rows of one table.
struct RowGradient {
  TableId table;
  float learning_rate = 0;
  std::vector<Key> keys = {};
  std::vector<float> values = {};

  // `terms` have a row for each key of the list from which `batch` was made, and are added in
  // order.
  void set_to_sum(const table::KeyBatch& batch, std::span<const std::span<const float>> terms,
                  size_t dim);
  void scale(float factor);
  bool is_finite() const;
};

}  // namespace hemiola::steps
