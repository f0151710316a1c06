#include "hemiola/runtime/files/run_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "hemiola/cluster/log_text.h"
#include "hemiola/core/check.h"
#include "hemiola/record/state_machine.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/model_saver.h"

namespace hemiola::runtime {
namespace {

// A leader can rely on still being the leader for this long after the other nodes last followed it,
// because no node is removed for such a short silence.
constexpr Duration kLeadershipValidFor = seconds(1);
// A run that is asked to stop evaluates its model for at most this long.
constexpr Duration kFinalEvaluationLimit = seconds(3);
// Each attempt may write a whole model, but a request to stop is noticed only between pauses.
constexpr Duration kLongestDiskPause = seconds(5);
constexpr size_t kRecentBlockCosts = 1 << 16;

std::optional<Error> error_of(const std::function<void()>& attempt) {
  try {
    attempt();
  } catch (const Error& error) {
    return error;
  }
  return std::nullopt;
}

// Prepares the model for being saved. If a node's part of it is not finite, this throws on that
// node, before anything is written or reported.
void gather_finite_model(WorkerGeneration& generation) {
  generation.prepare_saving_replicas();
  generation.state->gather();
  if (generation.is_first_of_node()) generation.state->require_finite_model();
}

// Waits for the checkpoint that is being written. Returns true in all workers if a disk was full.
bool wait_for_checkpoint(WorkerGeneration& generation) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  Checkpoints* checkpoints = generation.node.checkpoints;
  return checkpoints && checkpoints->wait_until_written(generation.place(), generation.port,
                                                        generation.sum_function());
}

bool has_last_checkpoint(WorkerGeneration& generation) {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  return generation.any(generation.is_leader() && checkpoints && checkpoints->totals().has_last);
}

bool make_room_on_disk(WorkerGeneration& generation) {
  wait_for_checkpoint(generation);
  RunReport* report = generation.report();
  if (generation.any(report && report->release_reserved_space())) return true;
  const Checkpoints* checkpoints = generation.node.checkpoints;
  if (!checkpoints) return false;
  const std::string removed =
      generation.is_leader() ? remove_spare_checkpoint(checkpoints->folder()) : "";
  if (!removed.empty())
    generation.warn("the disk is full, so " + removed + " was deleted to free space");
  return generation.any(!removed.empty());
}

// Whether the run's folder contains the model that was saved in `epoch`. The model is missing if
// the disk failed, or if the run was resumed in another folder.
bool folder_has_model_of(WorkerGeneration& generation, uint32_t epoch) {
  const ModelSaver* saver = generation.node.saver;
  return saver && epoch > 0 &&
         generation.any(generation.is_leader() && saver->epoch_in_folder() == epoch);
}

// The partitions of the first rotated table that are on this node.
std::set<uint64_t> rotated_partitions_on(const TableSet& tables) {
  const auto& rotated = tables.options(TableId{0}).rotated;
  if (!rotated) return {};
  const RowPartitions& range = rotated->partitions;
  std::set<uint64_t> local_partitions;
  for (const PartitionView& view : tables.owned_partitions(TableId{0})) {
    if (view.first_key - range.first < range.count)
      local_partitions.insert(view.first_key - range.first);
  }
  return local_partitions;
}

// If any node is short of memory, returns the size of the tables in all workers.
std::optional<TableLoad> load_if_short_of_memory(WorkerGeneration& generation, uint32_t copies) {
  const MemoryWatch* watch = generation.node.memory;
  if (!watch || !generation.any(watch->is_short())) return std::nullopt;
  generation.node.tables.pause_copying = true;
  const Place& place = generation.place();
  // The first value is the number of owned bytes. The room that is left on each node follows.
  std::vector<double> own(1 + place.nodes);
  if (generation.is_first_of_node()) {
    own[0] = static_cast<double>(generation.node.tables.memory().owned_bytes);
    own[1 + place.self.value] = static_cast<double>(watch->room());
  }
  const auto sums = generation.sum(std::move(own));
  return TableLoad{static_cast<uint64_t>(sums[0]), copies, place.nodes,
                   static_cast<uint64_t>(*std::min_element(sums.begin() + 1, sums.end()))};
}

bool has_room_for_snapshot(WorkerGeneration& generation) {
  const MemoryWatch* watch = generation.node.memory;
  if (!watch) return true;
  const TableSet::Memory used = generation.node.tables.memory();
  return !generation.any(used.owned_bytes + used.backup_bytes > watch->limit() / 4);
}

bool assigns_parts_by_partition(const WorkerGeneration& generation, const Evaluation& evaluation) {
  return generation.node.tables.rotated() && evaluation.partition_of;
}

std::vector<uint32_t> local_parts(WorkerGeneration& generation, const Evaluation& evaluation) {
  const TableSet& tables = generation.node.tables;
  const Place& place = tables.place();
  const bool by_partition = assigns_parts_by_partition(generation, evaluation);
  std::set<uint64_t> local_partitions;
  if (by_partition && generation.is_first_of_node())
    local_partitions = rotated_partitions_on(tables);
  std::vector<double> node_of(evaluation.parts);
  for (uint32_t part = 0; part < evaluation.parts; ++part) {
    if (!by_partition) {
      node_of[part] = part;
    } else if (local_partitions.contains(evaluation.partition_of(part).value)) {
      node_of[part] = place.self.value;
    }
  }
  // The sum assigns each part to exactly one node, even if its partition is moving between two
  // nodes.
  if (by_partition) node_of = generation.sum(std::move(node_of));
  std::vector<uint32_t> parts;
  uint32_t parts_to_skip = generation.port.worker().value - place.first_worker().value;
  for (uint32_t part = 0; part < evaluation.parts; ++part) {
    if (static_cast<uint32_t>(node_of[part]) % place.nodes != place.self.value) continue;
    if (parts_to_skip == 0) parts.push_back(part);
    parts_to_skip = parts_to_skip == 0 ? place.workers_per_node - 1 : parts_to_skip - 1;
  }
  return parts;
}

}  // namespace

