#include "hemiola/storage/checkpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/error_of.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

// What each node holds when it has done its share: its files, with a Report as their note.
constexpr const char* kShare = "checkpoint";

transfer::Wanted share_of(const Checkpoints::Plan& plan, uint32_t rank) {
  // A change of the membership may keep a node from beginning.
  return {.name = kShare,
          .id = mix(plan.generation.value, plan.number),
          .holders = {plan.members[rank].node},
          .waits_before = plan.generation.value + 1};
}

void publish_manifest(const std::string& path, const Manifest& manifest, const FileStore& store) {
  for (const std::string& folder : {folder_of(path), folder_of(folder_of(path))}) {
    if (const int error = store.sync_folder(folder); error != 0)
      throw DiskError("cannot sync " + folder + ": " + error_text(error), error);
  }
  publish_file(path + "/" + std::string(kManifestFile), checked_text_of(manifest), store);
}

}  // namespace

struct Checkpoints::Report {
  std::string error = {};  // empty on success
  ErrorCode code = ErrorCode::invalid_input;
  std::optional<ProgressLog> log = {};  // only the leader's has all finished blocks
  // From the collector.
  bool needs_other_collector = false;
  uint64_t bytes = 0;
  std::vector<uint32_t> copied = {};  // the ranks whose files were on another disk

  static Report from(const Snapshot& listing) {
    return try_decode<Report>(listing.note).value_or(Report{"its report is unreadable"});
  }
  void fail(const Plan& plan, uint32_t culprit, const Error& why) {
    const bool is_alone = plan.members.size() == 1 && !plan.has_untried_collector;
    error = (is_alone ? "" : plan.members[culprit].description() + ": ") + why.what();
    code = why.code();
  }
  auto fields() { return std::tie(error, code, log, needs_other_collector, bytes, copied); }
};

struct Checkpoints::Writing {
  const Plan plan;
  const std::string path;
  Manifest manifest;
  Snapshot parts;  // until they are written, and then their files
  Report report = {};
  std::atomic<Stage> stage = Stage::writing_parts;
  // The collector will make no more calls before its report, so another checkpoint may overlap.
  std::atomic<bool> needs_only_disk = false;
  std::atomic<bool> is_reported = false;
};

Checkpoints::Checkpoints(CheckpointOptions options, Manifest base_manifest, JobData data,
                         double elapsed, Log log, const FileStore& store, OnSaved on_saved)
    : options_(std::move(options)),
      base_manifest_(std::move(base_manifest)),
      data_(std::move(data)),
      log_(std::move(log)),
      store_(store),
      on_saved_(std::move(on_saved)),
      state_{.elapsed = elapsed} {}

void Checkpoints::begin(Plan plan, Manifest manifest, Snapshot parts, WorkerPort& port) {
  HEMIOLA_CHECK(!is_busy() && (begun_.empty() || plan.number > begun_.back()));
  begun_.push_back(plan.number);
  manifest.sequence = plan.number;
  manifest.nodes = static_cast<uint32_t>(plan.members.size());
  const bool is_collector = plan.rank == plan.collector;
  if (is_collector) std::ranges::move(parts_with_names(data_), std::back_inserter(parts.parts));
  parts.id = share_of(plan, 0).id;
  const std::string path = options_.folder + "/" + checkpoint_name(plan.number);
  auto writing =
      std::make_shared<Writing>(std::move(plan), path, std::move(manifest), std::move(parts));
  writing_ = writing;
  {
    const std::lock_guard lock(mutex_);
    state_.totals.has_last = state_.has_found_disk_full = state_.needs_other_collector = false;
  }
  if (writing->parts.borrowed_bytes() > 0) write_own_parts(*writing, port);
  const auto work = [this, is_collector, writing](WorkerPort& own_port) {
    // Without tables, the others have nothing but the leader's log.
    if (is_collector && writing->manifest.tables.empty()) {
      if (writing->plan.rank != 0) collect(*writing, 0, own_port);
      writing->needs_only_disk = true;
    }
    if (writing->stage == Stage::writing_parts) write_own_parts(*writing, own_port);
    is_collector ? complete(*writing, own_port) : await_collector(*writing, own_port);
  };
  transfer::StartInBackground start(work, writing->plan.members.size() > 1 ? kShare : "");
  port.call(start);
}

