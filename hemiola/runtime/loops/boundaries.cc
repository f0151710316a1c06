#include "hemiola/runtime/loops/boundaries.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/error_of.h"
#include "hemiola/runtime/files/checkpoint_restore.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {
namespace {

// A node that joins has fetched it before its generation began.
Snapshot position_of_job(WorkerGeneration& generation) {
  Snapshot fetched;
  const auto is_lost = error_of([&] {
    fetched = transfer::fetch(generation.port, {kPositionPart}, transfer::Fetch::Into::memory);
  });
  if (!is_lost) return fetched;
  generation.fail(
      Error("all nodes that knew the job's position have failed before a new node had received it; "
            "continue from the last checkpoint with --resume",
            ErrorCode::state_lost));
}

[[noreturn]] void admit(WorkerGeneration& generation) {
  AdmitNodes call;
  if (generation.is_leader()) generation.port.call(call);
  for (;;) generation.sum({});  // the new generation aborts it
}

}  // namespace

void Boundaries::start() {
  slot_.until_done([this](WorkerGeneration& generation) {
    generation.finish_if_concluded();
    writes_checkpoints_ = generation.node.checkpoints != nullptr;
    const NodeGeneration& node = generation.node;
    Bytes target = node.resumed ? node.resumed->checkpoint.position() : Bytes();
    Donors donors;
    if (node.joined_running_job) {
      const Snapshot position = position_of_job(generation);
      target = position.content_of(kPositionPart);
      donors = try_decode<Donors>(position.note).value_or(Donors{});
    }
    position_.start(generation.log(), target, node.joined_running_job);
    joins_late_ = !donors.holders.empty();
    if (program_.exists()) program_.fetch(generation, donors);
  });
  meter_.set_loading(position_.target() != nullptr);
  model_.start(position_.target() != nullptr);
}

void Boundaries::before_collective(std::string_view name) {
  operations_.require_outside_loops(name);
  settle();
}

void Boundaries::before_write() {
  if (operations_.is_inside_loop() || model_.stamps.is_in_block()) return;
  settle();
  if (position_.target())
    throw position_.deviation("pushes or steps outside of once() and blocks()");
  operations_.note_write();
}

void Boundaries::arrive(bool continues_loop) {
  position_.arrive();
  program_.load(continues_loop);
  steps_at_arrival_ = program_.steps_done();
  after_mark();
  model_.load();
  meter_.set_loading(false);
  if (after_arrival) std::exchange(after_arrival, nullptr)();
}

Position::InnerLoop Boundaries::arrive_in(const Position::InnerLoop& loop) {
  Position::InnerLoop saved = *position_.target()->loop;
  if (position_.joins() && saved.arguments != loop.arguments) {
    throw position_.deviation(
        fmt::format("has a loop of {} instead of {}", loop.arguments, saved.arguments));
  }
  arrive(true);
  return saved;
}

void Boundaries::arrive_between_epochs() {
  arrive(false);
  if (const auto& loop = position_.here().loop) {
    model_.stamps.end_loop(loop->count);
    position_.close_loop();
    operations_.run({"the end of an unfinished loop"});  // the log forgets its blocks
  }
}

void Boundaries::mark(Position::Epoch epoch) {
  position_.mark_epoch(std::move(epoch));
  after_mark();
  take_fingerprints();
}

void Boundaries::mark(Position::InnerLoop loop) {
  if (!position_.obstacle().empty()) {
    steps_at_mark_ = 0;
    return;
  }
  // A garbage collector may end a loop that the program has left, at another point on each node.
  const bool is_compared =
      !loop.has_ended() && (!program_.exists() || loop.step == loop.count ||
                            program_.steps_done() % program_.declared().check_every == 0);
  position_.mark_loop(std::move(loop));
  after_mark();
  if (is_compared) take_fingerprints();
}

// Before a process's first step, its state may have random initial values that the leader's will
// replace, or may be a snapshot from within that step.
void Boundaries::take_fingerprints() {
  if (!program_.exists() || program_.steps_done() > steps_at_arrival_)
    state_.take_fingerprints(program_.steps_done());
}

void Boundaries::mark_blocks(std::vector<double> result) {
  position_.mark_blocks(std::move(result));
  after_mark();
}

void Boundaries::after_mark() {
  steps_at_mark_ = program_.steps_done();
  if (writes_checkpoints_ && !program_.exists()) last_boundary.set(position_, records_);
}

void Boundaries::warn(const std::string& line) {
  if (!warnings_.insert(line).second) return;
  slot_.try_once([&](WorkerGeneration& generation) { generation.warn(line); });
}

void Boundaries::warn_of_obstacle() {
  warn(fmt::format("the job can take no checkpoint and no new node {}, because {}",
                   position_.epoch() ? "before the end of this epoch" : "any more",
                   position_.obstacle()));
}

void Boundaries::request_checkpoint() {
  if (!writes_checkpoints_) {
    warn(
        "checkpoint() writes nothing, because checkpoint.every is \"none\" or the run has no "
        "folder; set a long interval instead");
  } else if (!position_.has_boundary_ahead()) {
    warn(
        "checkpoint() writes nothing outside the training loop, whose end has a checkpoint anyway; "
        "call it inside epochs()");
  } else {
    checkpoints_.request();
  }
  operations_.run({"checkpoint()"});
}

bool Boundaries::wants_pause(WorkerGeneration& generation, double since) {
  if (!generation.is_leader()) return false;
  const bool skips_checkpoint = checkpoints_.leader_writes_alone(generation);
  const bool wants =
      checkpoints_.is_requested() ||
      (skips_checkpoint
           ? generation.node.cluster_wants_pause->load()
           : generation.wants_pause(generation.job_seconds() - std::max(since, last_pause_)));
  if (wants && !position_.here().loop) warn_of_obstacle();
  return wants && position_.here().loop;
}

