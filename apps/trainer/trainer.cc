#include "trainer/trainer.h"

#include <fmt/format.h>
#include <malloc.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <memory>
#include <sstream>

#include "data/cache/remote_cache.h"
#include "data/files/thread_runner.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/storage/run_folder.h"
#include "trainer/early_stopping.h"
#include "trainer/resume.h"
#include "trainer/shared_inheritance.h"

namespace hemiola {
namespace {

// The most epochs of a job with early stopping.
constexpr uint32_t kMaxEpochs = 300;

// Tells the user which scheme was chosen, unless the user has set it, and how the batch size and
// the learning rate were scaled.
std::string scheme_and_scaling_text(const Job& job, const Task& task, const TrainerNotes& notes) {
  const EngineSettings& engine = job.engine;
  const std::string steps = task.step_scaling_note().empty() ? "" : task.step_scaling_note() + "\n";
  if (engine.nodes() == 1 || engine.has_named("sync.scheme")) return steps;
  const char* how = engine.rotates()    ? "partitions of the model rotate among the nodes"
                    : engine.merges()   ? "nodes merge their updates periodically"
                    : engine.averages() ? "nodes average their models periodically"
                                        : "nodes share rows in tables";
  const std::string text =
      fmt::format("{}: {}{}\n{}", engine.scheme(), how, notes.why_scheme, steps);
  if (!notes.on_one_machine || !notes.why_scheme.empty()) return text;
  return text + fmt::format(
                    "all nodes are on this machine, so one process would be faster: use --nodes 1 "
                    "--workers {}\n",
                    engine.nodes() * engine.workers());
}

Evaluation evaluation_of(const Task& task) {
  return {.parts = task.evaluation_parts(),
          .sums = task.metric_sums(),
          .evaluate = [&task](uint32_t part, Parameters& rows,
                              std::span<double> sums) { task.evaluate(part, rows, sums); },
          .metrics = [&task](std::span<const double> sums) { return task.metrics(sums); },
          .partition_of = [&task](uint32_t part) { return task.partition_for(part); }};
}

Description description_of(const Job& job, const LoadedTask& loaded, const TrainerNotes& notes) {
  const Task& task = *loaded.task;
  const TrainingPlan plan = training_plan(job, loaded);
  Description description{
      .kind = job.model_name,
      .settings = loaded.chosen_settings,
      .facts = loaded.all_facts(),
      .known = [&task](const auto& write) { task.known(write); },
      .data_digest = loaded.digest,
      .examples = task.plan(job.engine.nodes() * job.engine.workers()).examples(),
      .text = loaded.description + "\n" + scheme_and_scaling_text(job, task, notes),
      .load_seconds = notes.load_seconds,
      .stops_early = plan.stops_early,
      .saves_only_at_end = !plan.stops_early,
      .final_evaluation = evaluation_of(task)};
  description.evaluated_on = [&job, &loaded, plan](std::span<const EpochRecord> records) {
    const bool test_data_decide = std::ranges::any_of(records, [](const EpochRecord& record) {
      return !record.metrics.empty() && !deciding_metric(record.metrics).name.starts_with("valid_");
    });
    return test_data_decide && plan.stops_early && !loaded.solves_to_convergence
               ? evaluated_and_chosen_on(job, loaded, "the best epoch")
               : loaded.evaluated_on;
  };
  description.on_resume = [&job, &loaded, plan](const Manifest& checkpoint, bool other_data) {
    return choose_how_to_resume(checkpoint, other_data, job, loaded, plan);
  };
  return description;
}

void declare_task(Run& run, const LoadedTask& loaded) {
  const Task& task = *loaded.task;
  const auto kinds = task.row_kinds();
  uint32_t number = 0;
  for (TableSpec& spec : task.tables()) {
    TableDetails details{.names = loaded.row_names(TableId{number})};
    if (number < kinds.size()) details.kinds = kinds[number];
    if (number++ == 0) details.partitions = task.partitions();
    run.table(std::move(spec), std::move(details));
  }
  for (SamplerSpec& sampler : task.samplers()) run.sampler(std::move(sampler));
  for (const Hook::When when : {Hook::When::start, Hook::When::epoch, Hook::When::save}) {
    run.hook(when, task.hook_rounds(when),
             [&task](const Hook& hook, Parameters& rows) { task.run_hook(hook, rows); });
  }
}

// Fails the job if the loss is not finite, or if the final loss is more than twice both that of the
// first epoch and that of a model that only guesses. Computing that baseline reads all data, so
// only the leader checks the second condition.
void require_convergence(Run& run, const Task& task, bool last_epoch) {
  const EpochRecord& latest = run.history().back();
  const double first_loss = run.history().front().loss;
  const bool ended_worse = last_epoch && first_loss > 0 && latest.loss > 2 * first_loss &&
                           run.is_leader() && latest.loss > 2 * task.baseline_loss();
  if (std::isfinite(latest.loss) && !ended_worse) return;
  throw Error(
      fmt::format("training diverged: the loss of epoch {} is {:f}, that of epoch 1 was {:f}; "
                  "lower train.learning_rate, or use fewer workers",
                  latest.epoch, latest.loss, first_loss),
      ErrorCode::diverged);
}

void warn_of_poor_result(Run& run, const Job& job, const Task& task, const TrainingPlan& plan) {
  const auto history = run.history();
  if (history.empty() || !run.is_leader()) return;
  const uint32_t best = plan.stops_early ? early_stopping_of(history).best : 0;
  const EpochRecord& kept = best > 0 ? history[best - 1] : history.back();
  if (plan.stops_early && is_unsolved(kept)) {
    run.events().log(
        Level::warning,
        fmt::format("the weights have not converged after {} epochs, so they are not the exact "
                    "solution; increase train.epochs{}",
                    kept.epoch, run.workers() > 1 ? ", or use fewer workers" : ""));
  }
  const double baseline = kept.loss > 0 ? task.baseline_loss() : 0;
  if (baseline == 0 || kept.loss < 0.99 * baseline) return;
  const bool has_rate = !job.engine.text("train.learning_rate").empty();
  run.events().log(
      Level::warning,
      fmt::format(
          "the model has learnt nothing: its loss is {:.4g}, and that of guessing is {:.4g}; train "
          "longer{}",
          kept.loss, baseline, has_rate ? ", or try another train.learning_rate" : ""));
}

// A node's data. The thread that loads them shares the ownership, because it may outlive the run.
struct NodeData {
  Job job;
  TrainerNotes notes = {};
  std::unique_ptr<RemoteCache> remote = nullptr;
  LoadedTask loaded = {};