// The report is held first, because the end of the generation may abort that call.
void Checkpoints::give_up_collecting(WorkerPort& port) {
  const auto writing = writing_.lock();
  if (!writing || !writing->needs_only_disk) return;
  const Plan& plan = writing->plan;
  const Report report{.error = "its disk hangs", .needs_other_collector = true};
  if (plan.members.size() > 1)
    transfer::hold(port, kShare, {share_of(plan, 0).id, encode_as_text(report)});
  if (writing->is_reported.exchange(true)) return;
  record(plan, report);
  writing_.reset();
}

Checkpoints::Stage Checkpoints::stage() const {
  const auto writing = writing_.lock();
  return writing ? writing->stage.load() : Stage::idle;
}

void Checkpoints::write_own_parts(Writing& writing, WorkerPort& port) {
  const Snapshot parts = std::exchange(writing.parts, {.id = writing.parts.id});
  if (const double time = static_cast<double>(parts.size()) / options_.simulated_bytes_per_second)
    port.spend(seconds(time));
  const auto error = error_of([&] {
    if (!parts.parts.empty()) make_folders(writing.path, store_);
    writing.parts = write_parts(parts, writing.path, store_);
  });
  if (error) writing.report.fail(writing.plan, writing.plan.rank, *error);
  writing.report.needs_other_collector |= error.has_value();
  writing.stage =
      writing.plan.rank == writing.plan.collector ? Stage::completing : Stage::awaiting_collector;
}

void Checkpoints::complete(Writing& writing, WorkerPort& port) {
  const Plan& plan = writing.plan;
  Manifest& manifest = writing.manifest;
  Report& report = writing.report;
  for (uint32_t rank = 0; rank < plan.members.size() && report.error.empty(); ++rank) {
    if (rank == plan.collector || !manifest.tables.empty()) collect(writing, rank, port);
  }
  if (report.error.empty()) {
    const auto error = error_of([&] { publish_manifest(writing.path, manifest, store_); });
    if (error) report.fail(plan, plan.collector, *error);
    report.needs_other_collector = error.has_value();
  }
  if (report.error.empty()) {
    report.bytes = manifest.bytes();
    const NumberRange useless{options_.resumed + 1, options_.newest_at_resume + 1};
    remove_old(options_.folder, plan.number, options_.keep, store_, useless);
  } else {
    remove_checkpoint(writing.path, store_);
  }
  if (writing.is_reported.exchange(true)) return;  // a listener may know a newer checkpoint
  if (report.error.empty()) {
    if (on_saved_) on_saved_(writing.path);
  } else {
    const bool moves = report.needs_other_collector && plan.has_untried_collector;
    log_(Level::warning,
         fmt::format("the checkpoint of epoch {} was not written{}: {}", manifest.epoch(),
                     moves          ? ", so another machine will write it"
                     : plan.is_last ? ""
                                    : ", but training continues",
                     report.error));
  }
  record(plan, report);
  // When the leader writes alone, another node may still want the previous report.
  if (plan.members.size() > 1)
    transfer::hold(port, kShare, {writing.parts.id, encode_as_text(report)});
}

