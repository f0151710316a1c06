#include "hemiola/storage/checkpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {
namespace {

// The first and the longest interval between checks for another node's part.
constexpr std::chrono::milliseconds kFirstPoll(1), kLongestPoll(32);
constexpr std::chrono::duration<double> kWarnAfter(10);

// Node 0 may complete the checkpoint as soon as this file has its name. Nothing may fail after
// that, or this node would report a complete checkpoint as failed.
void write_partial_manifest(const std::string& path, const Manifest& manifest,
                            const FileStore& store) {
  const std::string text = to_json(manifest);
  Publisher file(path, store);
  file.write(text.data(), text.size());
  file.commit_without_folder_sync();
}

std::string name_of(const Manifest& m) {
  return fmt::format("the checkpoint of epoch {}", m.epoch());
}

bool replicas_are_equal(const ReplicaSet& replicas, WorkerId worker, const Checkpoints::Sum& sum) {
  if (replicas.shared()) return true;
  const double own = hash_of_values(replicas.of(worker).rows(), replicas.layout());
  const double first = sum({worker.value == 0 ? own : 0})[0];
  return sum({own == first ? 0.0 : 1.0})[0] == 0;
}

}  // namespace

Checkpoints::Checkpoints(CheckpointOptions options, Manifest base_manifest, JobData data,
                         double elapsed, Log log, const FileStore& store, OnSaved on_saved)
    : options_(std::move(options)),
      base_manifest_(std::move(base_manifest)),
      data_(std::move(data)),
      log_(std::move(log)),
      store_(store),
      on_saved_(std::move(on_saved)),
      last_elapsed_(elapsed),
      background_(options_.buffers, options_.buffer_bytes) {}

Checkpoints::~Checkpoints() { short_timeout_ = true; }

void Checkpoints::take_if_due(const Point& point, WorkerPort& port, const Sum& sum) {
  if (!due(point, port, sum)) return;
  const Instant start = port.now();
  const bool acts_for_node = port.worker() == point.tables.place().first_worker();
  if (point.last) wait_until_written(point.tables.place(), port, sum);
  if (acts_for_node) has_last_ = false;
  const Next next = agree(point, acts_for_node, sum);
  const Visibility folder = next.sequence == 0 ? Visibility::not_by_all
                            : !next.has_folder
                                ? Visibility::by_all
                                : check_visibility(point, next.sequence, acts_for_node, sum);
  const bool copied = folder != Visibility::not_by_all && copy(point, next.sequence, port, sum);
  // Uploads must finish before the job ends.
  if (point.last && copied && folder == Visibility::by_transfer) {
    wait_until_written(point.tables.place(), port, sum);
  }
  if (!acts_for_node) return;
  last_elapsed_ = point.elapsed;
  if (!copied) ++totals_.skipped;
  if (point.last) return;  // training is over, so this does not count as blocked time
  const double blocked = (port.now() - start).seconds();
  totals_.blocked += blocked;
  totals_.longest_blocked = std::max(totals_.longest_blocked, blocked);
}

std::optional<Checkpoints::Contents> Checkpoints::make_snapshot(const Point& point,
                                                                WorkerPort& port, const Sum& sum) {
  if (point.prepare_model) point.prepare_model();
  auto contents = content(point, port, sum);
  if (!contents) return contents;
  for (ShardContent& shard : *contents) shard.detach();
  sum({});
  return contents;
}

// Node 0 waits for its background thread after the other nodes have waited for theirs, because
// during that wait it would not notice that another node has failed.
bool Checkpoints::wait_until_written(const Place& place, WorkerPort& port, const Sum& sum) {
  const bool acts_for_node = port.worker() == place.first_worker();
  const bool is_leader = port.worker().value == 0;
  if (acts_for_node && !is_leader) background_.wait();
  const bool failed = sum({acts_for_node && part_failed_ ? 1.0 : 0.0})[0] > 0;
  others_may_write_ = false;
  if (is_leader && (failed || short_timeout_)) short_timeout_ = parts_lost_ = true;
  if (is_leader) background_.wait();
  return sum({acts_for_node && was_full_ ? 1.0 : 0.0})[0] > 0;
}