  void load(const Preparation& node) {
    const auto begun = std::chrono::steady_clock::now();
    notes.on_one_machine = node.on_one_machine;
    std::optional<ScopedActivity> loading;
    if (node.first_node)
      loading.emplace(*node.events, ActivityStarted::Kind::loading, file_bytes());
    std::function<InheritedState()> inherited = [initial_job = job, node] {
      return read_inherited_state(*initial_job.model, node.resumed_from, node.folder);
    };
    RemoteCache::OtherFiles other_files;
    if (node.files && !node.on_one_machine) {
      const auto shared = std::make_shared<SharedInheritance>(node, inherited);
      inherited = [shared] { return shared->get(); };
      other_files[SharedInheritance::kName] = [shared](const std::string&) {
        return shared->path_for_peers();
      };
    }
    if (node.files) {
      const auto build_cache = [this, initial_job = job, inherited] {
        load_task(initial_job, run_sequentially, {.min_bytes = 0, .peers = remote.get()},
                  inherited());
      };
      remote = std::make_unique<RemoteCache>(node.files, job.data, build_cache, other_files,
                                             node.first_node);
    }
    const auto print_line = [events = node.events](const std::string& line) {
      events->text(line + "\n");
    };
    const auto load_job = [&] {
      loaded = {};
      loaded = load_task(job, thread_runner(job.engine.workers()),
                         {.on_progress = print_line, .peers = remote.get()}, inherited());
    };
    load_job();
    // The model's size is known only after loading. A task is built for one scheme, so it must be
    // loaded again if the scheme changes.
    if (switch_to_merge(node) || switch_to_tables(node.memory_bytes)) load_job();
    ::malloc_trim(0);  // return the memory that loading has freed to the operating system
    if (remote) remote->finish_loading();
    notes.load_seconds =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
  }

  uint64_t model_bytes() const {
    uint64_t bytes = 0;
    for (const TableSpec& table : loaded.task->tables())
      bytes += uint64_t{table.rows} * table.row_length * sizeof(float);
    return bytes;
  }

  // Changes a scheme that the user has left open, if `rotate` does not suit the data. Otherwise it
  // can only warn. All nodes must decide alike, so the replicas have to fit any machine.
  bool switch_to_merge(const Preparation& node) {
    constexpr uint64_t kMostReplicaBytes = 1 << 30;
    if (loaded.why_not_rotate.empty()) return false;
    const bool is_open = job.engine.scheme() == "rotate" && !job.engine.has_named("sync.scheme");
    Job merged = is_open ? without(Avoided::rotation, job) : job;
    const uint64_t room = std::min(kMostReplicaBytes, node.memory_bytes);
    if (merged.engine.merges() && merged.engine.replica_bytes(model_bytes()) <= room) {
      job = std::move(merged);
      notes.why_scheme = ", because " + loaded.why_not_rotate;
      return true;
    }
    const char* advice = "; use fewer, or sync.scheme=merge if each has room for the whole model";
    if (node.first_node) node.events->log(Level::warning, loaded.why_not_rotate + advice);
    return false;
  }

