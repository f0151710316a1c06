#include "hemiola/runtime/rows/borrowed_replicas.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {
namespace {

// Workers find out through a sum whether they all have the same hash: n numbers are equal if n
// times the sum of their squares is the square of their sum. The hash is cut into pieces for which
// these sums are exact.
constexpr uint32_t kHashPieceBits = 16;

void append_hash_terms(uint64_t hash, std::vector<double>& terms) {
  for (uint32_t shift = 0; shift < 64; shift += kHashPieceBits) {
    const auto piece = static_cast<double>(hash >> shift & ((1u << kHashPieceBits) - 1));
    terms.insert(terms.end(), {piece, piece * piece});
  }
}

bool hashes_are_equal(std::span<const double> sums, uint64_t workers) {
  for (size_t i = 0; i < sums.size(); i += 2) {
    const auto sum = static_cast<uint64_t>(sums[i]);
    if (workers * static_cast<uint64_t>(sums[i + 1]) != sum * sum) return false;
  }
  return true;
}

// Only the exact mean concerns the statistics.
ModelLink link_to(const Declarations& declared) {
  const std::span<const DeclaredReplica> replicas = declared.replicas();
  const auto for_all = [replicas](AveragedValues::Copy AveragedValues::* copy) {
    return [replicas, copy] {
      for (const auto& [memory, table] : replicas) {
        if (memory.*copy) (memory.*copy)(0, memory.values.size() - memory.statistics);
      }
    };
  };
  const auto is_elsewhere = [](const DeclaredReplica& one) { return !!one.memory.copy_to_model; };
  if (std::ranges::none_of(replicas, is_elsewhere)) return {};
  ModelLink::Copies copies{for_all(&AveragedValues::copy_from_model),
                           for_all(&AveragedValues::copy_to_model)};
  if (declared.lends_replica()) copies.add_to_model = replicas[0].memory.add_to_model;
  return ModelLink(std::move(copies));
}

}  // namespace

void BorrowedReplicas::start(WorkerGeneration& generation) {
  if (!declared_.borrows_replicas()) return;
  link_ = link_to(declared_);
  if (declared_.exact_steps()) return;
  if (generation.node.resumed) {
    for (const DeclaredReplica& replica : declared_.replicas()) copy_to_model(replica.memory);
  }
  has_model_ = !generation.node.borrowed_replicas->joined_running_job();
  hash_after_mean_ = hash();
}

std::span<const std::byte> BorrowedReplicas::momentum(const WorkerGeneration& generation) {
  ReplicaSet* const replicas = generation.node.borrowed_replicas;
  if (!replicas || generation.averaging.is_running) return {};
  return std::as_bytes(std::span(replicas->momentum()));
}

void BorrowedReplicas::adopt_momentum(WorkerGeneration& generation,
                                      std::span<const std::byte> bytes) {
  if (bytes.empty()) return;
  std::vector<float>& own = generation.node.borrowed_replicas->momentum();
  own.resize(generation.node.borrowed_replicas->values());
  HEMIOLA_CHECK(bytes.size() == own.size() * sizeof(float));
  std::memcpy(own.data(), bytes.data(), bytes.size());
}

bool BorrowedReplicas::resume_exchanges(WorkerGeneration& generation) {
  if (!are_in_use() || declared_.exact_steps()) return false;
  if (generation.averaging.is_running || generation.was_concluded) return false;
  if (average(generation)) access_.note_change();
  return true;
}

ModelLink::Port BorrowedReplicas::port_of(WorkerGeneration& generation, Duration* waited) {
  return [&generation, waited](AverageCall& call) {
    const Instant start = generation.port.now();
    generation.port.call(call);
    if (waited) *waited = *waited + (generation.port.now() - start);
  };
}