double examples_done_in(const ProgressLog& log) {
  double examples = 0;
  for (const auto& [block, values] : log.done()) {
    if (values.size() > kExamplesInBlock) examples += values[kExamplesInBlock];
  }
  return examples;
}

void for_each_local_part(WorkerGeneration& generation, const Evaluation& evaluation,
                         const std::function<void(uint32_t part)>& evaluate_part) {
  // Parts that are assigned by partition share their copies of the other nodes' partitions.
  const bool keeps_copies = assigns_parts_by_partition(generation, evaluation);
  for (const uint32_t part : local_parts(generation, evaluation)) {
    evaluate_part(part);
    if (!keeps_copies) generation.state->evaluation().release_rows();
  }
  if (keeps_copies) generation.state->evaluation().release_rows();
}

bool DiskWait::is_over(WorkerGeneration& generation) const {
  return generation.stopping() || (until_ && generation.port.now() >= *until_);
}

void DiskWait::pause(WorkerGeneration& generation, std::string_view why) {
  if (!until_) {
    until_ = generation.port.now() + patience_;
    generation.warn(fmt::format("{}; waiting up to {} for disk space (cluster.patience_s)", why,
                                text_of(patience_)));
    if (RunReport* report = generation.report()) {
      report->events().emit(WaitingForDiskSpace{patience_.seconds()});
    }
  }
  generation.port.sleep(next_pause_);
  next_pause_ = std::min(next_pause_ + seconds(1), kLongestDiskPause);
}

bool RunFiles::uses_snapshot(const WorkerGeneration& generation) const {
  return generation.snapshot && generation.snapshot_pass == position_.pass;
}

