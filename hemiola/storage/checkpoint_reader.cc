#include "hemiola/storage/checkpoint_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {
namespace {

// Restores the fields that an averaging strategy has saved.
class SavedStrategyState final : public StateFields {
 public:
  explicit SavedStrategyState(const SafetensorsFile& file, std::string path)
      : file_(file), path_(std::move(path)) {}

  void number(std::string_view name, uint64_t& value) override { read(name, value); }
  void number(std::string_view name, double& value) override { read(name, value); }
  bool lacks_number(std::string_view name) const override {
    return !file_.metadata().contains("average." + std::string(name));
  }
  void floats(std::string_view name, std::span<float> values) override {
    const auto bytes = data(name);
    if (bytes.size() != values.size_bytes()) throw_missing_field(name);
    std::memcpy(values.data(), bytes.data(), bytes.size());
  }
  void floats(std::string_view name, std::vector<float>& values) override {
    const auto bytes = data(name);
    values.resize(bytes.size() / sizeof(float));
    if (!bytes.empty()) std::memcpy(values.data(), bytes.data(), bytes.size());
  }

 private:
  [[noreturn]] void throw_missing_field(std::string_view name) const {
    throw Error(path_ + " has no `average." + std::string(name) +
                "` of the expected type and size, so another version probably wrote it; resume "
                "with a different sync.scheme, which starts from the mean of the replicas");
  }

  std::span<const std::byte> data(std::string_view name) const {
    const TensorInfo* info = file_.find("average." + std::string(name));
    if (!info || info->dtype != DType::f32) throw_missing_field(name);
    return file_.data(*info);
  }

  template <class T>
  void read(std::string_view name, T& value) const {
    const auto found = file_.metadata().find("average." + std::string(name));
    if (found == file_.metadata().end() || !parse_all(found->second, value))
      throw_missing_field(name);
  }

  const SafetensorsFile& file_;
  const std::string path_;
};

std::string shape_text(const StoredTable& table) {
  if (table.sparse()) {
    return fmt::format("table `{}` is sparse, with rows of {} + {} floats", table.name,
                       table.columns, table.state_columns);
  }
  return fmt::format("table `{}` has {}{}{} + {} floats", table.name, table.rows,
                     table.rows == 1 ? " row of " : " rows of ", table.columns,
                     table.state_columns);
}

// The number of rows may differ where it depends on the data.
bool same_shape(const StoredTable& a, const StoredTable& b) {
  return a.name == b.name && a.columns == b.columns && a.sparse() == b.sparse() &&
         (a.rows == b.rows || !a.kinds.empty()) &&
         std::equal(a.kinds.begin(), a.kinds.end(), b.kinds.begin(), b.kinds.end(),
                    [](const RowKind& x, const RowKind& y) { return x.name == y.name; });
}

// Whether the rows have the same state, apart from the stamps of exactly-once tables.
bool same_state(const StoredTable& saved, const StoredTable& now) {
  const uint64_t wanted = now.state_columns - now.stamp_columns;
  // Earlier versions did not record that a table is exactly-once. Stamps come in pairs, so any even
  // number of additional columns is accepted.
  if (now.exactly_once && !saved.exactly_once) {
    return saved.state_columns >= wanted && (saved.state_columns - wanted) % 2 == 0;
  }
  return saved.state_columns == wanted + saved.stamp_columns;
}

uint32_t restored_length(const StoredTable& saved, const StoredTable& now) {
  if (!same_state(saved, now) || saved.optimizer != now.optimizer) return now.columns;
  // In a table that is not exactly-once, the stamp is the age of the row. It does not refer to
  // blocks, so it is restored.
  const bool with_stamps = !now.exactly_once && saved.row_length() == now.row_length();
  return now.row_length() - (with_stamps ? 0 : now.stamp_columns);
}

[[noreturn]] void refuse_other_optimizer(const StoredTable& saved, const StoredTable& now) {
  const auto text_of = [](const StoredTable& table) {
    return table.optimizer.empty() ? "no optimizer" : "the optimizer " + shown(table.optimizer);
  };
  throw Error(
      fmt::format(
          "table `{}` has {} in the checkpoint, but {} here; declare the same optimizer, or "
          "start from the values of a saved model with --resume RUN/model",
          saved.name, text_of(saved), text_of(now)),
      ErrorCode::incompatible);
}

}  // namespace