bool BorrowedReplicas::step(WorkerGeneration& generation, uint64_t examples, bool may_copy) {
  WorkerGeneration::Averaging& averaging = generation.averaging;
  if (!are_in_use() || !averaging.is_running) return true;
  const AverageRule& rule = generation.node.borrowed_replicas->options().rule;
  if (generation.place().workers() == 1 && !rule.has_outer_optimizer()) return true;
  // A loop over blocks takes steps even if it only evaluates. Such steps must not start averaging
  // rounds, because momentum would move the model in them.
  has_changed_ = has_changed_ || declared_.exact_steps() || differ_from_mean();
  if (!has_changed_) return true;
  const auto delay = link_.step(port_of(generation, &averaging.waited), examples, may_copy);
  if (delay) averaging.delays.add(*delay);
  return delay.has_value();
}

void BorrowedReplicas::end_exchanges(WorkerGeneration& generation) {
  if (!are_in_use() || !generation.averaging.is_running) return;
  link_.idle(port_of(generation, &generation.idle));
}

uint64_t BorrowedReplicas::hash() const {
  uint64_t hash = 0;
  for (const DeclaredReplica& replica : declared_.replicas()) {
    copy_from_model(replica.memory);
    hash = mix(hash, hash_bytes(std::as_bytes(replica.memory.values)));
  }
  return hash;
}

bool BorrowedReplicas::average(WorkerGeneration& generation) {
  if (!are_in_use()) return false;
  const uint64_t own_hash = hash();
  std::vector<double> sums = {has_model_ ? 1.0 : 0.0,
                              has_model_ && own_hash != hash_after_mean_ ? 1.0 : 0.0};
  append_hash_terms(own_hash, sums);
  const size_t first_of_momentum = sums.size();
  if (!generation.averaging.is_running) append_hash_terms(hash_bytes(momentum(generation)), sums);
  sums = generation.sum(std::move(sums));
  if (sums[0] == 0) {
    throw Error(
        "all nodes that had the model failed before a new node received it; continue from the last "
        "checkpoint with --resume",
        ErrorCode::state_lost);
  }
  WorkerGeneration::Averaging& averaging = generation.averaging;
  MeanCall call;
  const uint64_t workers = generation.place().workers();
  call.are_equal = hashes_are_equal(std::span(sums).first(first_of_momentum).subspan(2), workers);
  call.momenta_differ = !hashes_are_equal(std::span(sums).subspan(first_of_momentum), workers);
  call.has_model = has_model_;
  const bool any_has_changed = sums[1] > 0;
  if (!call.are_equal || any_has_changed || !averaging.is_running) {
    port_of(generation, &averaging.waited)(call);
    if (!call.are_equal) {
      for (const DeclaredReplica& replica : declared_.replicas()) copy_to_model(replica.memory);
    }
    averaging.is_running = true;
    has_model_ = true;
    averaging.rounds = std::move(call.reasons);
    generation.sum({});  // nobody may take a step while the mean is incomplete on another node
  }
  has_changed_ = false;
  hash_after_mean_ = call.are_equal ? own_hash : hash();
  return any_has_changed;
}

void BorrowedReplicas::prepare_saving(WorkerGeneration& generation) {
  if (!are_in_use()) return;
  end_exchanges(generation);
  average(generation);
  if (!generation.is_first_of_node()) return;
  for (const DeclaredReplica& replica : declared_.replicas()) {
    if (replica.table) copy_to_table(replica, generation.node.tables);
  }
}

void BorrowedReplicas::copy_to_table(const DeclaredReplica& replica, const TableSet& tables) const {
  const std::span<const float> values = replica.memory.values;
  const size_t length = declared_.table(*replica.table).length;
  for (const PartitionView& partition : tables.owned_partitions(*replica.table)) {
    for (uint32_t i = 0; i < partition.rows; ++i) {
      const size_t first = partition.key(i).value * length;
      std::copy_n(&values[first], std::min(length, values.size() - first), partition.row(i).data());
    }
  }
}

}  // namespace hemiola::runtime