  // Changes the job's scheme if the user has left it open and its replicas need more than `memory`.
  bool switch_to_tables(uint64_t memory) {
    const uint64_t needed = job.engine.replica_bytes(model_bytes());
    if (needed <= memory) return false;
    Job partitioned = without(Avoided::replicas, job);
    if (partitioned.engine.averages()) return false;
    job = std::move(partitioned);
    notes.why_scheme =
        fmt::format(", because replicas of the model ({}) would need {} on a node that has {}",
                    human_bytes(model_bytes()), human_bytes(needed), human_bytes(memory));
    return true;
  }

  uint64_t file_bytes() const {
    std::istringstream paths(job.data.train + "," + job.data.valid + "," + job.data.test);
    uint64_t bytes = 0;
    for (std::string path; std::getline(paths, path, ',');) bytes += size_of(path);
    return bytes;
  }
};

// Declares the task's tables, describes the job to `run`, and returns the blocks of an epoch.
BlockPlan declare_training(Run& run, const Job& job, const LoadedTask& loaded,
                           const TrainerNotes& notes) {
  const Task& task = *loaded.task;
  declare_task(run, loaded);
  Description description = description_of(job, loaded, notes);
  // Computing the merge plan reads all data, and a node uses only the plan of its first worker.
  if (job.engine.merges() && run.id() % job.engine.workers() == 0)
    description.merge = task.merge_plan();
  run.describe(std::move(description));

  BlockPlan blocks = task.plan(run.planned_workers());
  blocks.looks_ahead = task.looks_ahead();
  return blocks;
}

}  // namespace

TrainingPlan training_plan(const Job& job, const LoadedTask& loaded) {
  const TrainOptions& options = job.train;
  const bool stops_early = options.epochs == 0 && options.evaluate_every > 0 &&
                           (loaded.holds_out() || loaded.solves_to_convergence);
  const uint32_t default_epochs = stops_early ? kMaxEpochs : kEpochsWithoutEvaluation;
  return {options.epochs > 0 ? options.epochs : default_epochs, stops_early,
          options.evaluate_every};
}

Config config_for(const Job& job, Config config) {
  config.saves_model = job.train.save;
  config.frontend =
      Frontend{.settings = job.engine,
               .epochs = job.train.epochs,
               .check_resume = [job](const Manifest& from) { require_compatible(from, job); }};
  return config;
}

void train(Run& run, const Job& job, const LoadedTask& loaded, const TrainerNotes& notes) {
  const Task& task = *loaded.task;
  const TrainingPlan plan = training_plan(job, loaded);
  const BlockPlan blocks = declare_training(run, job, loaded, notes);
  const Evaluation evaluation = evaluation_of(task);
  for (const uint32_t epoch : run.epochs(plan.epochs)) {
    const Totals totals = run.for_each_block(blocks, [&](Block& block) {
      const LossSum loss = task.train(block.work(), block.parameters());
      run.add(loss.sum);
      block.set_examples(loss.examples);
      if (loaded.on_examples_read) loaded.on_examples_read(static_cast<uint64_t>(loss.examples));
    });
    run.log({{"loss", totals.examples > 0 ? totals[0] / totals.examples : 0}});
    require_convergence(run, task, plan.is_last(epoch));
    if (plan.evaluates(epoch)) run.log(run.evaluate(evaluation));
    if (!plan.stops_early) continue;
    const EarlyStopping progress = early_stopping_of(run.history());
    if (progress.best == epoch + 1) run.save();
    if (progress.should_stop) break;
  }
  warn_of_poor_result(run, job, task, plan);
}

Program training_program(const Job& job) {
  const auto data = std::make_shared<NodeData>(job);
  return {.prepare = [data](const Preparation& node) { data->load(node); },
          .work = [data](Run& run) { train(run, data->job, data->loaded, data->notes); },
          .revise_settings =
              [data] {
                return data->notes.why_scheme.empty() ? std::nullopt
                                                      : std::optional(data->job.engine);
              }};
}

std::string evaluated_and_chosen_on(const Job& job, const LoadedTask& loaded,
                                    const std::string& chosen) {
  constexpr std::string_view kHeldOut = "held-out";
  const std::string fold_column = job.engine.text("data.fold_column");
  const bool has_test_data = !job.data.test.empty() || (!fold_column.empty() && fold_column != "0");
  std::string text = loaded.evaluated_on;
  const size_t at = text.find(kHeldOut);
  if (!has_test_data || at == text.npos) return text;
  return fmt::format("{} (optimistic: they also chose {})",
                     text.replace(at, kHeldOut.size(), "test"), chosen);
}

}  // namespace hemiola
