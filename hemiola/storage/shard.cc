#include "hemiola/storage/shard.h"

#include <fmt/core.h>

#include <filesystem>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/core/random.h"
#include "hemiola/core/text/number_text.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

double checksum_term(Key key) { return static_cast<double>(mix(key.value) >> 40); }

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

// Records the current addresses of rows that may migrate. A row stays readable at that address
// until the workers advance their clocks, even if another node becomes its owner.
ShardContent::ShardContent(const TableSet& tables, TableId table) {
  const Rows& rows = *tables.holding(table).front();
  const TableSpec& spec = rows.options().model();
  const bool by_key = !rows.adapts() && !rows.options().rotated;
  auto keys = std::make_shared<std::vector<Key>>();
  auto places = std::make_shared<std::vector<const float*>>();
  const auto note = [&](Key key, std::span<const float> row) {
    keys->push_back(key);
    if (!by_key) places->push_back(row.data());
    key_sum_ += checksum_term(key);
  };
  for (const auto& held : tables.holding(table)) {
    held->for_each_owned(
        [&](Key key, const float* row) { held->options().each_in(key, row, note); });
  }
  rows_ = static_cast<uint32_t>(keys->size());
  metadata_ = {{"table", spec.name}};
  add("keys", DType::u32, {rows_},
      [keys](const Sink& sink) { sink(std::as_bytes(std::span(*keys))); });
  const auto add_columns = [&](const char* name, size_t from, size_t count) {
    add(name, DType::f32, {rows_, count}, [=, &rows, n = rows_](const Sink& sink) {
      for (uint32_t i = 0; i < n; ++i) {
        const float* row = by_key ? rows.owned((*keys)[i]) : (*places)[i];
        sink(std::as_bytes(std::span(row + from, count)));
      }
    });
  };
  add_columns("values", 0, spec.values());
  if (spec.row_length > spec.values()) {
    add_columns("state", spec.values(), spec.row_length - spec.values());
  }
}

ShardContent::ShardContent(const ReplicaSet& replicas,
                           const std::function<void(StateFields&)>& keep, bool alike) {
  const ReplicaLayout& layout = replicas.layout();
  const Place& place = replicas.place();
  for (uint32_t w = 0; w < place.workers_per_node; ++w) {
    const WorkerId worker{place.first_worker().value + w};
    if (replicas.shared() && worker.value > 0) break;  // all have the same model
    const bool whole = !alike || worker.value == 0;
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

double ShardContent::key_sum_of_all(uint32_t rows) {
  double sum = 0;
  for (uint32_t k = 0; k < rows; ++k) sum += checksum_term(Key{k});
  return sum;
}

void ShardContent::detach() {
  size_t size = 0;
  for (const TensorInfo& tensor : tensors_) size += tensor.bytes();
  auto copy = std::make_shared<std::vector<std::byte>>();
  copy->reserve(size);
  feed([&](std::span<const std::byte> b) { copy->insert(copy->end(), b.begin(), b.end()); });
  feeds_ = {[copy](const Sink& sink) { sink(*copy); }};
}

void ShardContent::feed(const Sink& sink) const {
  for (const Feed& feed : feeds_) feed(sink);
}

void ShardFile::send(const std::shared_ptr<ShardFile>& file, const ShardContent& content,
                     Background& background) {
  background.post([file, tensors = content.tensors(), metadata = content.metadata()](const auto&) {
    file->open(tensors, metadata);
  });
  background.stream([&](const Sink& sink) { content.feed(sink); },
                    [file](const Background::Buffer& full) { file->write(full); });
}

void ShardFile::open(const std::vector<TensorInfo>& tensors, const TextPairs& metadata) {
  try {
    make_folders(folder_of(path_), store_);
    writer_ = std::make_unique<SafetensorsWriter>(path_, tensors, metadata, store_);
  } catch (const Error& error) {
    failure_ = error;
  }
}

void ShardFile::write(std::span<const std::byte> bytes) {
  if (failure_) return;
  try {
    writer_->write(bytes);
  } catch (const Error& error) {
    failure_ = error;
    writer_.reset();
  }
}

StoredFile ShardFile::finish() {
  if (failure_) throw *failure_;
  const std::unique_ptr<SafetensorsWriter> writer = std::move(writer_);
  writer->commit();
  return {std::filesystem::path(path_).filename(), writer->bytes(), writer->crc32()};
}

}  // namespace hemiola
