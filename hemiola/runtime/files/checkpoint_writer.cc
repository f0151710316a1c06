#include "hemiola/runtime/files/checkpoint_writer.h"

#include <fmt/format.h>

#include <cmath>
#include <map>
#include <utility>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/runtime/files/full_disk.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/rows/exact_tables.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::runtime {
namespace {

bool has_room_for_start_of_pass(WorkerGeneration& generation) {
  const MemoryWatch* watch = generation.node.memory;
  if (!watch) return true;
  const TableSet::Memory used = generation.node.tables.memory();
  return !generation.any(used.owned_bytes + used.backup_bytes > watch->limit() / 4);
}

bool replicas_are_equal(WorkerGeneration& generation, const ReplicaSet& replicas) {
  if (replicas.shared()) return true;
  const double own =
      hash_of_values(replicas.of(generation.port.worker()).rows(), replicas.layout());
  return !generation.any(own != generation.sum({generation.is_leader() ? own : 0})[0]);
}

struct MachineDisk {
  uint32_t nodes = 0;
  bool hangs = false, is_cut_off = false;
  double last_failure = 0;
};

// The collector is the most senior node of those whose disk answers and has not failed for longest.
// A machine without the launcher counts as if it had failed a round of attempts ago, so it collects
// only when all others have just failed.
void choose_collector(Checkpoints::Plan& plan, const std::map<uint64_t, MachineDisk>& machines) {
  const double round_ago = std::max(plan.number - static_cast<double>(machines.size()), 0.0) + 0.5;
  const auto badness = [&](const Member& member) {
    const MachineDisk& disk = machines.at(member.domain.machine);
    return std::pair(disk.hangs, std::max(disk.last_failure, disk.is_cut_off ? round_ago : 0));
  };
  const auto best = std::ranges::min_element(plan.members, {}, badness);
  plan.collector = static_cast<uint32_t>(best - plan.members.begin());
  plan.has_untried_collector = std::ranges::any_of(machines, [&](const auto& entry) {
    const auto& [machine, disk] = entry;
    return machine != best->domain.machine && !disk.hangs && disk.last_failure == 0;
  });
}

// Nothing is returned while nodes are busy with the previous checkpoint; the `slowest` is then set.
std::optional<Checkpoints::Plan> agree_on_plan(WorkerGeneration& generation,
                                               const EngineConfig& config, uint32_t& slowest) {
  Checkpoints& checkpoints = *generation.node.checkpoints;
  const std::vector<Member>& members = generation.node.members;
  const uint32_t self = generation.place().self.value;
  enum : size_t { kStage, kNumber, kLastFailure, kHangs, kIsCutOff, kValuesPerNode };
  std::vector<double> values(members.size() * kValuesPerNode);
  const auto of = [&](uint32_t rank) { return std::span(values).subspan(rank * kValuesPerNode); };
  if (generation.is_first_of_node()) {
    const bool hangs = *generation.node.has_hung_disk;
    of(self)[kStage] = static_cast<double>(checkpoints.stage());
    of(self)[kNumber] = hangs ? checkpoints.next_own_number() : checkpoints.next_number();
    of(self)[kLastFailure] = checkpoints.state().last_failure;
    of(self)[kHangs] = hangs;
    of(self)[kIsCutOff] = *generation.node.is_cut_off;
  }
  values = generation.sum(std::move(values));

  Checkpoints::Plan plan{.generation = generation.node.number, .members = members, .rank = self};
  std::map<uint64_t, MachineDisk> machines;
  for (uint32_t rank = 0; rank < members.size(); ++rank) {
    if (of(rank)[kStage] < of(slowest)[kStage]) slowest = rank;
    plan.number = std::max(plan.number, static_cast<uint32_t>(of(rank)[kNumber]));
    MachineDisk& disk = machines[members[rank].domain.machine];
    ++disk.nodes;
    disk.hangs |= of(rank)[kHangs] > 0;
    disk.is_cut_off |= of(rank)[kIsCutOff] > 0;
    disk.last_failure = std::max(disk.last_failure, of(rank)[kLastFailure]);
  }
  size_t answering = 0;
  for (const auto& [machine, disk] : machines) answering += disk.hangs ? 0 : disk.nodes;
  if (checkpoints.base_manifest().tables.empty()) {
    if (answering > 0 && of(self)[kHangs] > 0 && generation.is_first_of_node())
      checkpoints.give_up_collecting(generation.port);
  } else if (answering < members.size() && config.survives() &&
             answering >= std::max<size_t>(config.cluster.min_nodes, (members.size() + 1) / 2)) {
    // No checkpoint is possible until these nodes have left, and handed over their rows. If they
    // are many, they probably share a disk with the others.
    wait_for_hung_disks(generation);
  }
  if (of(slowest)[kStage] < static_cast<double>(Checkpoints::Stage::idle)) return std::nullopt;
  choose_collector(plan, machines);
  return plan;
}

}  // namespace

void gather_finite_model(WorkerGeneration& generation, BorrowedReplicas& replicas) {
  replicas.prepare_saving(generation);
  generation.state->gather();
  if (generation.is_first_of_node()) generation.state->require_finite_model();
}

