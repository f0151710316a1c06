#include "hemiola/runtime/files/result_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/record/state_machine.h"
#include "hemiola/runtime/files/full_disk.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/loops/local_parts.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/storage/model_saver.h"

namespace hemiola::runtime {
namespace {

// A leader can rely on still being the leader for this long after the other nodes last followed it,
// because no node is removed for such a short silence.
constexpr Duration kLeadershipValidFor = seconds(1);
// A run that is asked to stop evaluates its model for at most this long.
constexpr Duration kFinalEvaluationLimit = seconds(3);

// Whether the run's folder contains the model that was saved in `epoch`. The model is missing if
// the disk failed, or if the run was resumed in another folder.
bool folder_has_model_of(WorkerGeneration& generation, uint32_t epoch) {
  const ModelSaver* saver = generation.node.saver;
  return saver && epoch > 0 &&
         generation.any(generation.is_leader() && saver->epoch_in_folder() == epoch);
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
    own[0] = static_cast<double>(generation.table_memory().owned_bytes);
    own[1 + place.self.value] = static_cast<double>(watch->room());
  }
  const auto sums = generation.sum(std::move(own));
  std::vector<TableLoad> loads;
  for (NodeId n{0}; n.value < place.nodes; ++n.value) {
    loads.push_back({static_cast<uint64_t>(sums[0]), copies, place.nodes,
                     static_cast<uint64_t>(sums[1 + n.value]),
                     generation.node.tables.roster().nodes_backed_up_by(n)});
  }
  return std::ranges::min(loads, {}, [](const TableLoad& load) {
    return static_cast<int64_t>(load.room) - static_cast<int64_t>(load.bytes_per_node());
  });
}

// The first worker of each node saves the model. The other workers wait, so that no row changes
// meanwhile. Returns this node's error, if there was one.
std::optional<Error> try_to_save(WorkerGeneration& generation, const Declarations& declared,
                                 uint32_t epoch) {
  if (!generation.node.saver) return std::nullopt;
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  ModelSaver& saver = *generation.node.saver;
  RunReport* report = generation.report();
  const bool writes = generation.is_first_of_node();
  generation.state->copy_model_to_tables();
  const auto shards = shards_of_tables(generation, declared, false);
  if (!shards) return Error("the model was not saved: partitions keep moving between nodes");
  if (generation.is_leader()) saver.fence();
  uint64_t bytes = 0;
  for (const ShardContent& shard : *shards) bytes += shard.bytes();
  if (report) report->saving(bytes);
  generation.sum({});
  auto error =
      writes ? error_of([&] { saver.write(*shards, epoch, generation.port); }) : std::nullopt;
  const bool are_written = !generation.any(error.has_value());
  if (generation.is_leader()) {
    if (are_written)
      error = error_of([&] { bytes = saver.publish(generation.node.members, generation.port); });
    saver.remove_drafts();
    if (report) report->saving(0);
    if (report && are_written && !error) report->saved(saver.folder(), bytes, epoch);
  }
  generation.sum({});
  if (writes && !generation.is_leader()) saver.remove_drafts();
  if (!error) return std::nullopt;
  return Error(std::string("the model was not saved: ") + error->what(), error->code());
}

}  // namespace

bool ResultWriter::save_model(WorkerGeneration& generation) {
  const uint32_t epoch = epoch_of_save();
  // A model that has lost rows since its evaluation is not saved, because the run would report the
  // evaluation's metrics for it. conclude() then saves and evaluates the final model.
  const uint32_t previous_pass = position_.pass() - 1;
  if (last_evaluation_ == previous_pass &&
      generation.log().history().has_lost_rows_since(previous_pass)) {
    generation.warn(fmt::format(
        "rows were lost since the evaluation of epoch {} began, so the damaged model is not saved "
        "under its metrics",
        epoch));
    return false;
  }
  generation.defer_rebalancing();
  gather_finite_model(generation, replicas_);
  const std::optional<Error> error = try_to_save(generation, declared_, epoch);
  const bool has_failed = generation.node.saver && generation.any(error.has_value());
  if (has_failed) {
    generation.warn(error ? error->what()
                          : "the model was not saved: another node could not write its part");
  }
  generation.allow_rebalancing();
  return !has_failed;
}

