// Simulates jobs that are stopped, lose power or finish, and then resume on other nodes and with
// other numbers of epochs, while nodes fail and join. resume_script.h has the oracle.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sysexits.h>

#include <cmath>
#include <cstdlib>
#include <filesystem>

#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "tests/support/seeds.h"
#include "tests/swarm/resume_script.h"

namespace hemiola::swarm {
namespace {

using enum ModelKind;

constexpr double kTimeLimit = 120;  // simulated seconds, after which a run counts as stuck
constexpr int kMaxFailures = 10;

const std::map<ModelKind, std::vector<std::string>> kSchemes = {
    {table, {"bsp", "ssp(2)", "essp(2)", "async"}},
    {replica_in_table, {"bsp", "ssp(2)", "async"}},
    {borrowed_replica, {"allreduce", "local(3)", "gossip", "groups(2, 2)"}},
    {exact_steps, {""}},
    {local_steps, {"local(3)", "gossip", "groups(2, 2)", "diloco(3)"}}};

Script random_script(uint64_t seed, ModelKind model) {
  Random random(mix(seed, 0x736372697074));
  Script script{.model = model};
  const bool has_long_epoch = random.chance(0.4);
  if (random.chance(0.3)) script.outer = Script::Outer::endless;
  if (has_long_epoch && random.chance(0.4)) script.outer = Script::Outer::none;
  script.max_epochs = has_long_epoch ? 1 : 5;
  script.loops = random.chance(0.3) ? 2 : 1;
  script.length = static_cast<uint32_t>(has_long_epoch ? 60 / script.loops : 1 + random.below(14));
  if (random.chance(0.3)) script.breaks_after_epoch = static_cast<int>(random.below(3));
  for (bool* choice : {&script.breaks_steps, &script.works_before_loop, &script.edits_at_top,
                       &script.evaluates_at_top, &script.evaluates_in_step,
                       &script.evaluates_after_loops, &script.swaps_weights}) {
    *choice = random.chance(0.4);
  }
  script.requests_checkpoints = random.chance(0.2);
  script.pushes_at_top =
      random.chance(0.2) && !script.has_steps() && script.outer != Script::Outer::none;
  return script;
}

std::string to_string(const Script& s) {
  std::string text = fmt::format("{}, {} epochs of {} x {}", kModelNames[static_cast<int>(s.model)],
                                 std::array{"counted", "endless", "no"}[static_cast<int>(s.outer)],
                                 s.loops, s.length);
  if (s.breaks_after_epoch >= 0) text += fmt::format(", breaks after {}", s.breaks_after_epoch);
  for (const auto& [is_set, name] : {std::pair{s.breaks_steps && s.has_steps(), "breaks steps"},
                                     {s.works_before_loop, "works before"},
                                     {s.edits_at_top, "edits"},
                                     {s.pushes_at_top, "pushes"},
                                     {s.evaluates_at_top, "evaluates at top"},
                                     {s.evaluates_in_step && s.has_steps(), "evaluates in step"},
                                     {s.evaluates_after_loops, "evaluates after"},
                                     {s.swaps_weights, "swaps"},
                                     {s.requests_checkpoints, "requests checkpoints"}}) {
    if (is_set) text += fmt::format(", {}", name);
  }
  return text;
}

// A series of runs in one folder. The last one is neither stopped nor loses power.
class ResumedJob {
 public:
  ResumedJob(uint64_t seed, const Script& script, bool verbose = false)
      : random_(seed), script_(script), verbose_(verbose), story_(to_string(script)) {
    for (int left = from(2, 4); left >= 0 && witness_.error.empty(); --left) run(left == 0);
  }

  const Witness& witness() const { return witness_; }
  const std::string& story() const { return story_; }

 private:
  int from(int low, int high) { return low + static_cast<int>(random_.below(high - low + 1)); }
  std::string pick(const std::vector<std::string>& list) {
    return list[random_.below(list.size())];
  }

  // Mostly within the run.
  double random_time() {
    const double cells_left = 1.0 * script_.first_cell_of(script_.epochs) - witness_.saved.size();
    return random_.uniform(0.001, (std::max(cells_left, 0.0) + 4) * kSecondsPerCell);
  }

  void edit_script() {
    // A `break` on the way to a position in the middle of an epoch is an error.
    const bool may_shrink = script_.outer != Script::Outer::endless || ending_ == "finish";
    if (ending_ == "finish" && script_.epochs < script_.max_epochs && random_.chance(0.5))
      ++script_.epochs;
    else if (ending_.empty() || random_.chance(0.6))
      script_.epochs = from(may_shrink ? 1 : script_.epochs, script_.max_epochs);
    script_.prunes_at_end = random_.chance(0.5);
    script_.pushes_at_end = random_.chance(0.5) && !script_.has_steps();
    witness_.most_epochs = std::max(witness_.most_epochs, script_.epochs);
  }