void require_fits(const Manifest& manifest, const JobData& now) {
  const auto refuse = [](const std::string& saved, const std::string& current) {
    throw Error("the checkpoint belongs to another model or other data: in the checkpoint " +
                    saved + ", but in this job " + current,
                ErrorCode::incompatible);
  };
  const auto tables = stored_tables(now);
  if (manifest.tables.size() != tables.size()) {
    refuse(fmt::format("the model has {} tables", manifest.tables.size()),
           fmt::format("it has {}", tables.size()));
  }
  for (size_t t = 0; t < tables.size(); ++t) {
    const StoredTable& saved = manifest.tables[t];
    // A saved model may lack the optimiser's state, which then starts from its initial values.
    const bool is_model = manifest.sequence == 0 && !manifest.averages;
    if (!is_model && same_shape(saved, tables[t]) && saved.optimizer != tables[t].optimizer) {
      refuse_other_optimizer(saved, tables[t]);
    }
    const uint64_t had = saved.replica_values, has = tables[t].replica_values;
    if (had > 0 && has > 0 && had != has) {
      refuse(fmt::format("replica `{}` has {} values", saved.name, had),
             fmt::format("it has {}", has));
    }
    const bool state_fits = is_model || same_state(saved, tables[t]);
    if (!same_shape(saved, tables[t]) || !state_fits)
      refuse(shape_text(saved), shape_text(tables[t]));
  }
}

CheckpointReader::CheckpointReader(GoodCheckpoint checkpoint, const JobData& now)
    : CheckpointReader(std::move(checkpoint)) {
  require_fits(good_.manifest, now);
  now_ = now;
  const auto wanted = stored_tables(now);
  bool matches_any_row = false;
  for (size_t t = 0; t < tables_.size(); ++t) {
    tables_[t].row_length = wanted[t].row_length();
    tables_[t].restored_length = restored_length(spec(t), wanted[t]);
    if (!spec(t).sparse()) match_rows(t);
    matches_any_row = matches_any_row || !tables_[t].match.matches_no_rows();
  }
  if (!matches_any_row && !tables_.empty()) {
    throw Error("the checkpoint belongs to other data: it has none of the rows of table `" +
                    spec(0).name + "`",
                ErrorCode::incompatible);
  }
}

void CheckpointReader::match_rows(size_t table) {
  const JobTable& now = now_.tables[table];
  const StoredTable& saved = spec(table);
  if (saved.kinds == now.kinds && saved.names == feed_names(now, [](auto) {})) return;
  tables_[table].match = RowMatch(saved.kinds, read_names(good_.path, saved), now);
}

bool CheckpointReader::same_rows() const {
  return std::all_of(tables_.begin(), tables_.end(), [](const Table& t) { return t.match.same(); });
}

bool CheckpointReader::matches_few_rows() const {
  for (size_t t = 0; t < tables_.size(); ++t) {
    const RowMatch& match = tables_[t].match;
    if (!match.same() && 2 * uint64_t{match.found()} < spec(t).rows) return true;
  }
  return false;
}

std::string CheckpointReader::changes() const {
  std::vector<std::string> texts;  // without duplicates, because tables may share row names
  for (const Table& t : tables_) {
    const std::string& text = t.match.text();
    if (text.empty() || std::ranges::contains(texts, text)) continue;
    texts.push_back(text);
  }
  std::string all;
  for (const std::string& text : texts) all += (all.empty() ? "" : "; ") + text;
  return all;
}

bool CheckpointReader::find(TableId table, Key& key, std::span<float> row) const {
  const uint32_t saved = tables_[table.value].match.saved(static_cast<uint32_t>(key.value));
  if (saved == RowMatch::kNew) {
    initialise_row(now_.tables[table.value].spec, key, row);
    return false;
  }
  key = Key{saved};
  return true;
}

CheckpointReader::CheckpointReader(GoodCheckpoint checkpoint) : good_(std::move(checkpoint)) {
  const Manifest& m = good_.manifest;
  for (const StoredFile& r : m.replicas) {
    files_.push_back(std::make_unique<SafetensorsFile>(good_.path + "/" + r.name));
  }
  tables_.resize(m.tables.size());
  for (size_t t = 0; t < tables_.size(); ++t) {
    tables_[t].row_length = tables_[t].restored_length = spec(t).row_length();
    if (m.averages) {
      open_replicas(t);
    } else {
      tables_[t].rows.emplace(good_.path, spec(t));
    }
  }
}

CheckpointReader::RowsIn CheckpointReader::rows_in(const SafetensorsFile& file,
                                                   const std::string& name, uint64_t rows,
                                                   uint64_t length) const {
  const TensorInfo& info = file.tensor(name, DType::f32, 2);
  if (info.shape != std::vector<uint64_t>{rows, length}) {
    throw Error(good_.path + " does not match its manifest: `" + name + "` has a different shape");
  }
  return {file.data(info), length};
}

