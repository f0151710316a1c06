#include "hemiola/storage/shard.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/table/store/partitioning.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

double checksum_term(Key key) { return static_cast<double>(mix(key.value) >> 44); }

// On a single node the rows of a dense partition are far apart, so they are prefetched.
template <class Visit>
void for_each_row(const std::vector<PartitionView>& views, const Visit& visit) {
  constexpr uint32_t kAhead = 8;
  for (const PartitionView& given : views) {
    const PartitionView copy = given.frozen_copy ? given.frozen_copy() : PartitionView{};
    const PartitionView& view = given.frozen_copy ? copy : given;
    for (uint32_t i = 0; i < view.rows; ++i) {
      if (view.rows - i > kAhead) __builtin_prefetch(view.row(i + kAhead).data());
      visit(view, i);
    }
  }
}

bool rotates(const TableSet& tables, TableId model_table) {
  for (TableId t{0}; t.value < tables.size(); ++t.value) {
    const TableOptions& options = tables.options(t);
    if (tables.model_table_of(t) != model_table) continue;
    if (options.rotated || options.placement.rotates()) return tables.place().nodes > 1;
  }
  return false;
}

// Collects the state of a strategy, by name.
class StrategyState final : public StateFields {
 public:
  std::vector<std::pair<std::string, std::span<const float>>> vectors;
  TextPairs numbers;

  void number(std::string_view name, uint64_t& value) override {
    numbers[prefixed(name)] = std::to_string(value);
  }
  void number(std::string_view name, double& value) override {
    numbers[prefixed(name)] = number_text(value);
  }
  void floats(std::string_view name, std::span<float> values) override {
    vectors.emplace_back(prefixed(name), values);
  }
  void floats(std::string_view name, std::vector<float>& values) override {
    vectors.emplace_back(prefixed(name), values);
  }

 private:
  static std::string prefixed(std::string_view name) { return "average." + std::string(name); }
};

}  // namespace

double hash_of_values(float* replica, const ReplicaLayout& layout) {
  uint64_t hash = 0;
  layout.for_each_run(replica, [&](const float* values, size_t, size_t n) {
    hash = mix(hash, fingerprint_of({values, n}));
  });
  return static_cast<double>(hash >> 11);
}

ShardContent::ShardContent(const TableSpec& spec, std::vector<PartitionView> partitions) {
  std::ranges::stable_sort(partitions, {}, &PartitionView::number);
  uint64_t rows = 0;
  for (const PartitionView& view : partitions) rows += view.rows;
  if (rows > UINT32_MAX) {
    throw Error(fmt::format("a node has {} rows of `{}`, but a file can hold {}; use more nodes",
                            rows, spec.name, UINT32_MAX));
  }
  rows_ = static_cast<uint32_t>(rows);
  partitions_ = std::make_shared<const std::vector<PartitionView>>(std::move(partitions));
  metadata_ = {{"table", spec.name}};
  add("keys", spec.sparse() ? DType::u64 : DType::u32, {rows_},
      [views = partitions_,
       size = spec.sparse() ? sizeof(uint64_t) : sizeof(uint32_t)](const Sink& sink) {
        for_each_row(*views, [&](const PartitionView& view, uint32_t i) {
          const Key key = view.key(i);  // little-endian, so its low half comes first
          sink(std::as_bytes(std::span(&key.value, 1)).first(size));
        });
      });
  const auto add_columns = [&](const char* name, size_t from, size_t count) {
    add(name, DType::f32, {rows_, count}, [=, views = partitions_](const Sink& sink) {
      for_each_row(*views, [&](const PartitionView& view, uint32_t i) {
        sink(std::as_bytes(view.row(i).subspan(from, count)));
      });
    });
  };
  add_columns("values", 0, spec.values());
  if (spec.row_length > spec.values()) {
    add_columns("state", spec.values(), spec.row_length - spec.values());
  }
  if (spec.sparse()) add_sparse_parts();
}

void ShardContent::add_sparse_parts() {
  std::vector<uint32_t> rows(table::kMaxPartitions), push_counts(table::kMaxPartitions);
  uint64_t all_push_counts = 0;
  for (const PartitionView& view : *partitions_) {
    rows.at(view.number) = view.rows;
    all_push_counts += push_counts[view.number] = static_cast<uint32_t>(view.push_counts.size());
  }
  const auto add_sizes = [&](const char* name, const std::vector<uint32_t>& sizes) {
    add(name, DType::u32, {sizes.size()},
        [sizes](const Sink& sink) { sink(std::as_bytes(std::span(sizes))); });
  };
  add_sizes("partition_rows", rows);
  if (all_push_counts == 0) return;
  add_sizes("partition_push_counts", push_counts);
  add("push_counts", DType::u64, {all_push_counts}, [views = partitions_](const Sink& sink) {
    for (const PartitionView& view : *views) sink(std::as_bytes(std::span(view.push_counts)));
  });
}