PartialEpoch ResultWriter::describe_partial_epoch(WorkerGeneration& generation, bool saves) const {
  const auto [log, elapsed] = generation.current_log();
  PartialEpoch partial;
  partial.has_record = records_.pending().has_value();
  const auto& loop = position_.here().loop;
  if (loop && loop->examples > 0) {
    partial.share = examples_done_in(log) / static_cast<double>(loop->examples);
  } else if (records_.is_open() && records_.all().back().samples > 0) {
    partial.share = loop && loop->step > 0 ? static_cast<double>(loop->step) / loop->count : 1;
  }
  partial.seconds = elapsed.seconds() - position_.seconds();
  partial.is_repeated_on_resume = generation.start_of_pass && partial.share > 0;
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

bool ResultWriter::has_no_new_work(const WorkerGeneration& generation) const {
  return generation.node.first_pass == position_.pass() && position_.pass() > 0;
}

void ResultWriter::warn_of_outdated_model(const WorkerGeneration& generation) const {
  const NodeGeneration& node = generation.node;
  if (node.saver || node.folder.empty() || has_no_new_work(generation)) return;
  if (const std::string model = node.folder + "/model"; has_manifest(model)) {
    generation.warn(fmt::format(
        "this run saves no model, so {} is still the one from before it was resumed, to which the "
        "reported metrics do not apply; resume it again with saving enabled to replace that",
        model));
  }
}

bool ResultWriter::has_outdated_metrics(WorkerGeneration& generation) const {
  if (generation.model_is_evaluated) return false;
  if (generation.log().history().counts().rows.lost() > 0) return true;
  // A program without a final evaluation keeps the metrics that it has logged, because it may have
  // computed them after the resume.
  return declared_.description().final_evaluation && records_.lacks_updates();
}

bool ResultWriter::report_and_save(WorkerGeneration& generation, bool early) {
  if (records_.is_open()) note_training();
  const auto records = records_.results(position_.seconds());
  const uint32_t saved_epoch = saved_.epoch;
  const bool saves = saved_.has_failed || !folder_has_model_of(generation, saved_epoch);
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
    totals.has_epoch_loop = records_.has_epochs();
    totals.partial_epoch = partial;
    totals.ns_per_example = display_.median_block_cost();
    report->finished(records, std::move(totals), position_.seconds(), saved_epoch);
  }
  // A model that has changed since the last complete epoch gets no epoch number, because a resumed
  // run would otherwise report that epoch's metrics for it.
  const auto epoch = static_cast<uint32_t>(saved_epoch > 0 && !partial.saved ? records.size() : 0);
  return !saves || retry_on_all_workers(generation, config_.cluster.patience,
                                        [&] { return try_to_save(generation, declared_, epoch); });
}

void ResultWriter::conclude(WorkerGeneration& generation, Concluded how, bool at_boundary) {
  const bool early = how == Concluded::early;
  const bool writes_checkpoint = at_boundary && generation.node.checkpoints;
  wait_for_hung_disks(generation);  // such a node could neither write results nor exit
  // Exact steps give up second copies before they run short.
  const uint32_t copies = declared_.has_exact_tables() ? 1 : declared_.replication_factor();
  const auto load = early ? load_if_short_of_memory(generation, copies) : std::nullopt;
  gather_finite_model(generation, replicas_);
  if (!has_no_new_work(generation)) generation.begin_new_work();
  if (writes_checkpoint) checkpoints_.write_last(generation);
  if (load) {
    throw Error(fmt::format("the tables have outgrown the memory: {}; {}", load->advice(),
                            has_last_checkpoint(generation)
                                ? "a checkpoint was written, so continue from it with --resume"
                                : "no checkpoint was written"),
                ErrorCode::out_of_memory);
  }
  const bool lacks_nodes = early && generation.place().nodes < config_.cluster.min_nodes;
  if (!lacks_nodes && !report_and_save(generation, early)) return;
  wait_for_checkpoint(generation);
  if (writes_checkpoint) {
    checkpoints_.ensure_last(generation);  // a stopped run promises that it can resume
  } else if (checkpoints_.error()) {
    throw *checkpoints_.error();
  }
  if (lacks_nodes) return;
  // The node's record reaches the leader before the sums in publish_summary() do.
  record::SendRecord send_record;
  if (generation.node.recorder && generation.is_first_of_node()) generation.port.call(send_record);
  publish_summary(generation, how);
}

void ResultWriter::publish_summary(WorkerGeneration& generation, Concluded how) const {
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
    if (error) return with_machine(generation, *error);
    if (!generation.is_leader()) return std::nullopt;
    // If this node was delayed, a new leader may have reported the result already. The error forces
    // a second try, which this node reaches only if it has not been replaced.
    if (first_try && generation.port.now() - confirmed_at > kLeadershipValidFor) {
      return Error("this node was delayed and may no longer be the leader");
    }
    if (commit) report->announce_result();
    generation.node.concluded = how;
    return std::nullopt;
  };
  if (retry_on_all_workers(generation, config_.cluster.patience, publish) &&
      generation.is_first_of_node())
    generation.node.concluded = how;
}

}  // namespace hemiola::runtime