void CheckpointReader::open_replicas(size_t table) {
  Table& t = tables_[table];
  const StoredTable& s = spec(table);
  const Manifest& m = good_.manifest;
  for (uint32_t w = 0; w < m.nodes * m.workers; ++w) {
    const SafetensorsFile& file = *files_[w / m.workers];
    const std::string name = fmt::format("{}.{}", w, s.name);
    if (w > 0 && file.find("state." + name)) {
      t.replicas.push_back(rows_in(file, "state." + name, s.rows, s.state_columns));
      continue;
    }
    if (w == 1 && !file.find("worker." + name)) break;  // all workers share one replica
    t.replicas.push_back(rows_in(file, "worker." + name, s.rows, s.row_length()));
  }
  const std::string mean = "mean." + s.name;
  t.mean = files_[0]->find(mean) ? rows_in(*files_[0], mean, s.rows, s.columns) : t.replicas[0];
}

void CheckpointReader::row(TableId table, Key key, std::span<float> row) const {
  const Table& t = tables_[table.value];
  const StoredTable& s = spec(table.value);
  if (t.restored_length < t.row_length) initialise_row(now_.tables[table.value].spec, key, row);
  if (!find(table, key, row)) return;
  row = row.first(t.restored_length);
  if (t.rows) return t.rows->copy(static_cast<uint32_t>(key.value), row);
  t.mean.copy(key.value, row.first(s.columns));
  const std::span<float> state = row.subspan(s.columns);
  if (state.empty()) return;
  std::vector<float> replica_floats(row.size());
  std::vector<double> sum(state.size());
  for (const RowsIn& replica : t.replicas) {
    replica.copy(key.value, std::span(replica_floats).last(replica.length));
    for (size_t i = 0; i < sum.size(); ++i) sum[i] += replica_floats[s.columns + i];
  }
  for (size_t i = 0; i < sum.size(); ++i) {
    state[i] = static_cast<float>(sum[i] / static_cast<double>(t.replicas.size()));
  }
}

void CheckpointReader::each_in_partition(TableId table, uint32_t partition,
                                         const RowSource::Visit& visit) const {
  const Table& t = tables_[table.value];
  std::vector<float> row(t.row_length);
  if (t.restored_length < t.row_length) {
    std::ranges::fill(row, now_.tables[table.value].spec.init.state);
  }
  t.rows->each_in_partition(partition, std::span(row).first(t.restored_length),
                            [&](Key key) { visit(key, row); });
}

void CheckpointReader::replica_row(WorkerId worker, TableId table, Key key,
                                   std::span<float> row) const {
  if (!find(table, key, row)) return;
  const auto& replicas = tables_[table.value].replicas;
  const RowsIn& own = replicas.at(replicas.size() == 1 ? 0 : worker.value);
  if (own.length < row.size()) replicas[0].copy(key.value, row);
  own.copy(key.value, row.last(own.length));
}

std::unique_ptr<StateFields> CheckpointReader::scheme_state(uint32_t node) const {
  HEMIOLA_CHECK(same_rows());
  return std::make_unique<SavedStrategyState>(*files_[node],
                                              good_.path + "/" + replicas_name(node));
}

std::vector<float> CheckpointReader::momentum() const {
  const TensorInfo* info = files_.empty() ? nullptr : files_[0]->find("average.momentum");
  if (!info) return {};
  const auto bytes = files_[0]->data(*info);
  std::vector<float> all;
  size_t begin = 0;  // the offset of the current table, in floats
  for (size_t t = 0; t < tables_.size(); ++t) {
    const size_t columns = spec(t).columns, end = begin + columns * spec(t).rows;
    if (end * sizeof(float) > bytes.size()) return {};
    const RowsIn rows{bytes.subspan(begin * sizeof(float)), columns};
    const uint32_t count = now_.tables.empty() ? spec(t).rows : now_.tables[t].spec.rows;
    for (uint32_t k = 0; k < count; ++k) {
      all.resize(all.size() + columns);
      const uint32_t saved = tables_[t].match.saved(k);
      if (saved != RowMatch::kNew) rows.copy(saved, std::span(all).last(columns));
    }
    begin = end;
  }
  return all;
}

Snapshot CheckpointReader::program_state() const {
  const Manifest& m = good_.manifest;
  Snapshot state{.note = m.program_note};
  for (const StoredFile& file : {m.program_file, m.grid_file}) {
    if (!file.name.empty())
      state.parts.push_back(Part::in_memory(file.name, {map_part(good_.path, file)}));
  }
  return state;
}

Bytes CheckpointReader::position() const {
  const Manifest& m = good_.manifest;
  return m.position_file.name.empty() ? Bytes() : map_part(good_.path, m.position_file);
}

// Uses memcpy because the tensor may be unaligned.
void CheckpointReader::RowsIn::copy(size_t row, std::span<float> out) const {
  HEMIOLA_CHECK(out.size() <= length && (row + 1) * length * sizeof(float) <= bytes.size());
  std::memcpy(out.data(), bytes.data() + row * length * sizeof(float), out.size_bytes());
}

}  // namespace hemiola