Checkpoints::Point RunFiles::checkpoint_point(WorkerGeneration& generation,
                                              bool with_blocks) const {
  with_blocks = with_blocks && !uses_snapshot(generation);
  const auto records = position_.complete_records();
  Checkpoints::Point point{
      .log =
          [this, &generation, with_blocks] {
            const ProgressLog now = generation.current_log().first;
            ProgressLog log = position_.log_for_checkpoint(now);
            for (const auto& [block, values] : now.done()) {
              if (with_blocks) log.add(log.pass(), {block, values});
            }
            return log;
          },
      .epoch = static_cast<uint32_t>(records.size()),
      .elapsed = position_.counters.last_pass_ended,
      .tables = generation.node.tables,
      .replicas = generation.node.replicas,
      .examples = declared_.description().examples,
      .prepare_model = [&generation] { gather_finite_model(generation); },
      .epochs = [records] { return std::vector(records.begin(), records.end()); },
      .recovered = generation.log().history().counts().rows,
      .program_state = program_state};
  if (uses_snapshot(generation)) point.snapshot = &*generation.snapshot;
  if (with_blocks && generation.is_leader()) {
    point.elapsed = generation.current_log().second.seconds();
  }
  return point;
}

void RunFiles::take_snapshot(WorkerGeneration& generation) {
  Checkpoints* checkpoints = generation.node.checkpoints;
  const bool at_start =
      generation.node.first_pass == position_.pass && generation.log().done().empty();
  if (!checkpoints || !config_.sync.strict || !(generation.closed_last_pass || at_start)) return;
  generation.snapshot.reset();
  if (!has_room_for_snapshot(generation)) {
    if (std::exchange(warned_of_snapshot_, true)) return;
    return generation.warn(
        "the tables are too large to be copied at the start of each epoch, so a run that "
        "resumes in the middle of an epoch will not be bit-identical to this run");
  }
  generation.snapshot = checkpoints->make_snapshot(checkpoint_point(generation, false),
                                                   generation.port, generation.sum_function());
  generation.snapshot_pass = position_.pass;
}

void RunFiles::write_checkpoint(WorkerGeneration& generation, const Checkpoints::Point& point) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  const Instant start = generation.port.now();
  const Duration idle = generation.idle;
  generation.defer_rebalancing();
  generation.node.checkpoints->take_if_due(point, generation.port, generation.sum_function());
  generation.allow_rebalancing();
  generation.idle = idle + (generation.port.now() - start);
}

void RunFiles::checkpoint_within_pass(WorkerGeneration& generation) {
  if (generation.node.checkpoints) write_checkpoint(generation, checkpoint_point(generation, true));
}

// Local steps also pause for other reasons, and an interval in epochs is never over within an
// epoch.
void RunFiles::checkpoint_between_steps(WorkerGeneration& generation) {
  if (!generation.node.checkpoints || config_.checkpoint.every.epochs > 0) return;
  write_checkpoint(generation, checkpoint_point(generation, false));
}

// The checkpoint is skipped after a membership change, because some workers may already be past
// this point.
void RunFiles::checkpoint_after_epoch(WorkerGeneration& generation, bool last) {
  if (!generation.node.checkpoints || !generation.closed_last_pass) return;
  if (generation.stopping() && !last) return;
  Checkpoints::Point point = checkpoint_point(generation, false);
  point.last = last;
  write_checkpoint(generation, point);
  generation.has_final_checkpoint = last;
}

// Finding out whether a checkpoint is due costs a collective sum, so this checks only a few times
// per checkpoint interval.
void RunFiles::checkpoint_after_operation(WorkerGeneration& generation, double previous_end) {
  const double check_interval = config_.checkpoint.every.seconds / 16;
  if (!generation.node.checkpoints || position_.epoch || check_interval == 0) return;
  if (std::floor(position_.counters.last_pass_ended / check_interval) ==
      std::floor(previous_end / check_interval)) {
    return;
  }
  write_checkpoint(generation, checkpoint_point(generation, false));
}

void RunFiles::checkpoint_now(WorkerGeneration& generation) {
  if (config_.checkpoint.every.never() && !std::exchange(warned_of_no_checkpoints_, true)) {
    generation.warn(
        "checkpoint() writes nothing, because checkpoint.every is \"none\"; set a long interval "
        "instead");
  }
  if (!generation.node.checkpoints || generation.node.first_pass == position_.pass) return;
  wait_for_checkpoint(generation);
  Checkpoints::Point point = checkpoint_point(generation, false);
  point.forced = true;
  write_checkpoint(generation, point);
  wait_for_checkpoint(generation);
}