// Worker 0's clock decides, and a sum broadcasts the decision.
bool Checkpoints::due(const Point& point, WorkerPort& port, const Sum& sum) const {
  if (options_.every.never()) return false;
  if (point.last || point.forced) return true;
  if (options_.every.epochs > 0) return point.epoch % options_.every.epochs == 0;
  const bool is_due = point.elapsed - last_elapsed_ >= options_.every.seconds;
  return sum({port.worker().value == 0 && is_due ? 1.0 : 0.0})[0] > 0;
}

Checkpoints::Next Checkpoints::agree(const Point& point, bool acts_for_node, const Sum& sum) {
  // The values are the checkpoint's number, how many nodes are still writing, whether a node's
  // last part has failed, and whether the folder was created.
  std::vector<double> own(4);
  const bool is_leader = acts_for_node && point.tables.place().self.value == 0;
  if (is_leader) {
    // An abandoned checkpoint's number is never reused, because a paused node may still write to
    // it.
    const uint32_t sequence = std::max(next_sequence(options_.folder),
                                       begun_.empty() ? options_.first_number : begun_.back() + 1);
    own[0] = sequence;
    own[3] = make_folder(path_of(sequence)) ? 1 : 0;
  }
  if (acts_for_node) own[1] = background_.idle() ? 0 : 1;
  if (acts_for_node) own[2] = part_failed_.exchange(false) ? 1 : 0;
  const auto sums = sum(own);
  if (is_leader && sums[1] == own[1]) others_may_write_ = false;
  if (is_leader && sums[2] > 0) short_timeout_ = parts_lost_ = true;
  const Next next{static_cast<uint32_t>(sums[0]), sums[3] > 0};
  if (sums[1] == 0) return next;
  if (is_leader) {
    if (next.has_folder) remove_checkpoint(path_of(next.sequence), store_);
    log_(totals_.skipped == 0 ? Level::warning : Level::info,
         fmt::format("skipping the checkpoint of epoch {}: the previous one is still being written",
                     point.epoch));
  }
  return {};
}

std::string Checkpoints::path_of(uint32_t sequence) const {
  return options_.folder + "/" + checkpoint_name(sequence);
}

// Returns false on a disk error. The nodes report the error later, when they try to write.
bool Checkpoints::make_folder(const std::string& path) const {
  try {
    make_folders(options_.folder, store_);
    return store_.make_folder(path) == 0;
  } catch (const std::exception&) {
    return false;
  }
}

// Without this check, node 0 would wait in vain for parts that were written elsewhere.
Checkpoints::Visibility Checkpoints::check_visibility(const Point& point, uint32_t sequence,
                                                      bool acts_for_node, const Sum& sum) {
  const Place& place = point.tables.place();
  // The first half says for each node whether it cannot see the folder, and the second half whether
  // it uploads its files.
  std::vector<double> cannot_see(2 * place.nodes);
  if (acts_for_node) cannot_see[place.self.value] = is_there(path_of(sequence)) ? 0 : 1;
  if (acts_for_node) cannot_see[place.nodes + place.self.value] = store_.is_remote() ? 1 : 0;
  cannot_see = sum(std::move(cannot_see));
  bool uploads = false;
  for (uint32_t n = 1; n < place.nodes; ++n) {
    if (cannot_see[place.nodes + n] > 0) cannot_see[n] = 0, uploads = true;
  }
  cannot_see.resize(place.nodes);
  const auto first =
      std::find_if(cannot_see.begin(), cannot_see.end(), [](double b) { return b > 0; });
  if (first == cannot_see.end()) return uploads ? Visibility::by_transfer : Visibility::by_all;
  if (!acts_for_node || place.self.value != 0) return Visibility::not_by_all;
  remove_checkpoint(path_of(sequence), store_);
  if (!std::exchange(warned_of_unshared_folder_, true)) {
    log_(Level::warning, fmt::format("no checkpoints are written: the node of rank {} does not see "
                                     "{}, which the first node created; set `checkpoint.dir` to a "
                                     "folder that all nodes see, or `checkpoint.every` to none",
                                     first - cannot_see.begin(), options_.folder));
  }
  return Visibility::not_by_all;
}

