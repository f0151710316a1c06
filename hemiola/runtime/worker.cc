#include "hemiola/runtime/worker.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/runtime/files/run_report.h"

namespace hemiola::runtime {

void rethrow_unless_error(const std::exception_ptr& failure) {
  try {
    if (failure) std::rethrow_exception(failure);
  } catch (const Error&) {
  }
}

Worker::Worker(const NodeSetup& node_setup, uint32_t worker_id, WorkerHost host,
               MeteredWorker worker_meter)
    : setup(node_setup),
      id(worker_id),
      declared(setup.engine()),
      meter(worker_meter),
      slot(
          meter, [this] { declared.close(); },
          [this] {
            host_.on_declared();
            // The replicas start from the checkpoint, or from the state of the running job.
            slot.until_done([this](WorkerGeneration& generation) {
              rows.start(generation);
              replicas.start(generation);
              if (steps) steps->fetch_state(generation);
            });
          }),
      rows(setup.engine(), id, declared, slot, position,
           [this](WorkerGeneration& generation) { withdraw(generation); }),
      replicas(declared, position),
      files(setup.engine(), declared, position),
      expiry(declared),
      operations(id, slot, position, rows, replicas, files, expiry),
      blocks(setup.engine(), declared, slot, position, rows, replicas, operations, files, expiry),
      loops(slot, position, operations, files),
      host_(std::move(host)) {
  position.after_loop = [this] {
    if (!position.epoch) meter.work.set_loop_end(position.pass + position.counters.steps);
  };
}

void Worker::serve(WorkerPort& driver_port, NodeGeneration& node) {
  MeteredWorker::Port port(driver_port, meter);
  WorkerGeneration generation(port, node, declared, position, meter);
  try {
    generation.after_step = [](size_t) {};
    generation.prepare_saving_replicas = [&] { replicas.prepare_saving(generation); };
    generation.begin();
    blocks.begin_generation(generation);
    if (RunReport* report = generation.report()) report->begin_generation(generation);
    port.start_measuring([&] { return generation.row_reads(); }, !node.tables.rotated());
    slot.offer(generation);
    port.stop_measuring();
  } catch (const JobEnded&) {  // the generation ended before it was offered to the program
  } catch (const std::exception& error) {
    try {
      generation.fail(error);
    } catch (const std::exception&) {  // it is reported, or the job has ended already
    }
  }
  rows.end_generation();
  WorkerTotals spent = generation.totals();
  spent.add_earlier(generation.earlier_totals());
  generation.earlier_totals() = std::move(spent);
}

void Worker::run_program(const std::function<void(Run&)>& work) {
  try {
    Run run(*this);
    work(run);
    if ((steps || !declared.replicas().empty()) && !result) {
      throw Error(fmt::format("a program with {} must call finish() while its model still exists",
                              steps ? "exact steps" : "a replica"));
    }
    if (!result) finish();
  } catch (const std::exception& error) {
    if (!slot.is_closed()) failure = std::current_exception();
    fail(error);
  } catch (...) {
    failure = std::current_exception();
    fail(std::runtime_error("an exception that is not a std::exception"));
  }
}

void Worker::fail(const std::exception& error) {
  if (!slot.was_used()) return host_.on_declaration_failed(error);
  try {
    // A change of the membership can discard the report, so it is sent in every generation.
    slot.until_done([&](WorkerGeneration& generation) { generation.fail(error); });
  } catch (const Error&) {  // the job is over
  }
}

// A process that is catching up would read newer values than the others did at this point. Its
// results could then differ from theirs, so it leaves the job.
void Worker::withdraw(WorkerGeneration& generation) {
  const std::string why = fmt::format(
      "the new process of node {} cannot catch up: it reads a table outside of blocks(), once(), "
      "epochs() and a loop with commit()",
      id / setup.engine().cluster.workers);
  if (generation.place().nodes <= setup.engine().cluster.min_nodes) throw Error(why);
  if (!std::exchange(has_withdrawn_, true)) setup.events->log(Level::warning, why);
  host_.leave();
  throw JobEnded(why);
}

Result Worker::finish() {
  operations.require_outside_blocks("finish()");
  meter.work.begin(WorkNote::Kind::finish);
  Result outcome{.took_part = false};
  try {
    // This adds the loss of the last local steps to the record that is reported next.
    if (position.counters.steps_are_local) {
      operations.run({.name = "the end of local steps", .may_stop = false});
    }
    slot.until_done([&](WorkerGeneration& generation) {
      const History::Counts history = generation.log().history().counts();
      outcome = {position.counters.last_pass_ended, history.lost, history.joined,
                 generation.node.folder};
      loops.report_records(generation);
      operations.recorded(generation, "finish()");
      operations.conclude(generation, Concluded::complete);
    });
  } catch (const Error& error) {
    if (error.code() != ErrorCode::job_over) throw;
  }
  result = outcome;
  return outcome;
}

StepLoops& Worker::add_exact_steps(ExactModel model) {
  declared.add_exact_steps(model);
  return steps.emplace(std::move(model), setup.engine().sync, slot, position, operations, loops,
                       files, replicas, meter);
}

bool Worker::try_action(const std::function<void()>& action, DiskWait& wait) {
  files.require_finite_program();  // once() is where a program saves its model
  std::optional<Error> disk_error;
  try {
    action();
  } catch (const Error& error) {
    if (error.code() != ErrorCode::disk_full) throw;
    disk_error = error;
  }
  std::cout.flush();  // the action's output must not be lost if this process fails
  std::fflush(stdout);
  if (!disk_error) return true;
  slot.try_once([&](WorkerGeneration& generation) {
    if (wait.is_over(generation)) throw *disk_error;
    wait.pause(generation, disk_error->what());
  });
  return false;
}

void Worker::once(const std::function<void()>& action) {
  operations.run({"once()"});
  const uint64_t block = position.counters.blocks_before++;
  DiskWait wait(setup.engine().cluster.patience);
  const auto was_run = [](std::span<const double> sums) { return sums[0] > 0; };
  for (bool done = false, is_retry = false; !done; is_retry = true) {
    meter.work.set_in_collective(true);
    rows.begin_block(block);
    const bool runs_action = query_generation([this](WorkerGeneration& generation) {
      if (generation.catching_up()) return false;
      if (!generation.was_concluded) operations.before_new_operation(generation);
      // Survivors whose logs lacked "once()" could write a checkpoint with the action half done.
      if (declared.has_stamps() && generation.closed_last_pass) generation.sum({});
      return generation.is_leader();
    });
    bool has_run = false;
    if (runs_action) {
      // A stop spares a node that saves. Otherwise a long action would cost one leader after
      // another.
      std::optional<MeteredWorker::Scope> saving;
      if (is_retry) saving.emplace(meter, record::Activity::saving);
      meter.work.begin(WorkNote::Kind::once, 0, block);
      has_run = try_action(action, wait);
      meter.work.end();
    }
    // If the leader has failed, it may have left the action half done. No checkpoint is written
    // before the next leader has repeated it, because a resumed run could count its pushes twice.
    done = was_run(operations.run(
        {.name = "the end of once()", .values = {has_run ? 1.0 : 0.0}, .has_succeeded = was_run}));
  }
  rows.end_block();
}

// This takes two collective operations. The checkpoint is written in the second and records the
// first as complete, so a resumed run does not repeat the pushes that came before.
void Worker::checkpoint() {
  operations.run({"checkpoint()"});
  operations.run({.name = "the end of checkpoint()",
                  .work = [&](WorkerGeneration& generation) { files.checkpoint_now(generation); }});
}

void Worker::save() {
  if (steps) throw Error("save() saves tables; write a model of exact steps yourself, in once()");
  // A model that is saved before the first epoch has a record counts as the model of epoch 1,
  // because 0 means that no model was saved.
  const auto epoch = static_cast<uint32_t>(std::max<size_t>(position.records.size(), 1));
  if (setup.config.saves_model) {
    // The operation's result says whether any attempt has saved the model, so that processes which
    // replay it know that too. Older checkpoints have no such result.
    Operations::Call call{.name = "save()", .values = {0}, .may_stop = false};
    call.work = [&](WorkerGeneration& generation) {
      if (files.save_model(generation, epoch)) call.values[0] = 1;
    };
    const std::vector<double> successes = operations.run(call);
    position.counters.last_save_has_failed = !successes.empty() && successes[0] == 0;
  }
  position.counters.saved_epoch = epoch;
}

}  // namespace hemiola::runtime
