#include "hemiola/unstable/storage/manifest.h"

#include <fmt/format.h>

#include <set>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/io/file_name.h"
#include "hemiola/storage/json_fields.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/safetensors.h"

namespace hemiola {

namespace {

// The names of files and tables become parts of paths, so they must not lead to another folder.
void check_file_name(const std::string& name, const JsonReader& f) {
  if (!is_stored_name(name))
    f.fail(shown(name) + " is not the name of a file in the manifest's folder");
}

}  // namespace

// These functions define the names of all fields in manifest.json. They are outside of the
// anonymous namespace so that JsonReader can find them.

template <class F>
void fields(F& f, StoredFile& v) {
  f("file", v.name), f("bytes", v.bytes), f("crc32", v.crc32);
  if constexpr (F::kReads) check_file_name(v.name, f);
}

template <class F>
void fields(F& f, Shard& v) {
  fields(f, v.file), f("rows", v.rows);
}

template <class F>
void fields(F& f, RowKind& v) {
  f("name", v.name), f("rows", v.rows);
}

template <class F>
void fields(F& f, StoredTable& v) {
  f("name", v.name), f("rows", v.rows);
  f("columns", v.columns), f("state_columns", v.state_columns);
  bool sparse = !F::kReads && v.sparse();
  f.maybe("sparse", sparse, sparse);
  if constexpr (F::kReads) {
    if (sparse != v.sparse()) {
      f.fail("table `" + v.name + "` has " +
             (sparse ? "`rows`, but is sparse" : "no rows or no columns"));
    }
  }
  f.maybe("optimizer", v.optimizer, !v.optimizer.empty());
  f.maybe("exact", v.exactly_once, v.exactly_once);  // as stored files have always called it
  f.maybe("stamp_columns", v.stamp_columns, v.stamp_columns > 0);
  f.maybe("replica_values", v.replica_values, v.replica_values > 0);
  f.maybe("kinds", v.kinds, !v.kinds.empty());
  f.maybe("names", v.names, !v.names.name.empty());
  f("shards", v.shards);
}

template <class F>
void fields(F& f, Metric& v) {
  f("name", v.name), f("value", v.value);
}

template <class F>
void fields(F& f, EpochRecord& v) {
  f("epoch", v.epoch), f("seconds", v.seconds), f("elapsed", v.elapsed);
  f("loss", v.loss), f("samples", v.samples), f("metrics", v.metrics);
  double spread = v.spread.value_or(-1);
  f.maybe("spread", spread, v.spread.has_value());
  if (F::kReads && spread >= 0) v.spread = spread;
}

template <class F>
void fields(F& f, BlockDone& v) {
  f("block", v.block), f("values", v.values);
}

template <class F>
void fields(F& f, RowsRecovered& v) {
  f("from_checkpoint", v.from_checkpoint), f("initial", v.initial), f("maybe_stale", v.maybe_stale);
}

// Opaque bytes, which JSON cannot hold, are stored as hexadecimal digits.
template <class F>
void hex_field(F& f, const char* key, std::string& bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string digits;
  for (const char c : bytes) {
    digits += kDigits[static_cast<unsigned char>(c) / 16];
    digits += kDigits[static_cast<unsigned char>(c) % 16];
  }
  f.maybe(key, digits, !digits.empty());
  if constexpr (F::kReads) {
    if (digits.size() % 2 != 0 || digits.find_first_not_of(kDigits) != digits.npos) {
      f.fail("`" + std::string(key) + "` is not hexadecimal");
    }
    bytes.clear();
    for (size_t i = 0; i < digits.size(); i += 2) {
      bytes += static_cast<char>(16 * kDigits.find(digits[i]) + kDigits.find(digits[i + 1]));
    }
  }
}

template <class F>
void current_pass_fields(F& f, ProgressLog& v) {
  std::vector<BlockDone> done;
  for (const auto& [block, values] : v.done()) done.push_back({block, values});
  f("done", done);
  double elapsed = v.history().resumed_at.seconds();
  f.maybe("elapsed", elapsed, !done.empty());
  RowsRecovered lost_rows = v.history().counts().rows;
  f.maybe("lost_rows", lost_rows, lost_rows.lost() > 0);
  if constexpr (F::kReads) {
    v.history().resume_with(lost_rows);
    if (!(elapsed >= 0 && elapsed < 1e9)) f.fail("`elapsed` is not a valid time");
    v.history().resumed_at = seconds(elapsed);
    for (const BlockDone& block : done) v.add(v.pass(), block);
  }
}

struct LogOf {
  Manifest& m;
};

template <class F>
void fields(F& f, LogOf& progress) {
  ProgressLog& log = *progress.m.progress_log;
  uint32_t pass = log.pass();
  double ended = log.last_pass_ended();
  f("pass", pass), f("last_pass_ended", ended);
  if constexpr (F::kReads) {
    if (!(ended >= 0 && ended < 1e9)) f.fail("`last_pass_ended` is not a valid time");
    log = ProgressLog(pass, ended);
  }
  current_pass_fields(f, log);
}

struct ProgramStateOf {
  Manifest& m;
};

template <class F>
void fields(F& f, ProgramStateOf& state) {
  fields(f, state.m.program_file);
  hex_field(f, "note", state.m.program_note);
  f.maybe("grid", state.m.grid_file, !state.m.grid_file.name.empty());
}

struct RunOf {
  Manifest& m;
};

template <class F>
void fields(F& f, RunOf& run) {
  Manifest& m = run.m;
  f("sequence", m.sequence), f("scheme", m.scheme), f("seed", m.seed), f("clock", m.clock);
  f("nodes", m.nodes), f("workers", m.workers), f("planned_workers", m.planned_workers);
  f("examples", m.examples), f("data", m.data);
  f("averages", m.averages), f("replicas", m.replicas);
  f("epochs", m.epochs);
  ProgramStateOf program_state{m};
  f.maybe("program_state", program_state, !m.program_file.name.empty());
  f.maybe("position", m.position_file, !m.position_file.name.empty());
  LogOf log{m};
  f("progress", log);
}

template <class F>
void fields(F& f, Manifest& v) {
  f("job", v.job), f("model", v.model), f("settings", v.settings), f("facts", v.facts);
  f("tables", v.tables);
  f.maybe("known", v.known, !v.known.name.empty());
  RunOf run{v};
  f.maybe("run", run, v.sequence > 0);
}

namespace {

constexpr std::string_view kFormat = "hemiola model";
constexpr uint32_t kVersionWithoutChecksum = 1;  // used only for models, not checkpoints
constexpr uint32_t kVersionOfRelease01 = 2;
constexpr std::string_view kChecksumPrefix = ",\n  \"checksum\": ";
constexpr std::string_view kManifestEnd = "\n}\n";
// The upper limits of cluster.nodes and cluster.workers.
constexpr uint32_t kMaxNodes = 4096, kMaxWorkers = 1024;

struct Head {
  std::string format;
  uint32_t version = Manifest::kVersion;
};

template <class F>
void fields(F& f, Head& v) {
  f("format", v.format), f("version", v.version);
}

const char* stored_name(RowOptimizer::Kind kind) {
  constexpr const char* kNames[] = {"", "sgd", "adagrad", "rowwise_adagrad", "adam"};
  return kNames[static_cast<size_t>(kind)];
}

[[noreturn]] void refuse_old_checkpoint(const std::string& path) {
  throw Error(path +
              " was written by an earlier version: finish the run with the version of Hemiola "
              "that started it, or start without --resume");
}

// Readers would miss these settings, and silently take the defaults instead.
void refuse_old_setting_names(const Manifest& manifest, const std::string& path) {
  for (const char* key : {"model.factors", "train.rate", "train.rate_end", "train.batch"}) {
    if (!manifest.settings.contains(key)) continue;
    throw Error(
        path +
        " was saved by Hemiola 0.1: use or export the model with version 0.2, or train it again");
  }
}

bool has_right_checksum(std::string_view text) {
  const size_t at = std::min(text.rfind(kChecksumPrefix), text.size());
  const uint32_t sum = crc32(std::as_bytes(std::span(text.substr(0, at))));
  return text.substr(at) ==
         std::string(kChecksumPrefix) + std::to_string(sum) + std::string(kManifestEnd);
}

void check(const Manifest& m, const JsonReader& f) {
  std::set<std::string> names;
  if (m.tables.empty() && m.sequence == 0) f.fail("it has no tables");
  if (m.nodes == 0 || m.workers == 0 || m.planned_workers == 0 || m.nodes > kMaxNodes ||
      m.workers > kMaxWorkers || m.planned_workers > kMaxNodes * kMaxWorkers) {
    f.fail("its number of nodes or workers is out of range");
  }
  if (m.averages && m.replicas.size() != m.nodes) {
    f.fail("`replicas` must have one entry per node");
  }
  for (const StoredTable& t : m.tables) {
    const std::string quoted = "table `" + t.name + "` ";
    check_file_name(t.name, f);
    if (!names.insert(t.name).second) f.fail("it has " + quoted + "twice");
    if (t.columns == 0) f.fail(quoted + "has no rows or no columns");
    if (t.sparse() && (m.averages || !t.names.name.empty() || !t.kinds.empty())) {
      f.fail(quoted + "is sparse, so it can have neither replicas nor named rows");
    }
    const uint64_t rows = t.rows_in_shards();
    uint64_t rows_in_kinds = 0;
    for (const RowKind& k : t.kinds) rows_in_kinds += k.rows;
    if (!t.kinds.empty() && rows_in_kinds != t.rows) {
      f.fail(quoted + "has a number of rows that differs from the sum over its `kinds`");
    }
    if (m.averages || t.sparse() || rows == t.rows) continue;
    f.fail(fmt::format("{}has {} rows, but its shards have {}", quoted, t.rows, rows));
  }
  // Otherwise one small file, listed many times, could stand for a table of any size.
  std::set<std::string> files;
  for (const StoredFile& file : m.files()) {
    if (!files.insert(file.name).second) f.fail("it lists " + shown(file.name) + " twice");
  }
}

}  // namespace

StoredProgress::StoredProgress() : StoredProgress(ProgressLog()) {}

StoredProgress::StoredProgress(ProgressLog log)
    : log_(std::make_unique<ProgressLog>(std::move(log))) {}

StoredProgress::StoredProgress(const StoredProgress& other) : StoredProgress(*other) {}

StoredProgress& StoredProgress::operator=(const StoredProgress& other) {
  *log_ = *other;
  return *this;
}

StoredProgress::~StoredProgress() = default;

uint64_t StoredTable::rows_in_shards() const {
  uint64_t sum = 0;
  for (const Shard& shard : shards) sum += shard.rows;
  return sum;
}

size_t Manifest::blocks_done_in_epoch() const { return progress_log->done().size(); }

std::vector<StoredFile> Manifest::files() const {
  std::vector<StoredFile> files = replicas;
  for (const StoredTable& t : tables) {
    if (!t.names.name.empty()) files.push_back(t.names);
    for (const Shard& s : t.shards) files.push_back(s.file);
  }
  if (!known.name.empty()) files.push_back(known);
  if (!position_file.name.empty()) files.push_back(position_file);
  if (!program_file.name.empty()) files.push_back(program_file);
  if (!grid_file.name.empty()) files.push_back(grid_file);
  return files;
}

uint64_t Manifest::bytes() const {
  uint64_t sum = 0;
  for (const StoredFile& file : files()) sum += file.bytes;
  return sum;
}

std::vector<StoredTable> stored_tables(const JobData& data) {
  std::vector<StoredTable> tables;
  for (const JobTable& t : data.tables) {
    const TableSpec& s = t.spec;
    tables.push_back({s.name,
                      s.rows,
                      s.values(),
                      s.row_length - s.values(),
                      t.kinds,
                      {},
                      {},
                      stored_name(s.optimizer.kind),
                      t.exactly_once,
                      t.stamp_columns,
                      t.replica_values});
  }
  return tables;
}

std::string to_json(const Manifest& manifest) {
  // Earlier releases can read a saved model.
  const uint32_t version = manifest.position_file.name.empty() ? 3 : Manifest::kVersion;
  const Json head = JsonWriter::json_of(Head{std::string(kFormat), version});
  const Json body = JsonWriter::json_of(manifest);
  Json::Object json = *head.object();
  json.insert(json.end(), body.object()->begin(), body.object()->end());
  std::string text = to_text(std::move(json), 4);
  text.resize(text.size() - 2);  // "\n}"
  const uint32_t sum = crc32(std::as_bytes(std::span(text)));
  return text + std::string(kChecksumPrefix) + std::to_string(sum) + std::string(kManifestEnd);
}

Manifest parse_manifest(std::string_view text, const std::string& path) {
  const std::string about = path + " is not a valid manifest";
  const bool checksum_matches = has_right_checksum(text);
  if (!checksum_matches && text.find(kChecksumPrefix) != text.npos)
    throw Error(about + ": its checksum is wrong");
  const Json json = parse_json(text, about);
  JsonReader f(about, json);
  Head head;
  f.maybe("format", head.format, true);
  if (head.format == "hemiola checkpoint") refuse_old_checkpoint(path);
  if (head.format != kFormat) f.fail("its `format` is wrong");
  fields(f, head);
  if (head.version < kVersionWithoutChecksum || head.version > Manifest::kVersion) {
    throw Error(fmt::format("{} has format version {}; this program reads versions up to {}", path,
                            head.version, Manifest::kVersion));
  }
  if (!checksum_matches && head.version != kVersionWithoutChecksum)
    f.fail("its checksum is missing");
  if (head.version <= kVersionOfRelease01 && json.find("run")) refuse_old_checkpoint(path);
  Manifest manifest;
  fields(f, manifest);
  check(manifest, f);
  if (head.version <= kVersionOfRelease01) refuse_old_setting_names(manifest, path);
  return manifest;
}

std::string shard_name(const std::string& table, uint32_t rank) {
  return fmt::format("{}.{}.safetensors", table, rank);
}

std::string replicas_name(uint32_t rank) { return shard_name("workers", rank); }

std::string names_file_name(const std::string& table) { return "names." + table + ".txt"; }

}  // namespace hemiola