// On a full disk this tries again after releasing the reserved space or deleting an older
// checkpoint. A failed attempt leaves no new checkpoint to delete, so the loop ends.
void RunFiles::write_last_checkpoint(WorkerGeneration& generation) {
  if (!generation.node.checkpoints) return;
  do {
    Checkpoints::Point point = checkpoint_point(generation, trains_in_unfinished_pass());
    point.last = true;
    write_checkpoint(generation, point);
  } while (wait_for_checkpoint(generation) && make_room_on_disk(generation));
}

std::optional<Error> RunFiles::ensure_last_checkpoint(WorkerGeneration& generation) {
  if (has_last_checkpoint(generation)) return std::nullopt;
  write_last_checkpoint(generation);
  if (has_last_checkpoint(generation)) return std::nullopt;
  const std::string text =
      "the last checkpoint could not be written to " + generation.node.checkpoints->folder();
  if (wait_for_checkpoint(generation))
    return Error(text + ": the disk is full", ErrorCode::disk_full);
  return Error(text + "; the warnings above say why");
}

// The first worker of each node saves the model. The other workers wait, so that no row changes
// meanwhile. Returns this node's error, if there was one.
std::optional<Error> RunFiles::try_to_save(WorkerGeneration& generation, uint32_t epoch) const {
  if (!generation.node.saver) return std::nullopt;
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  ModelSaver& saver = *generation.node.saver;
  RunReport* report = generation.report();
  const bool writes = generation.is_first_of_node();
  if (writes) saver.set_epoch(epoch);
  generation.state->copy_model_to_tables();
  const auto shards =
      tables_at_rest(generation.node.tables, generation.port, generation.sum_function());
  if (!shards) return Error("the model was not saved: partitions keep moving between nodes");
  if (writes) saver.set_shards(*shards);
  if (generation.is_leader()) saver.fence();
  uint64_t bytes = 0;
  for (const ShardContent& shard : *shards) bytes += shard.bytes();
  if (report) report->saving(bytes);
  std::vector<double> sums = generation.sum({});
  for (uint32_t step = 0; step < ModelSaver::kSteps; ++step) {
    sums = generation.sum(writes ? saver.step(step, sums) : std::vector<double>(saver.length()));
  }
  if (report) report->saving(0);
  const auto error = writes ? error_of([&] { saver.finish(sums); }) : std::nullopt;
  if (!error && report && sums[0] == 0 && saver.bytes() > 0) {
    report->saved(saver.folder(), saver.bytes(), epoch);
  }
  return error;
}

bool RunFiles::save_model(WorkerGeneration& generation, uint32_t epoch) {
  // A model that has lost rows since its evaluation is not saved, because the run would report the
  // evaluation's metrics for it. conclude() then saves and evaluates the final model.
  const uint32_t previous_pass = position_.pass - 1;
  if (position_.last_evaluation == previous_pass &&
      generation.log().history().has_lost_rows_since(previous_pass)) {
    generation.warn(fmt::format(
        "rows were lost since the evaluation of epoch {} began, so the damaged model is not saved "
        "under its metrics",
        epoch));
    return false;
  }
  generation.defer_rebalancing();
  gather_finite_model(generation);
  const std::optional<Error> error = try_to_save(generation, epoch);
  const bool has_failed = generation.node.saver && generation.any(error.has_value());
  if (has_failed) {
    generation.warn(error ? error->what()
                          : "the model was not saved: another node could not write its part");
  }
  generation.allow_rebalancing();
  return !has_failed;
}

