#include "hemiola/runtime/worker.h"

#include <fmt/format.h>

#include <cstdio>
#include <iostream>
#include <utility>

#include "hemiola/runtime/files/run_report.h"

namespace hemiola::runtime {

void rethrow_unless_error(const std::exception_ptr& failure) {
  try {
    if (failure) std::rethrow_exception(failure);
  } catch (const Error&) {
  }
}

Worker::Worker(const NodeSetup& node_setup, uint32_t worker_id,
               std::function<void(const std::exception*)> on_declared, MeteredWorker worker_meter)
    : setup(node_setup),
      id(worker_id),
      meter(worker_meter),
      slot(
          meter, [this] { declared.close(); },
          [this] { on_declared_(nullptr), boundaries.start(), same_job.start(); }),
      on_declared_(std::move(on_declared)) {
  model.access.steps_done = [this] { return program.steps_done(); };
}

void Worker::serve(WorkerPort& driver_port, NodeGeneration& node) {
  MeteredWorker::Port port(driver_port, meter);
  WorkerGeneration generation(port, node, declared, position, meter);
  try {
    generation.begin();
    pass.begin_generation(generation);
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
  model.mirrored.end_generation();
  WorkerTotals spent = generation.totals();
  spent.add_earlier(generation.earlier_totals());
  generation.earlier_totals() = std::move(spent);
}

void Worker::run_program(const std::function<void(Run&)>& work) {
  try {
    Run run(*this);
    work(run);
    if ((program.exists() || !declared.replicas().empty()) && !result) {
      throw Error(fmt::format("a program with {} must call finish() while its model still exists",
                              program.exists() ? "exact steps" : "a replica"));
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
  if (!slot.was_used()) return on_declared_(&error);
  try {
    // A change of the membership can discard the report, so it is sent in every generation.
    // Within a step the model is intact, and this may be the last node that has it.
    const bool saves = code_of(error) == ErrorCode::too_many_at_once && program.micro_batches() > 0;
    slot.until_done([&](WorkerGeneration& generation) { generation.fail(error); },
                    saves ? boundaries.save_alone : nullptr);
  } catch (const Error&) {  // the job is over
  }
}

Result Worker::finish() {
  operations.require_outside_loops("finish()");
  meter.begin_work(WorkNote::Kind::finish);
  Result outcome{.took_part = false};
  try {
    steps.leave();
    epochs.leave();
    boundaries.before_collective("finish()");
    if (position.target()) throw position.deviation("ends");
    arrivals.compare_models_next();
    slot.until_done([&](WorkerGeneration& generation) {
      const History::Counts history = generation.log().history().counts();
      outcome = {position.seconds(), history.lost, history.joined, generation.node.folder};
      operations.begin(generation);
      boundaries.conclude(generation, Concluded::complete);
    });
  } catch (const Error& error) {
    if (error.code() != ErrorCode::job_over) throw;
  }
  records.end_pending(position.seconds());
  result = outcome;
  return outcome;
}

std::vector<double> Worker::collective(const Operations::Call& call) {
  boundaries.before_collective(call.name);
  if (position.target()) {
    std::vector<double> sums = call.values.empty() ? call.values : position.recall(call.name);
    sums.resize(call.values.size());  // a checkpoint may come from a stranger
    return sums;
  }
  std::vector<double> sums = operations.run(call);
  if (!sums.empty()) position.keep_result(call.name, sums);
  boundaries.stop_outside_loop();
  return sums;
}

bool Worker::try_action(const std::function<void()>& action, DiskWait& wait) {
  program.require_finite();  // once() is where a program saves its model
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
    const Error error = with_machine(generation, *disk_error);
    if (wait.is_over(generation)) throw error;
    if (!generation.is_leader() && !wait.has_begun())  // the leader's pause says so itself
      setup.events->log(Level::warning, fmt::format("{}; waiting for space", error.what()));
    wait.pause(generation, error.what());
  });
  return false;
}

void Worker::once(const std::function<void()>& action) {
  collective({.name = "once()", .precedes_use_of_model = true});
  if (position.target()) return;
  DiskWait wait(config.cluster.patience);
  for (bool done = false, is_retry = false; !done; is_retry = true) {
    meter.work.set_in_collective(true);
    model.stamps.begin_block(0);
    bool has_run = false;
    if (query_generation([](WorkerGeneration& generation) { return generation.is_writer(); })) {
      // A stop spares a node that saves. Otherwise a long action would cost one writer after
      // another.
      std::optional<MeteredWorker::Scope> saving;
      if (is_retry) saving.emplace(meter, record::Activity::saving);
      meter.begin_work(WorkNote::Kind::once, 0, model.stamps.blocks_before());
      has_run = try_action(action, wait);
      meter.end_work();
    }
    done = operations.run({.name = "the end of once()", .values = {has_run ? 1.0 : 0.0}})[0] > 0;
  }
  model.stamps.end_block();
  model.stamps.end_loop(1);
  boundaries.stop_outside_loop();
}

void Worker::save() {
  if (program.exists() && declared.tables().empty())
    throw Error("save() saves tables; write a model of exact steps yourself, in once()");
  boundaries.before_collective("save()");
  if (position.target()) return;
  Operations::Call call{.name = "save()", .values = {0}};  // whether any attempt has succeeded
  call.work = [&](WorkerGeneration& generation) {
    program.require_finite();
    if (results.save_model(generation)) call.values[0] = 1;
  };
  results.note_save(!setup.config.saves_model || operations.run(call)[0] > 0);
}

}  // namespace hemiola::runtime