  Config draw_config() {
    const std::string every = pick({"0.1 s", "0.3 s", "1 epoch", "10 min"});
    Config config = runtime::in_folder(
        folder_,
        {.nodes = from(1, 4),
         .workers = script_.has_steps() ? 1 : from(1, 2),
         .scheme = pick(kSchemes.at(script_.model)),
         .seed = random_.below(1000),
         .settings = {"checkpoint.every=" + every},
         .simulation = {.latency = random_.uniform(50e-6, 1e-3), .power_cut_at = kTimeLimit}});
    config.simulation.jitter = config.simulation.latency;
    for (int n = 0; n < config.nodes; ++n)
      config.simulation.speeds.push_back(random_.uniform(0.5, 1.5));
    if (config.scheme.starts_with("diloco")) {  // the oracle needs a plain mean
      config.settings.insert(config.settings.end(),
                             {"sync.outer_momentum=0", "sync.outer_rate=1", "sync.compress=none"});
      witness_.may_drop_work |= config.nodes > 1;
    }
    if (verbose_) config.output = {.verbose = true, .log = stdout};
    if (newest_checkpoint()) {
      config.resume = "";
    } else {
      std::filesystem::remove_all(config.folder);
    }
    story_ += fmt::format("\n  {} epochs on {} x {} {}, checkpoints every {}{}{}", script_.epochs,
                          config.nodes, config.workers, config.scheme, every,
                          script_.prunes_at_end ? ", prunes" : "",
                          script_.pushes_at_end ? ", pushes" : "");
    return config;
  }

  // Returns whether the job may be unable to continue. That is left to models that never continue
  // with lost rows.
  bool draw_kills(Config& config, bool must_finish) {
    if (!has_kills_ || config.nodes == 1) return false;
    const bool may_fail =
        !must_finish && (script_.model == table || script_.has_steps()) && random_.chance(0.3);
    if (may_fail && random_.chance(0.5)) {
      config.settings.push_back("cluster.on_loss=end");
      story_ += ", ends on a loss";
    }
    double at = 0;
    auto node = static_cast<uint32_t>(random_.below(config.nodes));
    for (int kills = from(1, 2); kills > 0; --kills) {
      config.simulation.kills.push_back({node, at += random_time()});
      witness_.workers_killed += config.workers;
      story_ += fmt::format(", kill {} at {:.4f}", node, at);
      if (random_.chance(0.2)) break;
      config.simulation.restarts.push_back({node, at += random_.uniform(0.001, 0.1)});
      story_ += fmt::format(" until {:.4f}", at);
      // Some member must survive, because a simulation has no supervisor to restart the job.
      if (may_fail && config.nodes > 2) node = static_cast<uint32_t>(random_.below(config.nodes));
    }
    return may_fail;
  }

  void draw_interruption(Config& config) {
    if (random_.chance(0.35)) {
      config.simulation.power_cut_at = random_time();
      story_ += fmt::format(", power cut at {:.4f}", config.simulation.power_cut_at);
    } else if (random_.chance(0.7)) {
      std::stop_source stop;
      config.stop = stop.get_token();
      const double at = random_time();
      story_ += fmt::format(", stop at {:.4f}", at);
      witness_.run.on_work = [this, stop, at](double now) mutable {
        if (now >= at && stop.request_stop() && witness_.run.is_swapped)
          witness_.reached.insert("stop while swapped");
      };
    }
  }

  std::string simulate_to_ending(const Config& config, bool may_fail) {
    try {
      simulate(config, [&](Run& run) { run_script(run, script_, witness_); });
      return "finish";
    } catch (const Error& error) {
      const ErrorCode code = error.code();
      if (code == ErrorCode::interrupted && config.stop.stop_requested()) return "stop";
      const bool has_lost_power = std::string_view(error.what()).ends_with("lost power");
      if (has_lost_power && config.simulation.power_cut_at < kTimeLimit) return "power cut";
      witness_.require(may_fail && exit_code(code) == EX_TEMPFAIL && !has_lost_power,
                       fmt::format("{}: {}", to_string(code), error.what()));
      return "failure";
    }
  }

  void run(bool is_last) {
    const Script before = script_;
    edit_script();
    witness_.run = {.follows = ending_};
    Config config = draw_config();
    const bool may_fail = draw_kills(config, is_last);
    if (!is_last) draw_interruption(config);
    if (verbose_) fmt::print("{}\n", story_);
    ending_ = simulate_to_ending(config, may_fail);
    story_ += ": " + ending_;
    if (ending_ == "finish") check_finished_run(before);
    // A stop need not wait until the work of a failed node has been repeated.
    if (ending_ == "finish" || (ending_ == "stop" && config.simulation.kills.empty()))
      witness_.saved.merge(witness_.run.trained);
    if (script_.defect == Defect::last_checkpoint_missing && newest_checkpoint())
      std::filesystem::remove_all(newest_checkpoint()->path);
  }