ShardContent::ShardContent(const ReplicaSet& replicas,
                           const std::function<void(StateFields&)>& keep, bool replicas_are_equal) {
  const ReplicaLayout& layout = replicas.layout();
  const Place& place = replicas.place();
  for (uint32_t w = 0; w < place.workers_per_node; ++w) {
    const WorkerId worker{place.first_worker().value + w};
    if (replicas.shared() && worker.value > 0) break;  // all workers share one replica
    const bool whole = !replicas_are_equal || worker.value == 0;
    add_replica(fmt::format("{}{}.", whole ? "worker." : "state.", worker.value),
                replicas.of(worker).rows(), layout, whole ? Columns::all : Columns::state);
  }
  if (place.self.value == 0 && hash_of_values(replicas.mean(), layout) !=
                                   hash_of_values(replicas.of(WorkerId{0}).rows(), layout)) {
    add_replica("mean.", replicas.mean(), layout, Columns::values);
  }
  StrategyState named;
  keep(named);
  metadata_ = std::move(named.numbers);
  for (const auto& [name, values] : named.vectors) {
    add(name, DType::f32, {values.size()},
        [values = values](const Sink& sink) { sink(std::as_bytes(values)); });
  }
}

void ShardContent::add_replica(const std::string& name, float* replica, const ReplicaLayout& layout,
                               Columns columns) {
  for (uint32_t t = 0; t < layout.tables().size(); ++t) {
    const TableSpec& spec = layout.tables()[t];
    const size_t from = columns == Columns::state ? spec.values() : 0;
    const float* base = replica + layout.table_at(TableId{t}) + from;
    const size_t stride = layout.stride(TableId{t});
    const size_t length = columns == Columns::values ? spec.values() : spec.row_length - from;
    if (length == 0) continue;
    add(name + spec.name, DType::f32, {spec.rows, length}, [=, n = spec.rows](const Sink& sink) {
      for (size_t i = 0; i < n; ++i) sink(std::as_bytes(std::span(base + i * stride, length)));
    });
  }
}

void ShardContent::add(std::string name, DType type, std::vector<uint64_t> shape, Feed feed) {
  tensors_.push_back({std::move(name), type, std::move(shape)});
  feeds_.push_back(std::move(feed));
}

uint64_t ShardContent::bytes() const {
  uint64_t sum = 0;
  for (const TensorInfo& tensor : tensors_) sum += tensor.bytes();
  return sum;
}

double ShardContent::key_sum() const {
  double sum = 0;
  for (const PartitionView& view : *partitions_) {
    for (uint32_t i = 0; i < view.rows; ++i) sum += checksum_term(view.key(i));
  }
  return sum;
}

double ShardContent::key_sum_of_all(uint32_t rows) {
  double sum = 0;
  for (uint32_t k = 0; k < rows; ++k) sum += checksum_term(Key{k});
  return sum;
}

Part ShardContent::as_part(std::string name) const {
  const auto has_copy = [](const PartitionView& view) { return view.frozen_copy != nullptr; };
  const std::string header = safetensors_header(tensors_, metadata_);
  const auto feed_all = [header, feeds = feeds_](const Sink& sink) {
    sink(std::as_bytes(std::span(header)));
    for (const Feed& feed : feeds) feed(sink);
  };
  return {.name = std::move(name),
          .size = header.size() + bytes(),
          .feed = feed_all,
          .is_frozen = partitions_ && std::ranges::all_of(*partitions_, has_copy)};
}

std::optional<std::vector<ShardContent>> tables_at_rest(const TableSet& tables, WorkerPort& port,
                                                        const WorkerSum& sum) {
  // Together the waits take about a minute, because a partition may be large and its link slow.
  constexpr int kTries = 350;
  const bool acts_for_node = port.worker() == tables.place().first_worker();
  for (int tries = 1; tries <= kTries; ++tries) {
    std::vector<ShardContent> shards;
    // For each rotated table, the shortfall in the number of rows and in their key_sum().
    std::vector<double> missing;
    for (TableId t{0}; t.value < tables.model_table_count(); ++t.value) {
      if (acts_for_node) shards.emplace_back(tables, t);
      if (!rotates(tables, t)) continue;
      const uint32_t expected_rows = port.worker().value == 0 ? tables.model_spec(t).rows : 0;
      missing.push_back(static_cast<double>(expected_rows) -
                        (acts_for_node ? shards.back().rows() : 0));
      missing.push_back(ShardContent::key_sum_of_all(expected_rows) -
                        (acts_for_node ? shards.back().key_sum() : 0));
    }
    if (!missing.empty()) missing = sum(std::move(missing));
    if (std::ranges::all_of(missing, [](double number) { return number == 0; })) return shards;
    port.sleep(milliseconds(tries));
  }
  return std::nullopt;
}

std::vector<Part> parts_of_tables(const std::vector<ShardContent>& shards, uint32_t rank,
                                  uint32_t epoch) {
  std::vector<Part> parts;
  if (rank > 0 && std::ranges::none_of(shards, &ShardContent::rows)) return parts;
  for (const ShardContent& shard : shards) {
    const std::string name = epoch > 0 ? fmt::format("{}-{}", shard.table(), epoch) : shard.table();
    parts.push_back(shard.as_part(shard_name(name, rank)));
  }
  return parts;
}

}  // namespace hemiola