std::optional<std::vector<ShardContent>> shards_of_tables(WorkerGeneration& generation,
                                                          const Declarations& declared,
                                                          bool for_checkpoint) {
  if (declared.has_exact_tables())
    return shards_of_exact_tables(generation, declared, for_checkpoint);
  return tables_at_rest(generation.node.tables, generation.port,
                        std::bind_front(&WorkerGeneration::sum, &generation));
}

bool has_last_checkpoint(WorkerGeneration& generation) {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  return generation.any(generation.is_leader() && checkpoints &&
                        checkpoints->state().totals.has_last);
}

Manifest CheckpointWriter::manifest(const Checkpoints& checkpoints) const {
  Manifest manifest = checkpoints.base_manifest();
  manifest.examples = declared_.description().examples;
  manifest.epochs.assign(records_.complete().begin(), records_.complete().end());
  manifest.progress_log = ProgressLog(position_.pass(), position_.seconds());
  manifest.progress_log->history().resumed_at = seconds(position_.seconds());
  if (program_.exists()) manifest.program_file.name = program_.declared().state_file;
  return manifest;
}

Snapshot CheckpointWriter::snapshot_of_program() {
  Snapshot snapshot = program_.exists() ? program_.snapshot_for_checkpoint() : Snapshot();
  snapshot.parts.push_back(Part::in_memory(kPositionPart, {position_.encode()}));
  return snapshot;
}

std::optional<std::vector<Part>> CheckpointWriter::parts_of_rows(WorkerGeneration& generation) {
  gather_finite_model(generation, replicas_);
  if (generation.start_of_pass) return generation.start_of_pass->parts;
  const uint32_t rank = generation.place().self.value;
  if (const ReplicaSet* replicas = generation.node.replicas) {
    const bool are_equal = replicas_are_equal(generation, *replicas);
    if (!generation.is_first_of_node()) return std::vector<Part>();
    const auto collect_fields = [&](StateFields& fields) {
      CheckpointCall call;
      call.fields = &fields;
      generation.port.call(call);
    };
    return {{ShardContent(*replicas, collect_fields, are_equal).as_part(replicas_name(rank))}};
  }
  if (const auto shards = shards_of_tables(generation, declared_, true))
    return parts_of_tables(*shards, rank);
  generation.warn(fmt::format("skipping the checkpoint of epoch {}: rows keep moving between nodes",
                              records_.complete().size()));
  return std::nullopt;
}

void CheckpointWriter::keep_start_of_pass(WorkerGeneration& generation) {
  const bool at_start =
      generation.node.first_pass == position_.pass() && generation.log().done().empty();
  if (!generation.node.checkpoints || !config_.sync.strict ||
      !(generation.closed_last_pass || at_start))
    return;
  if (has_room_for_start_of_pass(generation)) {
    generation.start_of_pass.reset();
    const auto parts = parts_of_rows(generation);
    if (!parts) return;
    generation.start_of_pass.emplace(Snapshot{.parts = *parts}).detach();
    generation.sum({});
  } else if (!std::exchange(has_warned_of_size_, true)) {
    generation.warn(
        "the tables are too large to be copied at the start of each epoch, so a run that "
        "resumes in the middle of an epoch will not be bit-identical to this run");
  }
}

void CheckpointWriter::begin(WorkerGeneration& generation, Checkpoints::Plan plan,
                             std::vector<Part> rows, double elapsed, Occasion occasion) {
  Checkpoints& checkpoints = *generation.node.checkpoints;
  Manifest own = manifest(checkpoints);
  own.clock = static_cast<uint32_t>(generation.node.tables.slowest.load());
  own.workers = generation.place().workers_per_node;
  if (is_in_blocks(generation))
    own.progress_log->merge(generation.current_log().first.only_current_pass());
  own.progress_log->history().resumed_at = seconds(elapsed);
  own.progress_log->history().resume_with(generation.log().history().counts().rows);

  Snapshot snapshot = plan.rank == plan.collector ? snapshot_of_program() : Snapshot();
  std::ranges::move(rows, std::back_inserter(snapshot.parts));
  const uint64_t bytes = occasion == Occasion::periodic ? snapshot.borrowed_bytes() : 0;
  if (bytes > 0 && generation.node.has_room_for(bytes)) {
    snapshot.detach();
  } else if (bytes > 0 && !std::exchange(has_warned_of_wait_, true)) {
    generation.node.log(
        Level::warning,
        fmt::format("{} lacks the memory to copy its {} of a checkpoint, so training waits while "
                    "it writes them",
                    generation.node.self().description(), human_bytes(bytes)));
  }
  plan.is_last = occasion == Occasion::last;
  checkpoints.begin(std::move(plan), std::move(own), std::move(snapshot), generation.port);
}

bool CheckpointWriter::is_in_blocks(const WorkerGeneration& generation) const {
  const auto& loop = position_.here().loop;
  return loop && loop->examples > 0 && !generation.start_of_pass;
}