// A pause that is repeated admits nobody, so a stream of new nodes cannot starve the job.
void Boundaries::pause() {
  bool admits_afterwards = false;
  operations_.run({.name = kPause,
                   .work =
                       [&](WorkerGeneration& generation) {
                         admits_afterwards = pause(generation, generation.closed_last_pass, true);
                       },
                   .before_end = save_alone});
  if (!admits_afterwards) return;
  slot_.until_done(
      [](WorkerGeneration& generation) {
        if (generation.closed_last_pass) admit(generation);
      },
      save_alone);
}

void Boundaries::enter_job() {
  if (!joins_late_) pause();
}

void Boundaries::pause_between_epochs() {
  if (operations_.wants_pause() || (writes_checkpoints_ && checkpoints_.is_due_by_epochs()))
    meter_.measure_pause([this] { pause(); }, program_.is_local());
}

void Boundaries::pause_between_steps(const std::function<bool()>& reaches_boundary) {
  const auto both = [&] {
    operations_.run({.name = "a pause between two steps", .before_end = save_alone});
    if (reaches_boundary() && operations_.wants_pause()) pause();
  };
  meter_.measure_pause(both, program_.is_local());
}

void Boundaries::checkpoint_local_steps(WorkerGeneration& generation) {
  checkpoints_.write_own_replica_if_due(generation);
}

bool Boundaries::pause(WorkerGeneration& generation, bool may_admit, bool allows_late_members) {
  const bool admits =
      generation.any(may_admit && generation.is_leader() && *generation.node.cluster_wants_pause);
  if (generation.stopping()) conclude(generation, Concluded::early, true);
  if (admits) {
    const Donors donors =
        allows_late_members ? program_.copy_for_late_members(generation) : Donors{};
    hold_position(generation, donors);
    if (donors.holders.empty()) admit(generation);
  } else if (generation.is_first_of_node()) {
    transfer::release(generation.port, kPositionPart);
  }
  checkpoints_.write_if_due(generation);
  last_pause_ = generation.job_seconds();
  return admits;
}

// Every node holds the position before the leader proposes, so it outlives any of them.
void Boundaries::hold_position(WorkerGeneration& generation, const Donors& donors) {
  // A strict run checkpoints the start of its pass, but a new process needs the current counters.
  if (generation.start_of_pass && position_.here().loop) mark_blocks();
  if (generation.is_first_of_node()) {
    const Bytes position = position_.encode();
    transfer::hold(generation.port, kPositionPart,
                   {hash_bytes(position.span()),
                    encode_as_text(donors),
                    {Part::in_memory(kPositionPart, {position})}});
  }
  generation.sum({});
}

// After a membership change some workers may be past this point, so the next operation stops
// instead.
void Boundaries::stop_outside_loop() {
  if (position_.has_boundary_ahead()) return;
  if (operations_.wants_pause() && !position_.here().epoch && !position_.obstacle().empty())
    warn_of_obstacle();
  slot_.until_done([&](WorkerGeneration& generation) {
    generation.finish_if_concluded();
    if (generation.closed_last_pass && generation.stopping())
      conclude(generation, Concluded::early);
  });
}

void Boundaries::conclude(WorkerGeneration& generation, Concluded how, bool at_boundary) {
  generation.defer_rebalancing();
  const char* name = how == Concluded::complete ? "finish()" : "the end of a stopped job";
  if (operations_.synchronise(generation, name)) generation.begin_new_work();
  program_.require_finite();
  results_.conclude(generation, how, at_boundary);
  generation.finish();
}

void Boundaries::end_loop(bool needs_checkpoint) {
  if (writes_checkpoints_ && needs_checkpoint) {
    operations_.run(
        {.name = "the checkpoint after the loop",
         .work =
             [this](WorkerGeneration& generation) { checkpoints_.write_after_loop(generation); },
         .before_end = save_alone});
  }
  operations_.set_model_aside();
  pass_end_of_loop();
  note_end_of_training(false);
}

bool Boundaries::is_break() const {
  return std::uncaught_exceptions() == 0 && !operations_.is_inside_loop() && !position_.target() &&
         !slot_.has_told_program();
}

void Boundaries::leave_loop(std::function<void()> on_settled) noexcept {
  break_ = {std::move(on_settled)};
  last_boundary.clear();  // until it is settled, the break may be an exception of a Python program
  note_end_of_training(true);
  try {
    model_.set_replicas_aside();
    operations_.set_model_aside();
    if (writes_checkpoints_ && program_.exists() && copies_model_at_break) program_.set_aside();
  } catch (const std::exception&) {
    break_->failure = std::current_exception();
  }
}

void Boundaries::settle() {
  slot_.start();
  if (!break_) return;
  const Break left = *std::exchange(break_, std::nullopt);
  if (left.failure) std::rethrow_exception(left.failure);
  model_.with_replicas_set_aside([&] {
    operations_.run({.name = "the end of the loop", .before_end = save_alone});
    if (left.on_settled) left.on_settled();
    end_loop(true);
  });
  program_.drop_state_set_aside();
  note_end_of_training(true);
}

void Boundaries::pass_end_of_loop() {
  position_.close_loop();
  if (!position_.epoch()) last_boundary.clear();
}

// The supervisor compares this number between processes, so it must not count passes: a process may
// fail before it settles a break. A break that the others do not share was a Python exception.
void Boundaries::note_end_of_training(bool by_break) {
  const uint64_t work = program_.steps_done() + model_.stamps.blocks_before();
  meter_.work.set_loop_end(2 * work + (by_break ? 2 : 1));
}

}  // namespace hemiola::runtime
