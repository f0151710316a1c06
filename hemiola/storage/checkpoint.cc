#include "hemiola/storage/checkpoint.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/core/check.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/names_file.h"

namespace hemiola {
namespace {

// How often to look for another node's part: at first, and later.
constexpr std::chrono::milliseconds kFirstLook(1), kLook(32);
constexpr std::chrono::duration<double> kSayWait(10);
constexpr int kTries = 1000;  // until moving rows have come to rest

void write_text(const std::string& path, const std::string& text, const FileStore& store) {
  Publisher file(path, store);
  file.write(text.data(), text.size());
  file.commit();
}

std::string name_of(const Manifest& m) {
  return "the checkpoint of epoch " + std::to_string(m.epoch());
}

bool are_alike(const ReplicaSet& replicas, WorkerId worker, const Checkpoints::Sum& sum) {
  if (replicas.shared()) return true;
  const double own = values_print(replicas.of(worker).rows(), replicas.layout());
  const double first = sum({worker.value == 0 ? own : 0})[0];
  return sum({own == first ? 0.0 : 1.0})[0] == 0;
}

}  // namespace

Checkpoints::Checkpoints(CheckpointOptions options, Manifest about, JobData data, double elapsed,
                         Log log, const FileStore& store)
    : options_(std::move(options)),
      about_(std::move(about)),
      data_(std::move(data)),
      log_(std::move(log)),
      store_(store),
      last_elapsed_(elapsed),
      background_(options_.buffers, options_.buffer_bytes) {}

Checkpoints::~Checkpoints() { hurry_ = true; }

void Checkpoints::at(const Point& point, WorkerPort& port, const Sum& sum) {
  if (!due(point, port, sum)) return;
  const Instant start = port.now();
  const bool speaks = port.worker() == point.tables.place().first_worker();
  if (point.last) settle(point.tables.place(), port, sum);
  if (speaks) has_last_ = false;
  const Next next = agree(point, speaks, sum);
  const Seen folder = next.sequence == 0 ? Seen::not_by_all
                      : !next.has_folder ? Seen::by_all
                                         : seen(point, next.sequence, speaks, sum);
  const bool copied = folder != Seen::not_by_all && copy(point, next.sequence, port, sum);
  if (point.last && copied && folder == Seen::by_transfer) {
    if (speaks) background_.wait();
    sum({});  // parts can be sent until the job ends
  }
  if (!speaks) return;
  last_elapsed_ = point.elapsed;
  if (!copied) ++totals_.left_out;
  if (point.last) return;  // no worker waits to train
  const double blocked = (port.now() - start).seconds();
  totals_.blocked += blocked;
  totals_.longest_blocked = std::max(totals_.longest_blocked, blocked);
}

std::optional<Checkpoints::Contents> Checkpoints::hold(const Point& point, WorkerPort& port,
                                                       const Sum& sum) {
  if (point.gather) point.gather();
  auto contents = content(point, port, sum);
  if (!contents) return contents;
  for (ShardContent& one : *contents) one.detach();
  sum({});
  return contents;
}

// Node 0 waits last. While it waits for the disk it would not notice that another node has died.
bool Checkpoints::settle(const Place& place, WorkerPort& port, const Sum& sum) {
  const bool speaks = port.worker() == place.first_worker();
  const bool leads = port.worker().value == 0;
  if (speaks && !leads) background_.wait();
  const bool failed = sum({speaks && part_failed_ ? 1.0 : 0.0})[0] > 0;
  if (leads && (failed || hurry_)) hurry_ = hopeless_ = true;
  if (leads) background_.wait();
  return sum({speaks && was_full_ ? 1.0 : 0.0})[0] > 0;
}

// Worker 0's clock decides, so the others must hear of it.
bool Checkpoints::due(const Point& point, WorkerPort& port, const Sum& sum) const {
  if (options_.every.never()) return false;
  if (point.last) return true;
  if (options_.every.epochs > 0) return point.epoch % options_.every.epochs == 0;
  const bool late = point.elapsed - last_elapsed_ >= options_.every.seconds;
  return sum({port.worker().value == 0 && late ? 1.0 : 0.0})[0] > 0;
}

// Agrees with all nodes on the checkpoint to write now.
Checkpoints::Next Checkpoints::agree(const Point& point, bool speaks, const Sum& sum) {
  std::vector<double> own(4);
  const bool leads = speaks && point.tables.place().self.value == 0;
  if (leads) {
    // Not the number of one that was given up: a frozen node may wake and write its part.
    const uint32_t sequence =
        std::max(next_sequence(options_.folder), begun_.empty() ? 0 : begun_.back() + 1);
    own[0] = sequence;
    own[3] = make_folder(path_of(sequence)) ? 1 : 0;
  }
  if (speaks) own[1] = background_.idle() ? 0 : 1;
  if (speaks) own[2] = part_failed_.exchange(false) ? 1 : 0;
  const auto sums = sum(std::move(own));
  if (leads && sums[2] > 0) hurry_ = hopeless_ = true;
  const Next next{static_cast<uint32_t>(sums[0]), sums[3] > 0};
  if (sums[1] == 0) return next;
  if (leads) {
    if (next.has_folder) remove_checkpoint(path_of(next.sequence), store_);
    log_(totals_.left_out == 0 ? Level::warning : Level::info,
         "no checkpoint of epoch " + std::to_string(point.epoch) +
             ": the last one is still being written");
  }
  return {};
}

std::string Checkpoints::path_of(uint32_t sequence) const {
  return options_.folder + "/" + checkpoint_name(sequence);
}

// False: the disk fails; the nodes that write will report it.
bool Checkpoints::make_folder(const std::string& path) const {
  try {
    make_folders(options_.folder, store_);
    return store_.make_folder(path) == 0;
  } catch (const std::exception&) {
    return false;
  }
}

// Checks that all nodes see node 0's new folder, or can send files to it. Nodes that write into
// folders of their own would wait for each other's parts in vain.
Checkpoints::Seen Checkpoints::seen(const Point& point, uint32_t sequence, bool speaks,
                                    const Sum& sum) {
  const Place& place = point.tables.place();
  std::vector<double> blind(2 * place.nodes);  // then, by node too: it sends its files
  if (speaks) blind[place.self.value] = is_there(path_of(sequence)) ? 0 : 1;
  if (speaks) blind[place.nodes + place.self.value] = store_.is_far() ? 1 : 0;
  blind = sum(std::move(blind));
  bool carried = false;
  for (uint32_t n = 1; n < place.nodes; ++n) {
    if (blind[place.nodes + n] > 0) blind[n] = 0, carried = true;
  }
  blind.resize(place.nodes);
  const auto first = std::find_if(blind.begin(), blind.end(), [](double b) { return b > 0; });
  if (first == blind.end()) return carried ? Seen::by_transfer : Seen::by_all;
  if (!speaks || place.self.value != 0) return Seen::not_by_all;
  remove_checkpoint(path_of(sequence), store_);
  if (!std::exchange(said_blind_, true)) {
    log_(Level::warning, "no checkpoints are written: the node of rank " +
                             std::to_string(first - blind.begin()) + " does not see " +
                             options_.folder +
                             ", which the first node has made; set `checkpoint.dir` to a folder "
                             "that all nodes see, or `checkpoint.every` to none");
  }
  return Seen::not_by_all;
}

// Returns when all nodes have copied their parts: until then no worker may change a row.
bool Checkpoints::copy(const Point& point, uint32_t sequence, WorkerPort& port, const Sum& sum) {
  const bool speaks = port.worker() == point.tables.place().first_worker();
  if (point.gather) point.gather();
  const auto own = point.held ? *point.held : content(point, port, sum);
  if (!own) return false;
  if (speaks) begin_writing(point, sequence, *own);
  sum({});
  return true;
}

// What this node has to write; empty for workers that do not speak for their node. None: rows are
// moving between nodes and do not come to rest.
std::optional<Checkpoints::Contents> Checkpoints::content(const Point& point, WorkerPort& port,
                                                          const Sum& sum) {
  const bool speaks = port.worker() == point.tables.place().first_worker();
  const bool alike = point.replicas && are_alike(*point.replicas, port.worker(), sum);
  for (int tries = 0; tries < kTries; ++tries) {
    Contents contents;
    if (speaks && point.replicas) {
      contents.emplace_back(
          *point.replicas,
          [&](StateFields& fields) {
            KeepCall keep;
            keep.fields = &fields;
            port.call(keep);
          },
          alike);
    }
    for (uint32_t t = 0; speaks && !point.replicas && t < point.tables.in_model(); ++t) {
      contents.emplace_back(point.tables, TableId{t});
    }
    if (!point.moves()) return contents;
    std::vector<double> found(2 * point.tables.in_model());
    for (size_t t = 0; t < contents.size(); ++t) {
      found[2 * t] = contents[t].rows();
      found[2 * t + 1] = contents[t].key_sum();
    }
    if (point.all_there(sum(std::move(found)))) return contents;
    port.sleep(milliseconds(1));
  }
  if (port.worker().value == 0) {
    log_(Level::warning, "no checkpoint of epoch " + std::to_string(point.epoch) +
                             ": rows keep moving between nodes");
  }
  return std::nullopt;
}

void Checkpoints::begin_writing(const Point& point, uint32_t sequence, const Contents& contents) {
  const Place& place = point.tables.place();
  hurry_ = hopeless_ = was_full_ = false;
  begun_.push_back(sequence);
  if (begun_.size() > options_.keep + 1) begun_.erase(begun_.begin());
  auto writing = std::make_shared<Writing>();
  Manifest& manifest = writing->manifest;
  manifest = about_;
  manifest.sequence = sequence;
  manifest.clock = static_cast<uint32_t>(point.tables.slowest.load(std::memory_order_relaxed));
  manifest.nodes = place.nodes;
  manifest.workers = place.workers_per_node;
  manifest.examples = point.examples;
  manifest.progress_log = point.log;
  manifest.progress_log->history().resumed_at = seconds(point.elapsed);
  manifest.progress_log->history().resume_with(point.recovered);
  manifest.cut = point.cut;
  manifest.epochs = point.epochs();
  writing->path = path_of(sequence);
  writing->last = point.last;
  writing->node = place.self.value;
  for (size_t i = 0; i < contents.size(); ++i) {
    const std::string name = manifest.averages ? replicas_name(writing->node)
                                               : shard_name(manifest.tables[i].name, writing->node);
    if (!manifest.averages) manifest.tables[i].shards = {{{name}, contents[i].rows()}};
    writing->files.push_back(std::make_shared<ShardFile>(writing->path + "/" + name, store_));
    ShardFile::send(writing->files[i], contents[i], background_);
  }
  background_.post([this, writing](const auto&) { end_of_writing(writing); });
}

void Checkpoints::end_of_writing(const std::shared_ptr<Writing>& writing) {
  try {
    Manifest& manifest = writing->manifest;
    for (size_t i = 0; i < writing->files.size(); ++i) {
      const StoredFile file = writing->files[i]->finish();
      if (manifest.averages) {
        manifest.replicas = {file};
      } else {
        manifest.tables[i].shards[0].file = file;
      }
    }
    if (writing->node == 0) {
      publish(*writing);
    } else {
      write_text(writing->path + "/" + part_file(writing->node), to_json(manifest), store_);
    }
  } catch (const std::exception& error) {
    ++failed_;
    part_failed_ = true;
    was_full_ = code_of(error) == ErrorCode::disk_full;
    log_(Level::warning, name_of(writing->manifest) + " was not written" +
                             (writing->last ? ": " : ", training goes on: ") + error.what());
    if (writing->node == 0) remove_checkpoint(writing->path, store_);
  }
}

void Checkpoints::publish(Writing& writing) {
  Manifest& manifest = writing.manifest;
  for (size_t t = 0; t < data_.tables.size(); ++t) {
    manifest.tables[t].names = write_names(writing.path, data_.tables[t], store_);
  }
  for (uint32_t n = 1; n < manifest.nodes; ++n) {
    const Manifest part = wait_for_part(writing, n);
    for (size_t t = 0; t < manifest.tables.size(); ++t) {
      auto& shards = manifest.tables[t].shards;
      for (const Shard& s : part.tables.at(t).shards) shards.push_back(s);
    }
    for (const StoredFile& r : part.replicas) manifest.replicas.push_back(r);
  }
  for (const std::string& folder : {options_.folder, folder_of(options_.folder)}) {
    if (const int error = store_.sync_folder(folder); error != 0) {
      throw DiskError("cannot sync " + folder + ": " + error_text(error), error);
    }
  }
  write_text(writing.path + "/" + std::string(kManifestFile), to_json(manifest), store_);
  for (uint32_t n = 1; n < manifest.nodes; ++n) {
    [[maybe_unused]] const int ignored = store_.remove(writing.path + "/" + part_file(n));
  }
  ++written_;
  has_last_ = writing.last;
  bytes_ += manifest.bytes();
  const NumberRange useless{options_.resumed + 1, options_.last_before + 1};
  remove_old(options_.folder, manifest.sequence, options_.keep, store_, useless);
}

Manifest Checkpoints::wait_for_part(const Writing& writing, uint32_t node) const {
  const std::string path = writing.path + "/" + part_file(node);
  std::chrono::duration<double> waited(0), hurried(0);
  for (std::chrono::milliseconds look = kFirstLook; !is_there(path);
       look = std::min(2 * look, kLook)) {
    if ((hopeless_ && !is_there(path)) || waited.count() >= options_.patience_seconds ||
        hurried.count() >= options_.short_patience_seconds) {
      throw Error("node " + std::to_string(node) + " has not written its part into " +
                  writing.path + (hurry_ ? "" : "; all nodes must see this folder"));
    }
    std::this_thread::sleep_for(look);
    if (waited < kSayWait && waited + look >= kSayWait) {
      log_(Level::warning, "waiting 10 s for node " + std::to_string(node) +
                               " to write its part of " + name_of(writing.manifest));
    }
    waited += look;
    if (hurry_) hurried += look;
  }
  return parse_manifest(text_in(path), path, true);
}

void Checkpoints::finish(bool ok) {
  if (!ok) hurry_ = true;
  background_.wait();
}

CheckpointTotals Checkpoints::totals() const {
  CheckpointTotals totals = totals_;
  totals.written = written_;
  totals.failed = failed_;
  totals.bytes = bytes_;
  totals.has_last = has_last_;
  return totals;
}

bool Checkpoints::Point::moves() const {
  for (uint32_t t = 0; !replicas && t < tables.size(); ++t) {
    if (tables.rows(TableId{t}).adapts()) return true;
  }
  return false;
}

// `found`, for each table: how many rows the nodes have, and the sum of their key_sums().
bool Checkpoints::Point::all_there(std::span<const double> found) const {
  for (uint32_t t = 0; t < tables.in_model(); ++t) {
    const uint32_t rows = tables.model_spec(TableId{t}).rows;
    if (found[2 * t] != rows) return false;
    if (found[2 * t + 1] != ShardContent::key_sum_of_all(rows)) return false;
  }
  return true;
}

}  // namespace hemiola