// Returns when all nodes have copied their parts: until then no worker may change a row.
bool Checkpoints::copy(const Point& point, uint32_t sequence, WorkerPort& port, const Sum& sum) {
  const bool acts_for_node = port.worker() == point.tables.place().first_worker();
  if (point.prepare_model) point.prepare_model();
  const auto own = point.snapshot ? *point.snapshot : content(point, port, sum);
  if (!own) return false;
  const std::shared_ptr<Writing> writing =
      acts_for_node ? begin_writing(point, sequence, *own) : nullptr;
  if (options_.simulated) {
    write_in_no_virtual_time(writing.get(), sum);
  } else {
    if (writing) background_.post([this, writing](const auto&) { end_of_writing(*writing); });
    sum({});
    others_may_write_ = point.shards != nullptr;
  }
  return true;
}

// Virtual time stands still while a worker waits for the real disk, so the disk's speed cannot
// influence the simulation. But no other node runs in that time either. Node 0 therefore completes
// the checkpoint only after sum({}), a barrier that the other nodes reach when they have written
// their parts. If a node fails before that, the barrier throws and the checkpoint stays incomplete.
void Checkpoints::write_in_no_virtual_time(Writing* writing, const Sum& sum) {
  if (writing) background_.wait();
  if (writing && writing->node != 0) end_of_writing(*writing);
  sum({});
  if (!writing || writing->node != 0) return;
  parts_lost_ = true;  // a part that is missing now could not be written
  end_of_writing(*writing);
}

std::optional<Checkpoints::Contents> Checkpoints::content(const Point& point, WorkerPort& port,
                                                          const Sum& sum) {
  if (point.shards) return point.shards();
  if (!point.replicas) {
    auto contents = tables_at_rest(point.tables, port, sum);
    if (!contents && port.worker().value == 0) {
      log_(Level::warning,
           fmt::format("skipping the checkpoint of epoch {}: rows keep moving between nodes",
                       point.epoch));
    }
    return contents;
  }
  const bool all_equal = replicas_are_equal(*point.replicas, port.worker(), sum);
  if (port.worker() != point.tables.place().first_worker()) return Contents();
  const auto collect_fields = [&](StateFields& fields) {
    CheckpointCall call;
    call.fields = &fields;
    port.call(call);
  };
  return Contents{ShardContent(*point.replicas, collect_fields, all_equal)};
}

std::shared_ptr<Checkpoints::Writing> Checkpoints::begin_writing(const Point& point,
                                                                 uint32_t sequence,
                                                                 const Contents& contents) {
  const Place& place = point.tables.place();
  // This runs the program's code, which may throw, so it comes before anything is changed.
  std::optional<ProgramState> program_state;
  if (point.program_state && place.self.value == 0) program_state = point.program_state();
  if (program_state) require_valid_state_file(program_state->file);
  short_timeout_ = parts_lost_ = was_full_ = false;
  others_may_write_ = false;
  begun_.push_back(sequence);
  auto writing = std::make_shared<Writing>();
  Manifest& manifest = writing->manifest;
  manifest = base_manifest_;
  manifest.sequence = sequence;
  manifest.clock = static_cast<uint32_t>(point.tables.slowest.load(std::memory_order_relaxed));
  manifest.nodes = point.is_of_leader_alone ? 1 : place.nodes;
  manifest.workers = place.workers_per_node;
  manifest.examples = point.examples;
  manifest.progress_log = point.log();
  manifest.progress_log->history().resumed_at = seconds(point.elapsed);
  manifest.progress_log->history().resume_with(point.recovered);
  manifest.epochs = point.epochs();
  writing->path = path_of(sequence);
  writing->last = point.last;
  writing->node = place.self.value;
  // This may wait for the background thread, so it must not queue behind frozen shards.
  if (program_state)
    writing->program_files.emplace(writing->path, *program_state, store_, background_);
  for (size_t i = 0; i < contents.size(); ++i) {
    const std::string name = manifest.averages ? replicas_name(writing->node)
                                               : shard_name(manifest.tables[i].name, writing->node);
    if (!manifest.averages) manifest.tables[i].shards = {{{name}, contents[i].rows()}};
    writing->files.push_back(std::make_shared<ShardFile>(writing->path + "/" + name, store_));
    ShardFile::send(writing->files[i], contents[i], background_);
  }
  return writing;
}