// If a disk is full, this frees space or waits for space. Other failures are retried once, because
// a node that was wrongly removed from the job may have interfered. Returns false if another node
// has failed, in which case that node ends the job.
bool RunFiles::retry_on_all_workers(WorkerGeneration& generation,
                                    const std::function<std::optional<Error>()>& attempt) const {
  DiskWait wait(config_.cluster.patience);
  for (bool is_retry = false;; is_retry = true) {
    const std::optional<Error> error = attempt();
    if (!generation.any(error.has_value())) return true;
    const bool full = generation.any(error && error->code() == ErrorCode::disk_full);
    if (full ? !wait.has_begun() && make_room_on_disk(generation) : !is_retry) continue;
    if (!full || generation.any(wait.is_over(generation))) {
      if (error) throw *error;
      return false;
    }
    wait.pause(generation,
               error ? error->what() : "another node cannot write because a disk is full");
  }
}

PartialEpoch RunFiles::describe_partial_epoch(WorkerGeneration& generation, bool saves) const {
  const auto [log, elapsed] = generation.current_log();
  PartialEpoch partial;
  if (trains_in_unfinished_pass()) {
    partial.share = examples_done_in(log) / static_cast<double>(loop_examples);
  } else if (position_.epoch && position_.records.back().samples > 0) {
    partial.share = fraction_of_steps_done;
  }
  partial.seconds = elapsed.seconds() - position_.counters.last_pass_ended;
  partial.is_repeated_on_resume = uses_snapshot(generation) && partial.share > 0;
  partial.saved = saves && !generation.model_is_evaluated;
  const auto& evaluation = declared_.description().final_evaluation;
  if (!partial.saved || !evaluation) return partial;

  const Instant until = generation.port.now() + kFinalEvaluationLimit;
  std::vector<double> sums(evaluation->sums);
  bool timed_out = false;
  for_each_local_part(generation, *evaluation, [&](uint32_t part) {
    timed_out = generation.port.now() > until;
    if (timed_out) return;
    std::vector<double> part_sums(sums.size());
    evaluation->evaluate(part, generation.state->evaluation(), part_sums);
    for (size_t i = 0; i < sums.size(); ++i) sums[i] += part_sums[i];
  });
  if (!generation.any(timed_out))
    partial.metrics = evaluation->metrics(generation.sum(std::move(sums)));
  return partial;
}

void RunFiles::fail_if_short_of_memory(WorkerGeneration& generation) {
  const auto load = load_if_short_of_memory(generation, declared_.replication_factor());
  if (!load) return;
  write_last_checkpoint(generation);
  const bool saved = has_last_checkpoint(generation);
  throw Error(fmt::format("the tables have outgrown the memory: {}; {}", load->advice(),
                          saved ? "a checkpoint was written, so continue from it with --resume"
                                : "no checkpoint was written"),
              ErrorCode::out_of_memory);
}

bool RunFiles::has_only_replayed(const WorkerGeneration& generation) const {
  return generation.node.first_pass == position_.pass && position_.pass > 0;
}

bool RunFiles::needs_last_checkpoint(const WorkerGeneration& generation) const {
  return !generation.has_final_checkpoint && !has_only_replayed(generation);
}

void RunFiles::warn_of_outdated_model(const WorkerGeneration& generation) const {
  const NodeGeneration& node = generation.node;
  if (node.saver || node.folder.empty() || has_only_replayed(generation)) return;
  if (const std::string model = node.folder + "/model"; has_manifest(model)) {
    generation.warn(fmt::format(
        "this run saves no model, so {} is still the one from before it was resumed, to which the "
        "reported metrics do not apply; resume it again with saving enabled to replace that",
        model));
  }
}

bool RunFiles::has_outdated_metrics(WorkerGeneration& generation) const {
  if (generation.model_is_evaluated) return false;
  if (generation.log().history().counts().rows.lost() > 0) return true;
  // A program without a final evaluation keeps the metrics that it has logged, because it may have
  // computed them after the resume.
  return declared_.description().final_evaluation && generation.any(position_.has_abandoned_epoch);
}

