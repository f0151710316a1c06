#include "whatif/what_if.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "hemiola/config.h"
#include "hemiola/error.h"
#include "whatif/recorded_job.h"

namespace hemiola::whatif {
namespace {

// An Ethernet frame of 1,514 bytes carries 1,448 bytes of a TCP stream.
constexpr double kPayloadShare = 1448.0 / 1514;
// Schemes whose throughputs differ by less than this fraction count as equally fast.
constexpr double kTieTolerance = 0.01;
// Each simulation of a job reads its data again, so the usual alternative schemes are skipped for
// data that are larger than this.
constexpr uint64_t kLargeDataBytes = 200'000'000;

Link default_link() {
  return {Simulation().bytes_per_second * kPayloadShare, Simulation().latency};
}

Machines recorded_machines(const RunProfile& profile) {
  return {profile.nodes, profile.link.value_or(default_link())};
}

Machines machines_for(const RunProfile& profile, const Question& question) {
  Machines machines = recorded_machines(profile);
  const size_t nodes = question.nodes.value_or(machines.nodes.size());
  if (nodes == 0 || nodes > kMaxNodes) {
    throw Error(
        fmt::format("a replay supports 1 to {} nodes, not {}; set --nodes", kMaxNodes, nodes));
  }
  machines.nodes.resize(nodes, profile.typical_node());
  for (const auto& [node, slowdown] : question.slow_nodes) {
    if (node >= nodes) {
      throw Error(
          fmt::format("--slow-node names node {}, but the nodes are 0 to {}", node, nodes - 1));
    }
    NodeSpeed& speed = machines.nodes[node] = profile.typical_node();
    speed.step_seconds *= slowdown;
    speed.optimizer_seconds *= slowdown;
  }
  if (question.bytes_per_second) {
    machines.link.bytes_per_second = *question.bytes_per_second * kPayloadShare;
  }
  machines.link.latency = question.latency.value_or(machines.link.latency);
  return machines;
}

// Replays the part of the run in which its throughput was measured.
Throughput replay_as_recorded(RunProfile profile, const Costs& costs) {
  if (!profile.has_measured_epoch_ends()) profile.steps_per_epoch = 0;
  return replay(profile, profile.scheme, recorded_machines(profile), costs);
}

// Workers that use some rows more than others, or the same row twice, send fewer bytes than the
// replay's, which choose uniformly. The recorded bytes show by how much.
double fitted_row_traffic(const RunProfile& profile) {
  if (profile.dense_values > 0 || !(profile.measured.bytes_per_example > 0)) return 1;
  const Throughput uniform = replay_as_recorded(profile, {});
  return std::clamp(profile.measured.bytes_per_example / uniform.bytes_per_example, 0.01, 100.0);
}

// Returns the most probable overhead, given the measured throughput. A run that was limited by its
// computing or by its link says little about the overhead, and a plain fit would then explain the
// noise of the measurement with an absurd value. So the misfit is weighed against the distance
// from the typical overhead of 1.
double fitted_overhead(const RunProfile& profile, Costs costs) {
  constexpr double kMeasurementError = 0.02, kSpreadOfMachines = 1;  // of the logarithms
  constexpr std::array kOverheads = {1.0 / 16, 1.0, 4.0, 32.0};
  std::array<double, kOverheads.size()> seconds_per_example{};
  for (size_t i = 0; i < kOverheads.size(); ++i) {
    costs.overhead = kOverheads[i];
    seconds_per_example[i] = 1 / replay_as_recorded(profile, costs).examples_per_second;
  }
  const double max_overhead = profile.max_ns_per_byte.value_or(HUGE_VAL) / kTypicalNsPerByte;
  double best = kOverheads[0], least_penalty = HUGE_VAL;
  for (size_t i = 0; i + 1 < kOverheads.size(); ++i) {
    for (double overhead = kOverheads[i]; overhead < std::min(kOverheads[i + 1], max_overhead);
         overhead *= 1.02) {
      const double seconds =
          std::lerp(seconds_per_example[i], seconds_per_example[i + 1],
                    (overhead - kOverheads[i]) / (kOverheads[i + 1] - kOverheads[i]));
      const double penalty =
          std::hypot(std::log(seconds * profile.measured.examples_per_second) / kMeasurementError,
                     std::log(overhead) / kSpreadOfMachines);
      if (penalty >= least_penalty) continue;
      least_penalty = penalty;
      best = overhead;
    }
  }
  return best;
}

// Spells the scheme as the engine does, with its default arguments, and without settings that
// change nothing. Throws Error if it is invalid, or not for a program of this kind.
Scheme normalised_scheme(Scheme scheme, const RunProfile& profile, size_t nodes) {
  if (scheme.name == kExact) {
    const auto is_codec = [](const std::string& text) {
      return text.starts_with("sync.compress=");
    };
    if (profile.micro_batches == 0 || !std::ranges::all_of(scheme.settings, is_codec)) {
      throw Error(
          "the scheme exact is for programs with micro-batches, and its only setting is "
          "sync.compress");
    }
    if (scheme.settings.empty() || scheme.settings.back().ends_with("=none")) return {scheme.name};
    return {scheme.name, {scheme.settings.back()}};
  }
  if (scheme.name == "merge" || scheme.name == "rotate") {
    throw Error(
        fmt::format("{} cannot be replayed, because its messages depend on the data; "
                    "simulate the job itself with `hemiola sim JOB.toml`",
                    scheme.name));
  }
  std::vector<NamedSetting> written = {{"cluster.nodes", std::to_string(nodes), "--nodes"},
                                       {"sync.scheme", scheme.name, "the command line"}};
  const EngineSettings defaults = EngineSettings::parse(written);
  for (const std::string& setting : scheme.settings) {
    const size_t equals = setting.find('=');
    written.push_back({setting.substr(0, equals), setting.substr(equals + 1), "the command line"});
  }
  const EngineSettings settings = EngineSettings::parse(written);
  if (settings.averages() != (profile.dense_values > 0)) {
    throw Error(fmt::format("{} is a scheme for {}, but this run has trained {}", scheme.name,
                            settings.averages() ? "replicas" : "tables",
                            settings.averages() ? "tables" : "a dense model"));
  }
  scheme.name = settings.scheme();
  if (settings.values() == defaults.values()) scheme.settings.clear();
  return scheme;
}

// The schemes that are closest to training on one machine come first, so that they win ties.
std::vector<std::string> usual_schemes(const RunProfile& profile) {
  if (profile.dense_values == 0) return {"bsp", "ssp(3)", "async"};
  return {profile.micro_batches > 0 ? std::string(kExact) : "allreduce",
          "backup_workers",
          "groups",
          "gossip",
          "local(8)",
          "diloco"};
}

std::vector<Scheme> requested_schemes(const RunProfile& profile, const Question& question) {
  constexpr std::string_view kSchemeKey = "sync.scheme=";
  std::vector<Scheme> schemes;
  std::vector<std::string> others;
  for (const std::string& setting : question.settings) {
    if (!setting.starts_with("sync.") || !setting.contains('=')) {
      throw Error(
          fmt::format("`{}` cannot be changed in a replay, which takes only settings such "
                      "as sync.scheme=gossip",
                      setting));
    }
    if (setting.starts_with(kSchemeKey)) {
      schemes.push_back({setting.substr(kSchemeKey.size())});
    } else {
      others.push_back(setting);
    }
  }
  if (schemes.empty() && !others.empty()) schemes.push_back(profile.scheme);
  for (Scheme& scheme : schemes) {
    scheme.settings.insert(scheme.settings.end(), others.begin(), others.end());
  }
  return schemes;
}

std::vector<Scheme> candidates_for(const RunProfile& profile, const Question& question,
                                   size_t nodes) {
  std::vector<Scheme> candidates;
  const auto add = [&](const Scheme& scheme) {
    Scheme candidate = normalised_scheme(scheme, profile, nodes);
    if (std::ranges::count(candidates, candidate) == 0) candidates.push_back(std::move(candidate));
  };
  for (const std::string& name : usual_schemes(profile)) add({name});
  if (profile.scheme_is_replayable && profile.scheme.name != "shared") add(profile.scheme);
  for (const Scheme& scheme : requested_schemes(profile, question)) add(scheme);
  return candidates;
}

// Sorts by throughput, except that near ties keep their order.
void rank(std::vector<Prediction>& predictions) {
  const auto speed = [](const Prediction& each) { return each.throughput.examples_per_second; };
  for (auto next = predictions.begin(); next != predictions.end(); ++next) {
    const double best = speed(*std::ranges::max_element(next, predictions.end(), {}, speed));
    const auto chosen = std::find_if(next, predictions.end(), [&](const Prediction& each) {
      return !(speed(each) < (1 - kTieTolerance) * best);
    });
    std::rotate(next, chosen, chosen + 1);
  }
}

void replay_with_stand_in(Answer& answer) {
  const RunProfile& profile = answer.profile;
  if (!profile.has_traffic()) {
    throw Error(
        "its record does not show how many rows a step uses, as under the schemes shared and "
        "rotate; record a run on two nodes with sync.scheme=async sync.placement=static");
  }
  const std::vector<Scheme> candidates =
      candidates_for(profile, answer.question, answer.machines.nodes.size());
  const bool can_replay = profile.scheme_is_replayable && profile.nodes.size() <= kMaxNodes;
  // A node's short absence changes the throughput, but hardly the bytes per example.
  if (can_replay && profile.nodes.size() > 1 && profile.had_all_nodes) {
    answer.costs.row_traffic = fitted_row_traffic(profile);
  } else if (!profile.had_all_nodes && profile.dense_values == 0) {
    answer.omissions.emplace_back(
        "Some nodes were missing for a part of the run, so the traffic for rows is not fitted to "
        "the recorded bytes, and the predictions for slow links are rough.");
  }
  if (can_replay && profile.had_fixed_nodes) {
    if (profile.nodes.size() > 1) answer.costs.overhead = fitted_overhead(profile, answer.costs);
    answer.replayed = replay_as_recorded(profile, answer.costs);
  }
  for (const Scheme& scheme : candidates) {
    answer.ranking.push_back({scheme, replay(profile, scheme, answer.machines, answer.costs)});
  }
}

// The alternatives to a built-in model's default scheme. Not all of them fit every model.
std::vector<Scheme> usual_schemes(const Model& model) {
  if (model.is_dense()) return {{"merge"}, {"allreduce"}, {"gossip"}, {"local(8)"}};
  // Without a placement, such a model would rotate its partitions under every scheme of tables.
  std::vector<std::string> placement;
  if (model.rotates()) placement = {"sync.placement=static"};
  return {{"rotate"}, {"merge"}, {"essp(3)", placement}, {"async", placement}};
}

// Lists the schemes in the order that decides ties: the run's own scheme, the default, the usual
// ones, and those of the question. Throws Error if a scheme of the question does not fit the job.
std::vector<Scheme> candidates_for(const RecordedJob& job, Answer& answer) {
  const size_t nodes = answer.machines.nodes.size();
  std::vector<Scheme> candidates;
  const auto add = [&](Scheme scheme) {
    scheme.name = job.job_for(scheme, nodes).engine.scheme();
    if (std::ranges::count(candidates, scheme) == 0) candidates.push_back(std::move(scheme));
  };
  const auto add_if_it_fits = [&](const Scheme& scheme) {
    try {
      add(scheme);
    } catch (const Error&) {  // skip it silently, because the user has not asked for it
    }
  };
  add_if_it_fits(answer.profile.scheme);
  add({"auto"});
  if (nodes > 1 && job.data_bytes() > kLargeDataBytes) {
    answer.omissions.emplace_back(
        "Other schemes are left out, because the data are large and would be read again for each. "
        "A setting such as sync.scheme=async adds one.");
  } else if (nodes > 1) {
    const Job usual = job.job_for({"auto"}, nodes);
    std::ranges::for_each(usual_schemes(*usual.model), add_if_it_fits);
  }
  RunProfile asked = answer.profile;
  if (asked.scheme.name == "shared" && nodes > 1) asked.scheme = candidates[0];
  std::ranges::for_each(requested_schemes(asked, answer.question), add);
  return candidates;
}

// Returns why no scheme could be simulated, or else nothing.
std::optional<std::string> simulate_job(const RecordedJob& job, Answer& answer,
                                        const Progress& progress) {
  const RunProfile& profile = answer.profile;
  const std::vector<Scheme> candidates = candidates_for(job, answer);
  for (const std::string& paths : job.data()) progress("reading " + paths);
  std::string failure;
  const auto simulate = [&](const Scheme& scheme, const Machines& machines,
                            const std::string& name) -> std::optional<Throughput> {
    progress("simulating " + name);
    try {
      return job.simulate(scheme, machines);
    } catch (const Error& error) {
      if (failure.empty()) failure = error.what();
      answer.omissions.push_back(fmt::format("Left out {}: {}.", name, error.what()));
      return std::nullopt;
    }
  };
  for (const Scheme& scheme : candidates) {
    if (const auto throughput = simulate(scheme, answer.machines, scheme.name)) {
      answer.ranking.push_back({scheme, *throughput});
    }
  }
  if (answer.ranking.empty()) return failure;
  if (profile.had_all_nodes && profile.nodes.size() <= kMaxNodes) {
    answer.replayed =
        simulate(profile.scheme, recorded_machines(profile), "the recorded configuration");
  }
  answer.simulates_job = true;
  answer.data = job.data();
  return std::nullopt;
}

// Simulates the job of a built-in model, or else falls back to the stand-in program.
void predict_built_in(const record::RunFacts& facts, Answer& answer, const Progress& progress) {
  std::optional<RecordedJob> job;
  std::optional<std::string> obstacle;
  try {
    job.emplace(facts, answer.profile);
  } catch (const Error& error) {
    obstacle = error.what();
  }
  if (job) obstacle = simulate_job(*job, answer, progress);
  if (!obstacle) return;
  if (!answer.profile.has_traffic()) {
    throw Error(fmt::format("a run under {} is predicted by simulating its job, but {}",
                            answer.profile.scheme.name, *obstacle));
  }
  answer.omissions = {fmt::format(
      "The job itself cannot be simulated, so a stand-in program replays it: {}.", *obstacle)};
  replay_with_stand_in(answer);
}

}  // namespace

Answer what_if(const record::RunRecord& run, const Question& question, const Progress& progress) {
  Answer answer{.question = question, .profile = profile_of(run)};
  const RunProfile& profile = answer.profile;
  answer.machines = machines_for(profile, question);
  const bool is_built_in = run.facts.settings.contains("model.kind");
  if (is_built_in && (!profile.scheme_is_replayable || profile.scheme.name == "shared")) {
    predict_built_in(run.facts, answer, progress);
  } else {
    replay_with_stand_in(answer);
  }
  rank(answer.ranking);
  return answer;
}

}  // namespace hemiola::whatif