double CheckpointWriter::elapsed(WorkerGeneration& generation) const {
  return is_in_blocks(generation) && generation.is_leader()
             ? generation.current_log().second.seconds()
             : position_.seconds();
}

void CheckpointWriter::write(WorkerGeneration& generation, Occasion occasion) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  Checkpoints& checkpoints = *generation.node.checkpoints;
  const Instant start = generation.port.now();
  const Duration idle = generation.idle;
  const double now = elapsed(generation);
  generation.defer_rebalancing();
  uint32_t slowest = 0;
  const auto plan = agree_on_plan(generation, config_, slowest);
  auto rows = plan ? parts_of_rows(generation) : std::nullopt;
  if (rows && generation.is_first_of_node())
    begin(generation, *plan, std::move(*rows), now, occasion);
  if (rows) generation.sum({});  // until then a node's rows may still be borrowed
  generation.allow_rebalancing();
  const Duration blocked = generation.port.now() - start;
  generation.idle = idle + blocked;
  if (!generation.is_leader()) return;
  if (!plan) {
    generation.node.log(
        checkpoints.state().totals.skipped == 0 ? Level::warning : Level::info,
        fmt::format("skipping the checkpoint of epoch {}: {} is still writing the previous one",
                    records_.complete().size(), generation.node.members[slowest].description()));
  }
  checkpoints.count(now, occasion == Occasion::last ? 0 : blocked.seconds(), !rows);
}

bool CheckpointWriter::write_and_wait(WorkerGeneration& generation, Occasion occasion) {
  const Checkpoints& checkpoints = *generation.node.checkpoints;
  std::set<uint64_t> machines;
  for (const Member& member : generation.node.members) machines.insert(member.domain.machine);
  wait_for_checkpoint(generation);
  for (size_t untried = machines.size() - 1;; --untried) {
    write(generation, occasion);
    const bool is_full = wait_for_checkpoint(generation);
    if (untried == 0 || !generation.any(checkpoints.state().needs_other_collector)) return is_full;
  }
}

bool CheckpointWriter::is_due_by_epochs() const {
  const uint32_t every = config_.checkpoint.every.epochs;
  return every > 0 && !position_.here().loop && records_.complete().size() % every == 0;
}

// The leader's clock decides.
void CheckpointWriter::write_if_due(WorkerGeneration& generation) {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  if (!checkpoints) return;
  const bool is_due = generation.is_leader() && checkpoints->is_due(elapsed(generation));
  const auto reasons = generation.sum({is_requested_ ? 1.0 : 0.0, is_due ? 1.0 : 0.0});
  if (reasons[0] > 0) {
    write_and_wait(generation, Occasion::requested);
  } else if (reasons[1] > 0 || is_due_by_epochs()) {
    write(generation, Occasion::periodic);
  }
  is_requested_ = false;
}

bool CheckpointWriter::leader_writes_alone(const WorkerGeneration& generation) const {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  return program_.is_local() && position_.here().loop && generation.is_leader() && checkpoints &&
         checkpoints->state().last_failure == 0 && !*generation.node.has_hung_disk &&
         !*generation.node.is_cut_off;
}

void CheckpointWriter::write_own_replica_if_due(WorkerGeneration& generation) {
  if (!leader_writes_alone(generation)) return;
  Checkpoints& checkpoints = *generation.node.checkpoints;
  const double now = generation.job_seconds();
  if (!checkpoints.is_due(now) || checkpoints.is_busy()) return;
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  const Checkpoints::Plan plan{.number = checkpoints.next_number(),
                               .members = {generation.node.self()},
                               .has_untried_collector = generation.place().nodes > 1};
  begin(generation, plan, {}, now, Occasion::periodic);
  checkpoints.count(now, generation.job_seconds() - now, false);
}

// Tables are also in the saved model, but a program's own model may be in no other file.
void CheckpointWriter::write_after_loop(WorkerGeneration& generation) {
  is_requested_ = false;
  write_and_wait(generation, Occasion::last);
  if (program_.exists()) error_ = error_of([&] { ensure_last(generation); });
}

// A failed attempt leaves no new checkpoint to delete, so the loop ends.
void CheckpointWriter::write_last(WorkerGeneration& generation) {
  while (write_and_wait(generation, Occasion::last) && make_room_on_disk(generation)) {
  }
}

void CheckpointWriter::ensure_last(WorkerGeneration& generation) {
  retry_on_all_workers(generation, config_.cluster.patience, [&]() -> std::optional<Error> {
    if (has_last_checkpoint(generation)) return std::nullopt;
    write_last(generation);
    if (has_last_checkpoint(generation)) return std::nullopt;
    const std::string text =
        "the last checkpoint could not be written to " + generation.node.checkpoints->folder();
    if (wait_for_checkpoint(generation))
      return Error(text + ": the disk is full", ErrorCode::disk_full);
    return Error(text + "; the warnings above say why");
  });
}

std::string CheckpointWriter::write_alone(const Checkpoints& checkpoints,
                                          const std::string& folder) {
  return write_checkpoint_alone(folder, manifest(checkpoints), snapshot_of_program());
}

}  // namespace hemiola::runtime