void Checkpoints::end_of_writing(Writing& writing) {
  try {
    Manifest& manifest = writing.manifest;
    for (size_t i = 0; i < writing.files.size(); ++i) {
      const StoredFile file = writing.files[i]->finish();
      if (manifest.averages) {
        manifest.replicas = {file};
      } else {
        manifest.tables[i].shards[0].file = file;
      }
    }
    if (writing.program_files) writing.program_files->finish(manifest);
    if (writing.node == 0) {
      publish(writing);
    } else {
      write_partial_manifest(writing.path + "/" + part_file(writing.node), manifest, store_);
    }
  } catch (const std::exception& error) {
    ++failed_;
    part_failed_ = true;
    was_full_ = code_of(error) == ErrorCode::disk_full;
    log_(Level::warning, name_of(writing.manifest) + " was not written" +
                             (writing.last ? ": " : ", but training continues: ") + error.what());
    if (writing.node == 0) remove_checkpoint(writing.path, store_);
  }
}

void Checkpoints::publish(Writing& writing) {
  Manifest& manifest = writing.manifest;
  for (size_t t = 0; t < data_.tables.size(); ++t) {
    manifest.tables[t].names = write_names(writing.path, data_.tables[t], store_);
  }
  for (uint32_t n = 1; n < manifest.nodes; ++n) {
    const Manifest part = wait_for_part(writing, n);
    // A node that cannot upload a file keeps it, and its smaller manifest may still arrive.
    for (const StoredFile& file : part.files()) {
      if (is_there(writing.path + "/" + file.name)) continue;
      throw Error(fmt::format("the file {} of node {} did not arrive in {}; check the free space",
                              file.name, n, writing.path));
    }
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
  publish_file(writing.path + "/" + std::string(kManifestFile), to_json(manifest), store_);
  for (uint32_t n = 1; n < manifest.nodes; ++n) {
    [[maybe_unused]] const int ignored = store_.remove(writing.path + "/" + part_file(n));
  }
  ++written_;
  has_last_ = writing.last;
  bytes_ += manifest.bytes();
  const NumberRange useless{options_.resumed + 1, options_.newest_at_resume + 1};
  remove_old(options_.folder, manifest.sequence, options_.keep, store_, useless);
  if (on_saved_) on_saved_(writing.path);
}

Manifest Checkpoints::wait_for_part(const Writing& writing, uint32_t node) const {
  const std::string path = writing.path + "/" + part_file(node);
  std::chrono::duration<double> waited(0), waited_with_short_timeout(0);
  for (std::chrono::milliseconds poll = kFirstPoll; !is_there(path);
       poll = std::min(2 * poll, kLongestPoll)) {
    if ((parts_lost_ && !is_there(path)) || waited.count() >= options_.part_timeout_seconds ||
        waited_with_short_timeout.count() >= options_.short_part_timeout_seconds) {
      throw Error(fmt::format("node {} has not written its part into {}{}", node, writing.path,
                              short_timeout_ ? "" : "; all nodes must see this folder"));
    }
    std::this_thread::sleep_for(poll);
    if (short_timeout_) waited_with_short_timeout += poll;
    if (others_may_write_) continue;
    if (waited < kWarnAfter && waited + poll >= kWarnAfter) {
      log_(Level::warning, fmt::format("waiting 10 s for node {} to write its part of {}", node,
                                       name_of(writing.manifest)));
    }
    waited += poll;
  }
  return parse_manifest(text_in(path), path, true);
}

void Checkpoints::finish(bool ok) {
  if (!ok) short_timeout_ = true;
  others_may_write_ = false;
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

}  // namespace hemiola