void RunFiles::conclude(WorkerGeneration& generation, Concluded how) {
  const bool early = how == Concluded::early;
  if (early) fail_if_short_of_memory(generation);
  gather_finite_model(generation);
  require_finite_program();
  if (!has_only_replayed(generation)) generation.begin_new_work();
  if (early || needs_last_checkpoint(generation)) write_last_checkpoint(generation);
  if (early && generation.place().nodes < config_.cluster.min_nodes) {  // the job fails
    if (generation.node.checkpoints)
      retry_on_all_workers(generation, [&] { return ensure_last_checkpoint(generation); });
    return;
  }

  const auto records = position_.complete_records();
  const uint32_t saved_epoch = position_.counters.saved_epoch;
  const bool saves =
      position_.counters.last_save_has_failed || !folder_has_model_of(generation, saved_epoch);
  if (saves && saved_epoch > 0 && generation.node.saver) {
    generation.warn(fmt::format(
        "the model that was kept in epoch {} is not in the run's folder, so the last one is saved",
        saved_epoch));
  }
  warn_of_outdated_model(generation);
  const bool stale = has_outdated_metrics(generation);
  const PartialEpoch partial =
      early || stale ? describe_partial_epoch(generation, saves && generation.node.saver)
                     : PartialEpoch{};
  RunTotals totals = totals_of_all_workers(generation);
  if (RunReport* report = generation.report()) {
    totals.ended_early = early;
    totals.partial_epoch = partial;
    totals.ns_per_example = median_block_cost();
    report->finished(records, std::move(totals), position_.counters.last_pass_ended, saved_epoch);
  }
  // A model that has changed since the last complete epoch gets no epoch number, because a resumed
  // run would otherwise report that epoch's metrics for it.
  const auto epoch = static_cast<uint32_t>(saved_epoch > 0 && !partial.saved ? records.size() : 0);
  if (saves && !retry_on_all_workers(generation, [&] { return try_to_save(generation, epoch); }))
    return;
  wait_for_checkpoint(generation);
  // A stopped run promises that it can resume, and a program's own model may be in no other file.
  if (generation.node.checkpoints && (early || (program_state && !has_only_replayed(generation)))) {
    retry_on_all_workers(generation, [&] { return ensure_last_checkpoint(generation); });
  }
  // The node's record reaches the leader before the sums in publish_summary() do.
  record::SendRecord send_record;
  if (generation.node.is_recorded && generation.is_first_of_node())
    generation.port.call(send_record);
  publish_summary(generation, how);
}

void RunFiles::publish_summary(WorkerGeneration& generation, Concluded how) const {
  RunReport* report = generation.report();
  bool tried = false;
  const auto publish = [&]() -> std::optional<Error> {
    std::function<void()> commit;
    std::optional<Error> error;
    if (report) error = error_of([&] { commit = report->draft(); });
    // One sum does not prove that the other nodes still follow this leader, because they may have
    // sent their contributions long ago. A second sum does, so any later leader will find the draft
    // and delete it.
    const Instant confirmed_at = generation.port.now();
    generation.sum({});
    generation.sum({});
    if (commit) error = error_of(commit);
    const bool first_try = !std::exchange(tried, true);
    if (!generation.is_leader() || error) return error;
    // If this node was delayed, a new leader may have reported the result already. The error forces
    // a second try, which this node reaches only if it has not been replaced.
    if (first_try && generation.port.now() - confirmed_at > kLeadershipValidFor) {
      return Error("this node was delayed and may no longer be the leader");
    }
    if (commit) report->announce_result();
    generation.node.concluded = how;
    return std::nullopt;
  };
  if (retry_on_all_workers(generation, publish) && generation.is_first_of_node())
    generation.node.concluded = how;
}

void RunFiles::record_block_cost(double ns_per_example) {
  if (block_costs_.size() < kRecentBlockCosts) block_costs_.emplace_back();
  block_costs_[blocks_timed_++ % kRecentBlockCosts] = ns_per_example;
}

// The median is used because other load on the machine hardly changes it.
double RunFiles::median_block_cost() {
  if (block_costs_.empty()) return 0;
  const auto middle = block_costs_.begin() + static_cast<ptrdiff_t>(block_costs_.size() / 2);
  std::nth_element(block_costs_.begin(), middle, block_costs_.end());
  return *middle;
}

}  // namespace hemiola::runtime
