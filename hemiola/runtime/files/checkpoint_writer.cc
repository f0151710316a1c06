#include "hemiola/runtime/files/checkpoint_writer.h"

#include <cmath>
#include <functional>
#include <utility>

#include "hemiola/runtime/files/full_disk.h"
#include "hemiola/runtime/node/memory_limit.h"
#include "hemiola/runtime/rows/exact_tables.h"

namespace hemiola::runtime {
namespace {

bool has_room_for_copy(WorkerGeneration& generation) {
  const MemoryWatch* watch = generation.node.memory;
  if (!watch) return true;
  const TableSet::Memory used = generation.node.tables.memory();
  return !generation.any(used.owned_bytes + used.backup_bytes > watch->limit() / 4);
}

void write_checkpoint(WorkerGeneration& generation, const Checkpoints::Point& point) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  const Instant start = generation.port.now();
  const Duration idle = generation.idle;
  generation.defer_rebalancing();
  generation.node.checkpoints->take_if_due(point, generation.port, generation.sum_function());
  generation.allow_rebalancing();
  generation.idle = idle + (generation.port.now() - start);
}

}  // namespace

void gather_finite_model(WorkerGeneration& generation, BorrowedReplicas& replicas) {
  replicas.prepare_saving(generation);
  generation.state->gather();
  if (generation.is_first_of_node()) generation.state->require_finite_model();
}

bool has_last_checkpoint(WorkerGeneration& generation) {
  const Checkpoints* checkpoints = generation.node.checkpoints;
  return generation.any(generation.is_leader() && checkpoints && checkpoints->totals().has_last);
}

Checkpoints::Point CheckpointWriter::point(WorkerGeneration& generation, bool is_last) const {
  const auto& loop = position_.here().loop;
  const bool with_blocks = loop && loop->examples > 0 && !generation.start_of_pass;
  const auto log = [this, &generation, with_blocks] {
    ProgressLog saved(position_.pass(), position_.seconds(), position_.encode());
    if (with_blocks) saved.merge(generation.current_log().first.only_current_pass());
    return saved;
  };
  const auto records = records_.complete();
  Checkpoints::Point point{
      .log = log,
      .epoch = static_cast<uint32_t>(records.size()),
      .elapsed = position_.seconds(),
      .last = is_last,
      .tables = generation.node.tables,
      .replicas = generation.node.replicas,
      .examples = declared_.description().examples,
      .prepare_model = [this, &generation] { gather_finite_model(generation, replicas_); },
      .epochs = [records] { return std::vector(records.begin(), records.end()); },
      .recovered = generation.log().history().counts().rows};
  if (program_.exists()) point.program_state = [this] { return program_.state_for_checkpoint(); };
  if (declared_.has_exact_tables())
    point.shards = [this, &generation] {
      return shards_of_exact_tables(generation, declared_, true);
    };
  if (generation.start_of_pass) point.snapshot = &*generation.start_of_pass;
  if (with_blocks && generation.is_leader())
    point.elapsed = generation.current_log().second.seconds();
  return point;
}

void CheckpointWriter::keep_start_of_pass(WorkerGeneration& generation) {
  Checkpoints* checkpoints = generation.node.checkpoints;
  const bool at_start =
      generation.node.first_pass == position_.pass() && generation.log().done().empty();
  if (!checkpoints || !config_.sync.strict || !(generation.closed_last_pass || at_start)) return;
  if (has_room_for_copy(generation)) {
    generation.start_of_pass =
        checkpoints->make_snapshot(point(generation), generation.port, generation.sum_function());
  } else if (!std::exchange(has_warned_of_size_, true)) {
    generation.warn(
        "the tables are too large to be copied at the start of each epoch, so a run that "
        "resumes in the middle of an epoch will not be bit-identical to this run");
  }
}

bool CheckpointWriter::is_due_by_epochs() const {
  const uint32_t every = config_.checkpoint.every.epochs;
  return every > 0 && !position_.here().loop && records_.complete().size() % every == 0;
}

void CheckpointWriter::write_if_due(WorkerGeneration& generation) {
  if (!generation.node.checkpoints) return;
  Checkpoints::Point now = point(generation);
  now.forced = generation.any(is_requested_);
  if (now.forced) wait_for_checkpoint(generation);
  if (now.forced || is_due_by_epochs() || config_.checkpoint.every.epochs == 0)
    write_checkpoint(generation, now);
  if (now.forced) wait_for_checkpoint(generation);
  is_requested_ = false;
}

void CheckpointWriter::write_own_replica_if_due(WorkerGeneration& generation) {
  Checkpoints* checkpoints = generation.node.checkpoints;
  if (!checkpoints || !checkpoints->is_overdue(generation.job_seconds(), INFINITY)) return;
  Checkpoints::Point own = point(generation);
  own.elapsed = generation.job_seconds();
  own.prepare_model = nullptr;
  own.is_of_leader_alone = true;
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  checkpoints->take_if_due(own, generation.port, std::identity());
}

// Tables are also in the saved model, but a program's own model may be in no other file.
void CheckpointWriter::write_after_loop(WorkerGeneration& generation) {
  is_requested_ = false;
  write_checkpoint(generation, point(generation, true));
  wait_for_checkpoint(generation);
  if (program_.exists()) error_ = error_of([&] { ensure_last(generation); });
}

// A failed attempt leaves no new checkpoint to delete, so the loop ends.
void CheckpointWriter::write_last(WorkerGeneration& generation) {
  do {
    write_checkpoint(generation, point(generation, true));
  } while (wait_for_checkpoint(generation) && make_room_on_disk(generation));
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

}  // namespace hemiola::runtime