  void check_finished_run(const Script& before) {
    if (!script_.has_steps()) {
      const float saved = runtime::saved_values(folder_, "cells")[0];
      witness_.require(std::abs(saved - witness_.run.first_cell_at_end) < 1e-4,
                       "the saved model is not that of the script's end");
    }
    const bool has_trained = !witness_.run.trained.empty();
    if (script_.epochs < before.epochs && !has_trained) witness_.reached.insert("fewer epochs");
    if (witness_.run.follows != "finish") return;
    if (script_.epochs == before.epochs && script_.outer != Script::Outer::endless)
      witness_.require(!has_trained, "a finished run has continued with the same number of epochs");
    if (has_trained && before.prunes_at_end) witness_.reached.insert("more epochs after pruning");
    if (script_.pushes_at_end && !before.pushes_at_end)
      witness_.reached.insert(has_trained ? "more epochs and a new push" : "only a new push");
  }

  std::optional<GoodCheckpoint> newest_checkpoint() const {
    return newest_good(folder_.path("run/checkpoints"), [](const std::string&) {});
  }

  Random random_;
  Script script_;
  const bool verbose_;
  const bool has_kills_ = random_.chance(0.6);  // the oracle of averages is stricter without
  const test::TempFolder folder_;
  Witness witness_;
  std::string story_;
  std::string ending_;  // of the last run
};

class Resumes : public testing::Test {
 protected:
  // On a disk, most of the time would go into fsync().
  static void SetUpTestSuite() {
    if (::access("/dev/shm", W_OK) == 0) ::setenv("TMPDIR", "/dev/shm", /*overwrite=*/0);
  }

  // The seeds take turns among `models`. Each model must reach each of `cases` in 2 % of its jobs.
  static void check_jobs(
      Seeds todo, const std::vector<ModelKind>& models, const std::vector<std::string>& cases,
      const std::function<void(Script&)>& adjust = [](Script&) {}) {
    std::map<ModelKind, std::map<std::string, uint64_t>> reached;
    int failures = 0;
    for (const uint64_t seed : todo) {
      const std::string replay_command = replay(seed);
      Script script = random_script(seed, models[seed % models.size()]);
      adjust(script);
      const ResumedJob job(seed, script, todo.size() == 1);
      for (const std::string& name : job.witness().reached) ++reached[script.model][name];
      if (job.witness().error.empty()) continue;
      ADD_FAILURE() << job.witness().error << "\n" << job.story() << "\n" << replay_command;
      if (++failures == kMaxFailures) return;
    }
    if (todo.size() < 100 * models.size()) return;
    for (const ModelKind model : models) {
      for (const std::string& name : cases) {
        fmt::print("  {:20}{:28}{:6}\n", kModelNames[static_cast<int>(model)], name,
                   reached[model][name]);
        EXPECT_GE(reached[model][name], todo.size() / models.size() / 50);
      }
    }
  }
};

const std::vector<ModelKind> kAllModels = {table, replica_in_table, borrowed_replica, exact_steps,
                                           local_steps};

TEST_F(Resumes, Any_script_keeps_its_position_and_model_through_stops_failures_and_joins) {
  check_jobs(seeds(100, 1500), kAllModels,
             {"join", "fewer epochs", "more epochs after pruning", "join in a long epoch",
              "stop in a long epoch", "power cut in a long epoch"});
}

TEST_F(Resumes, Weights_may_be_swapped_for_an_evaluation_while_a_node_joins_or_the_job_stops) {
  check_jobs(seeds(20, 200), {exact_steps, local_steps},
             {"join while swapped", "stop while swapped"}, [](Script& script) {
               script.swaps_weights = script.evaluates_in_step = script.evaluates_after_loops =
                   true;
             });
}

TEST_F(Resumes, A_finished_run_continues_after_pruning_or_with_a_push_added_at_its_end) {
  check_jobs(seeds(30, 300), {table, replica_in_table, borrowed_replica},
             {"more epochs after pruning", "more epochs and a new push", "only a new push"},
             [](Script& script) {
               script.outer = Script::Outer::counted;
               script.max_epochs = 8, script.length = 3;
             });
}

TEST_F(Resumes, Each_deliberate_defect_is_caught) {
  for (const auto& [defect, model] : {std::pair{Defect::variables_not_restored, exact_steps},
                                      {Defect::repeated_push_counts, table},
                                      {Defect::push_dropped, table},
                                      {Defect::swapped_at_boundary, borrowed_replica},
                                      {Defect::pruned_in_checkpoint, local_steps},
                                      {Defect::last_checkpoint_missing, replica_in_table}}) {
    std::string error;
    for (uint64_t seed = 1; seed <= 100 && error.empty(); ++seed) {
      Script script = random_script(seed, model);
      ASSERT_EQ(ResumedJob(seed, script).witness().error, "")
          << "without the defect, seed " << seed;
      script.defect = defect;
      error = ResumedJob(seed, script).witness().error;
    }
    fmt::print("  {}\n", error);
    EXPECT_NE(error, "") << static_cast<int>(defect);
  }
}

}  // namespace
}  // namespace hemiola::swarm