void Checkpoints::collect(Writing& writing, uint32_t rank, WorkerPort& port) {
  const Plan& plan = writing.plan;
  Report& report = writing.report;
  try {
    if (rank == plan.collector) return list_parts(writing.parts, writing.manifest);
    const transfer::Wanted wanted = share_of(plan, rank);
    Snapshot files = transfer::fetch(port, wanted, transfer::Fetch::Into::listing);
    const Report of_holder = Report::from(files);
    if (!of_holder.error.empty()) {
      report = {of_holder.error, of_holder.code};
      return;
    }
    if (of_holder.log) writing.manifest.progress_log = *of_holder.log;
    if (fetch_shards(port, wanted, rank, files, writing.path, store_))
      report.copied.push_back(rank);
    list_parts(files, writing.manifest);
  } catch (const Error& error) {
    const bool is_own = dynamic_cast<const DiskError*>(&error) != nullptr;
    report.fail(plan, is_own ? plan.collector : rank, error);
    report.needs_other_collector = is_own;
  }
}

void Checkpoints::await_collector(Writing& writing, WorkerPort& port) {
  const Plan& plan = writing.plan;
  if (plan.rank == 0) writing.report.log = *writing.manifest.progress_log;
  writing.parts.note = encode_as_text(writing.report);
  transfer::hold(port, kShare, writing.parts);
  Snapshot listing;
  const auto is_lost = error_of([&] {
    listing = transfer::fetch(port, share_of(plan, plan.collector), transfer::Fetch::Into::listing);
  });
  if (is_lost) {  // the files stay, because it may still publish them if it shares this disk
    if (plan.rank == (plan.collector == 0 ? 1 : 0)) {
      log_(Level::warning, fmt::format("the checkpoint of epoch {} will be written again: {}",
                                       writing.manifest.epoch(), is_lost->what()));
    }
    const std::lock_guard lock(mutex_);
    state_.needs_other_collector = state_.has_untried_collector = true;
    return;
  }
  const Report report = Report::from(listing);
  if (!report.error.empty() && !writing.manifest.tables.empty())
    remove_checkpoint(writing.path, store_);
  if (std::ranges::count(report.copied, plan.rank) > 0) {
    for (const CheckpointPlace& place : checkpoints_in(options_.folder)) {
      if (!has_manifest(place.path)) remove_checkpoint(place.path, store_);
    }
  }
  record(plan, report);
}

void Checkpoints::record(const Plan& plan, const Report& report) {
  const std::lock_guard lock(mutex_);
  ++(report.error.empty() ? state_.totals.written : state_.totals.failed);
  state_.totals.bytes += report.bytes;
  state_.totals.has_last = report.error.empty() && plan.is_last;
  state_.has_found_disk_full = report.code == ErrorCode::disk_full;
  state_.needs_other_collector = report.needs_other_collector;
  state_.has_untried_collector = plan.has_untried_collector;
  if (report.needs_other_collector && plan.rank == plan.collector)
    state_.last_failure = plan.number;
}

Checkpoints::State Checkpoints::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

void Checkpoints::count(double elapsed, double blocked, bool was_skipped) {
  const std::lock_guard lock(mutex_);
  state_.elapsed = elapsed;
  state_.totals.skipped += was_skipped;
  state_.totals.blocked += blocked;
  state_.totals.longest_blocked = std::max(state_.totals.longest_blocked, blocked);
}

bool Checkpoints::is_due(double elapsed) const {
  const State now = state();
  const double every = options_.every.seconds;
  return (every > 0 && elapsed - now.elapsed >= every) || (now.should_retry() && !is_busy());
}

uint32_t Checkpoints::next_number() const {
  return std::max(next_sequence(options_.folder), next_own_number());
}

uint32_t Checkpoints::next_own_number() const {
  return begun_.empty() ? options_.first_number : begun_.back() + 1;
}

std::string write_checkpoint_alone(const std::string& folder, Manifest manifest,
                                   const Snapshot& parts) {
  make_folders(folder, disk());
  manifest.sequence = next_sequence(folder);
  const std::string path = folder + "/" + checkpoint_name(manifest.sequence);
  if (const int error = disk().make_folder(path); error != 0)
    throw DiskError("cannot make the folder " + path + ": " + error_text(error), error);
  list_parts(write_parts(parts, path, disk()), manifest);
  publish_manifest(path, manifest, disk());
  return path;
}

}  // namespace hemiola
