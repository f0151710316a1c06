#include "cli/command_line.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <filesystem>
#include <iterator>
#include <set>
#include <span>
#include <sstream>
#include <tuple>
#include <utility>

#include "cli/flag_values.h"
#include "hemiola/exact_steps.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/nearest.h"
#include "job/catalogue.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

// These are converted after CLI11 has parsed them, so that we control the error messages.
struct RawArguments {
  std::optional<uint32_t> nodes, workers, min_nodes, max_nodes, like_gpus;
  std::optional<uint64_t> seed;
  std::string hosts, started_by;
  std::string stall, latency, jitter, bandwidth, cost;
  std::vector<std::string> slow_nodes, kills, restarts;
  std::string throws;
  std::optional<std::string> resume;
};

void add_run_options(CLI::App& app, Command& command, RawArguments& raw) {
  app.add_option("job", command.job_file, "the job file (TOML), or a data file to train on")
      ->required()
      ->type_name("FILE");
  app.add_option("settings", command.overrides, "settings that override the job file's")
      ->type_name("key=value");
  app.add_option("-n,--nodes", raw.nodes, "number of node processes (cluster.nodes)")
      ->type_name("N");
  app.add_option("--workers", raw.workers, "worker threads per node (cluster.workers)")
      ->type_name("W");
  app.add_option("--seed", raw.seed, "seed for all random choices (job.seed)")->type_name("S");
  app.add_flag("--json", command.config.output.json,
               "print only the summary, as JSON, on standard output");
  app.add_flag("-q,--quiet", command.config.output.quiet, "print only warnings and errors");
  app.add_flag("-v,--verbose", command.config.output.verbose, "also print the log of the nodes");
}

// If it is given the optional itself, a recent CLI11 takes an empty value for an absent option.
CLI::Option* add_optional_text(CLI::App& app, const std::string& name,
                               std::optional<std::string>& text, const std::string& help) {
  return app.add_option_function<std::string>(
      name, [&text](const std::string& value) { text = value; }, help);
}

void add_removed_option(CLI::App& app, const std::string& name, const std::string& advice) {
  const auto refuse = [=](const std::string&) {
    throw Error(name + " no longer exists; " + advice);
  };
  app.add_option_function<std::string>(name, refuse)->group("");
}

void add_events(CLI::App& app, Command& command) {
  app.add_option("--events", command.config.output.events_file,
                 "append the run's events to this file, one JSON object per line")
      ->type_name("FILE");
}

void add_out(CLI::App& app, Command& command, const char* default_folder) {
  app.add_option("--out", command.config.folder,
                 fmt::format("folder of the run (default: {})", default_folder))
      ->type_name("DIR");
}

void add_fleet_options(CLI::App& app, Command& command) {
  app.add_option("--token-file", command.joining.token_file,
                 "file with the job's token (default: the variable HEMIOLA_TOKEN)")
      ->type_name("FILE");
  app.add_option("--port", command.launching.port,
                 "port of a machine for the links of the others (default: a free one)")
      ->type_name("PORT");
}

void add_gpu_options(CLI::App& app, Command& command) {
  app.add_option("--gpus-per-node", command.launching.gpus_per_node,
                 "GPUs that each node sees (default: 1, or all if it is alone on its machine)")
      ->check(CLI::Range(1U, 255U))
      ->type_name("N");
  app.add_option("--micro-batches-at-once", command.launching.micro_batches_at_once,
                 "micro-batches that a node with a larger GPU computes as one: a number for all "
                 "nodes of a machine, or one for each (default: 1)")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::Range(1U, kMostAtOnce))
      ->type_name("K[,K...]");
}

void add_launch_options(CLI::App& app, Command& command, RawArguments& raw) {
  add_optional_text(
      app, "--resume", raw.resume,
      "continue a run from its newest checkpoint (default: the job's newest run); "
      "`auto` starts a new run if there is no checkpoint; RUN/model starts from that model")
      ->expected(0, 1)
      ->type_name("[RUN]");
  add_removed_option(app, "--rendezvous",
                     "give the first machine's address with --listen HOST:PORT");
  app.add_option("--min-nodes", raw.min_nodes,
                 "end the job, or with --listen wait, if fewer nodes remain (cluster.min_nodes; "
                 "default: 1)")
      ->type_name("N");
  app.add_option("--max-nodes", raw.max_nodes,
                 "limit for nodes that join later (cluster.max_nodes; default: --nodes, or 32 with "
                 "--listen)")
      ->type_name("N");
  app.add_option("--listen", command.launching.listen,
                 "let other machines join here with `hemiola join`; --nodes may then be 0")
      ->type_name("[HOST:]PORT");
  add_fleet_options(app, command);
  app.add_option("--hosts", raw.hosts, "start the nodes on these machines over ssh, round-robin")
      ->type_name("A,B,C");
  app.add_option("--ssh", command.launching.ssh,
                 "command that runs a program on a host (default: " + LaunchOptions().ssh + ")")
      ->type_name("COMMAND");
}

void add_ray(CLI::App& app, RawArguments& raw) {
  // The `hemiola` that pip installs handles --on itself. It passes --started-by, and starts
  // an agent for each node. So --on reaches this parser only by mistake.
  app.add_option("--on", "start the nodes on a Ray cluster")
      ->type_name("ray")
      ->check([](const std::string&) {
        return "the only value is `ray`, which needs the `hemiola` that pip installs "
               "(docs/python/ray.md)";
      });
  app.add_option("--started-by", raw.started_by)->group("");
}

void add_resize_options(CLI::App& app, Command& command) {
  app.add_option("job", command.job_file, "the job's file or name; not needed with --out")
      ->type_name("JOB");
  app.add_option("settings", command.overrides, "settings that override the job file's")
      ->type_name("key=value");
  add_out(app, command, "the job's newest run that is still running");
  app.add_option("-n,--nodes", command.nodes.count, "number of nodes (default: 1)")
      ->check(CLI::Range(1U, 4096U))
      ->type_name("N");
}

void add_join_options(CLI::App& app, Command& command) {
  add_resize_options(app, command);
  add_removed_option(app, "--node",
                     "start a launcher with --listen, and write `hemiola join ADDRESS`");
  app.get_option("job")->description(
      "the launcher's HOST:PORT; or the file or name of a job on this machine");
  add_fleet_options(app, command);
  add_gpu_options(app, command);
  app.add_option("--announce", command.joining.announce,
                 "address at which the other machines reach this one's --port")
      ->type_name("HOST[:PORT]");
  app.add_flag("--yes{false}", command.joining.asks,
               "run the command that the launcher shares without asking");
  app.footer(
      "After HOST:PORT and the options comes the job's command, unless the launcher has --share or "
      "trains a built-in model.");
}

void add_leave_options(CLI::App& app, Command& command) {
  add_resize_options(app, command);
  app.get_option("settings")
      ->description("machines that are to leave, by their names in `hemiola status`")
      ->type_name("MACHINE");
  app.add_option("--node", command.nodes.nodes,
                 "remove this node (default: those with the highest numbers)")
      ->type_name("K")
      ->allow_extra_args(false);
}

void add_watching_commands(CLI::App& app, WatchOptions& options) {
  CLI::App* status = app.add_subcommand("status", "show the progress and the machines of a job");
  status->add_option("run", options.run, "NAME, NAME/7 or a folder (default: all jobs in runs/)")
      ->type_name("RUN");
  status->add_flag("--watch", options.watches, "keep showing it until the job ends");
  status->add_flag("--json", options.json, "print one JSON object for each job");
  CLI::App* logs = app.add_subcommand("logs", "show what a machine of a job has printed");
  logs->add_option("run", options.run, "NAME, NAME/7 or a folder")->required()->type_name("RUN");
  logs->add_option("machine", options.machine, "its name in `hemiola status`")->type_name("NAME");
}

void add_faults(CLI::App& app, Command& command, RawArguments& raw) {
  app.add_option("--stall-chance", command.config.faults.stall_chance,
                 "probability that a step stalls, which imitates stragglers")
      ->check(CLI::Range(0.0, 1.0))
      ->type_name("P");
  app.add_option("--stall", raw.stall, "duration of a stall (default: 50ms)")->type_name("TIME");
  app.add_option("--stall-node", command.config.faults.stalling_node,
                 "let only this node stall (default: all)")
      ->type_name("NODE");
  app.add_option("--slow-node", raw.slow_nodes, "slow a node down by a factor, such as 3:6x")
      ->type_name("NODE:TIMESx")
      ->allow_extra_args(false);  // the next word is a setting, not another node
  app.add_option("--kill", raw.kills, "kill a node after this time")
      ->type_name("NODE:TIME")
      ->allow_extra_args(false);
  app.add_option("--throw", raw.throws,
                 "make the workers of this node throw an exception in this step")
      ->type_name("NODE:STEP");
}

void add_inspect(CLI::App& app, InspectOptions& options) {
  app.add_option("folder", options.folder,
                 "a run: NAME, NAME/7 or its folder; or the folder of checkpoints or of a model")
      ->required()
      ->type_name("RUN");
  app.add_flag("--fast", options.fast, "skip verifying the checksums of the files");
}

void add_report_commands(CLI::App& app, ReportOptions& options) {
  CLI::App* report_command =
      app.add_subcommand("report", "show what has happened in a run, as a web page");
  report_command
      ->add_option_function<std::string>(
          "run", [&options](const std::string& run) { options.runs = {run}; },
          "a run: NAME, NAME/7 or its folder")
      ->required()
      ->type_name("RUN");
  CLI::Option* out =
      report_command
          ->add_option("--out", options.out, "the file to write (default: RUN/report.html)")
          ->type_name("FILE");
  CLI::Option* serve = report_command
                           ->add_flag("--serve", options.serve,
                                      "serve a page that updates itself while the job runs")
                           ->excludes(out);
  report_command->add_option("--port", options.port, "the port to listen on (default: a free one)")
      ->needs(serve)
      ->type_name("N");
  report_command
      ->add_option("--host", options.host, "the address to listen on (default: 127.0.0.1)")
      ->needs(serve)
      ->type_name("ADDR");

  CLI::App* compare_command = app.add_subcommand("compare", "compare several runs on one web page");
  compare_command->add_option("runs", options.runs, "two or more runs: NAME, NAME/7 or a folder")
      ->required()
      ->expected(2, -1)
      ->type_name("RUN");
  compare_command->add_option("--out", options.out, "the file to write (default: comparison.html)")
      ->type_name("FILE");
}

void add_simulation_options(CLI::App& app, Command& command, RawArguments& raw) {
  app.add_option("--latency", raw.latency, "one-way latency of a message (default: 50us)")
      ->type_name("TIME");
  app.add_option("--jitter", raw.jitter, "maximum random extra latency (default: 10us)")
      ->type_name("TIME");
  app.add_option("--bandwidth", raw.bandwidth, "bandwidth per node and direction (default: 10Gbit)")
      ->type_name("RATE");
  app.add_option("--restart", raw.restarts, "let a killed node rejoin at this virtual time")
      ->type_name("NODE:TIME")
      ->allow_extra_args(false);
  app.add_option("--spread", command.config.simulation.spread,
                 "vary the duration of steps by up to this fraction (default: 0)")
      ->type_name("SHARE")
      ->check(CLI::Range(0.0, 0.99));
  app.add_option("--cost-per-example", raw.cost,
                 "time to compute one example (default: as in the job's newest real run)")
      ->type_name("TIME");
}

void add_data(CLI::App& app, DataSetOptions& options) {
  app.add_option("name", options.name, "the data set; without a name, list them")
      ->type_name("NAME");
  app.add_option("--out", options.out, "output folder (default: runs/NAME)")->type_name("DIR");
  app.add_option("--seed", options.seed, "seed for random choices (default: 1)")->type_name("S");
  app.add_option("--examples", options.examples, "number of ratings or clicks (default: 1e6)")
      ->type_name("N");
}

void add_run_argument(CLI::App& app, std::string& run) {
  app.add_option("run", run, "the run: NAME, NAME/7 or its folder")->required()->type_name("RUN");
}

void add_export(CLI::App& app, ExportOptions& options) {
  add_run_argument(app, options.folder);
  app.add_option("--to", options.format, "npy, csv, word2vec, word2vec-binary or safetensors")
      ->required()
      ->type_name("FORMAT");
  app.add_option("--table", options.table, "export only this table")->type_name("NAME");
  app.add_option("--out", options.out,
                 "output file or folder (default: export/ in the run's folder)")
      ->type_name("PATH");
}

void add_predict(CLI::App& app, PredictOptions& options) {
  add_run_argument(app, options.folder);
  const auto add_query = [&](const char* flag, std::optional<std::string>& text, const char* help,
                             const char* type = "NAME") {
    add_optional_text(app, flag, text, help)->type_name(type);
  };
  add_query("--near", options.near, "the rows most similar to this one");
  add_query("--analogy", options.analogy, "solve the analogy: A is to B as C is to what?",
            "\"A B C\"");
  add_query("--head", options.head, "with --relation: the most likely tails of this head");
  add_query("--relation", options.relation, "the relation for --head or --tail");
  add_query("--tail", options.tail, "with --relation: the most likely heads of this tail");
  add_query("--user", options.user, "the best items for this user", "ID");
  add_query("--item", options.item, "with --user: the predicted rating of this item", "ID");
  add_query("--topic", options.topic,
            "the most likely words of this topic; `all` lists every topic", "NUMBER");
  app.add_option("--input", options.input,
                 "score each example of this file, in the format of the training data; - reads "
                 "standard input")
      ->type_name("FILE");
  app.add_flag("--new", options.only_new, "leave out the facts of the training data");
  app.add_option(
         "--facts", options.facts,
         "file of known triples; with --new it replaces the training data, and with --input "
         "it adds facts for filtered ranks, such as the validation set")
      ->type_name("FILE");
  app.add_option("--table", options.table, "the table to search (default: the first)")
      ->type_name("NAME");
  app.add_option("--top", options.top, "number of answers (default: 10)")
      ->check(CLI::Range(1U, 1'000'000U))
      ->type_name("N");
  app.add_flag("--json", options.json, "print one JSON object for each query");
  app.footer(
      "With - in place of a name, queries are read from standard input, one per line. Separate "
      "several names in a line by tabs.");
}

// The word after --resume may be a setting instead of a folder.
void apply_resume(Command& command, const std::string& word) {
  const std::string_view key = std::string_view(word).substr(0, word.find('='));
  if (key.size() < word.size() && find_known(key)) {
    command.overrides.insert(command.overrides.begin(), word);
    command.config.resume = "";
  } else {
    command.config.resume = word;
  }
}

std::vector<std::string> parse_hosts(const std::string& list,
                                     const std::optional<uint32_t>& nodes) {
  std::vector<std::string> hosts;
  std::istringstream in(list);
  for (std::string host; std::getline(in, host, ',');) {
    // ssh would take a name that begins with a dash for an option.
    if (host.empty() || host[0] == '-' || host.find_first_of(" \t'\"") != host.npos) {
      throw Error("`" + list +
                  "` is not a valid value for --hosts; expected a value such as a,b,c");
    }
    hosts.push_back(host);
  }
  if (nodes && hosts.size() > *nodes) {
    throw Error(
        fmt::format("--hosts names {} machines, but --nodes is only {}; raise --nodes or omit it",
                    hosts.size(), *nodes));
  }
  return hosts;
}

void apply_faults(Faults& faults, const RawArguments& raw) {
  if (!raw.stall.empty()) faults.stall_seconds = parse_duration(raw.stall, "--stall").seconds();
  if (std::isnan(faults.stall_chance)) throw Error("--stall-chance must be a number from 0 to 1");
  if ((!raw.stall.empty() || faults.stalling_node) && faults.stall_chance == 0) {
    throw Error(
        fmt::format("{} has no effect unless steps stall; add for example --stall-chance 0.1",
                    raw.stall.empty() ? "--stall-node" : "--stall"));
  }
  if (!raw.throws.empty()) {
    std::tie(faults.throwing_node, faults.throwing_step) = parse_throw(raw.throws, "--throw");
  }
}

void apply_faults_of_real_run(Faults& faults, const RawArguments& raw) {
  if (raw.slow_nodes.size() > 1 || raw.kills.size() > 1) {
    throw Error("a real run takes --slow-node and --kill once each; `hemiola sim` takes several");
  }
  for (const std::string& text : raw.slow_nodes) {
    std::tie(faults.slow_node, faults.slowdown) = parse_slow_node(text, "--slow-node");
    if (faults.slowdown < 1)
      throw Error("--slow-node cannot make a real node faster; write 1x or more");
  }
  for (const std::string& text : raw.kills) {
    const auto [node, time] = parse_node_time(text, "--kill");
    faults.killed_node = node;
    faults.kill_after = std::max(time, nanoseconds(1)).seconds();
  }
}

void apply_simulation_options(Simulation& simulation, const RawArguments& raw) {
  if (!raw.latency.empty()) simulation.latency = parse_duration(raw.latency, "--latency").seconds();
  if (!raw.jitter.empty()) simulation.jitter = parse_duration(raw.jitter, "--jitter").seconds();
  if (!raw.bandwidth.empty())
    simulation.bytes_per_second = parse_bandwidth(raw.bandwidth, "--bandwidth");
  if (!raw.cost.empty()) {
    simulation.ns_per_example = parse_nanoseconds(raw.cost, "--cost-per-example");
    if (simulation.ns_per_example == 0 || simulation.ns_per_example > 100e9)
      throw Error("--cost-per-example must be greater than 0 and at most 100s");
  }
  std::set<uint32_t> slowed;
  for (const std::string& text : raw.slow_nodes) {
    constexpr uint32_t kMaxNodes = 1 << 20;
    const auto [node, slowdown] = parse_slow_node(text, "--slow-node");
    if (node >= kMaxNodes)
      throw Error(fmt::format("--slow-node names node {}, but that number is too large", node));
    if (!slowed.insert(node).second) {
      throw Error(fmt::format("--slow-node names node {} twice; name it once", node));
    }
    simulation.speeds.resize(std::max<size_t>(simulation.speeds.size(), node + 1), 1.0);
    simulation.speeds[node] = 1 / slowdown;
  }
  const auto node_at = [](const std::string& text, const char* flag) {
    const auto [node, time] = parse_node_time(text, flag);
    return Simulation::NodeAt{node, time.seconds()};
  };
  for (const std::string& text : raw.kills) simulation.kills.push_back(node_at(text, "--kill"));
  for (const std::string& text : raw.restarts)
    simulation.restarts.push_back(node_at(text, "--restart"));
}

void require_number_for_each_node(const LaunchOptions& launching, size_t nodes) {
  const size_t sizes = launching.micro_batches_at_once.size();
  if (sizes == 0 || (nodes > 0 && (sizes == 1 || sizes == nodes))) return;
  throw Error(
      fmt::format("--micro-batches-at-once has {} number{}, but the command starts {} node{} on a "
                  "machine; give "
                  "one for all or one for each, and give a machine that joins its own",
                  sizes, sizes == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s"));
}

void apply_fleet_options(Command& command, const RawArguments& raw) {
  LaunchOptions& launching = command.launching;
  launching.hosts = parse_hosts(raw.hosts, raw.nodes);
  launching.job_words = {command.verb == Verb::run ? "run" : "train"};
  if (command.verb == Verb::train) launching.job_words.push_back(command.job_file);
  if (launching.shares_folder) launching.job_words.emplace_back("--share");
  launching.job_words.insert(launching.job_words.end(), command.overrides.begin(),
                             command.overrides.end());
  command.nodes_option = raw.nodes;
  const size_t machines = std::max<size_t>(std::set(std::from_range, launching.hosts).size(), 1);
  const size_t nodes = raw.nodes.value_or(std::max<size_t>(launching.hosts.size(), 1));
  require_number_for_each_node(launching, (nodes + machines - 1) / machines);
  if (!raw.started_by.empty()) launching.task = SchedulerTask{raw.started_by};
  if (launching.task || (raw.nodes == 0u && !launching.listen.empty())) launching.own_nodes = 0;
  if (raw.nodes ? raw.nodes != launching.own_nodes : !launching.hosts.empty()) {
    command.overrides.push_back(
        fmt::format("cluster.nodes={}", raw.nodes.value_or(launching.hosts.size())));
  }
  if (const std::string& file = command.joining.token_file; !file.empty())
    command.overrides.push_back("cluster.secret_file=" + file);
}

void apply_raw_arguments(Command& command, const RawArguments& raw) {
  if (raw.resume) apply_resume(command, *raw.resume);
  const auto override_with = [&](const char* key, const auto& value) {
    if (value) command.overrides.push_back(key + ("=" + std::to_string(*value)));
  };
  override_with("cluster.workers", raw.workers);
  override_with("cluster.min_nodes", raw.min_nodes);
  override_with("cluster.max_nodes", raw.max_nodes);
  override_with("job.seed", raw.seed);
  override_with("job.like_gpus", raw.like_gpus);
  apply_fleet_options(command, raw);
  apply_faults(command.config.faults, raw);
  if (command.verb == Verb::sim) {
    apply_simulation_options(command.config.simulation, raw);
  } else {
    apply_faults_of_real_run(command.config.faults, raw);
  }
}

// The internal command `node` is not among them.
constexpr std::pair<std::string_view, Verb> kVerbs[] = {
    {"run", Verb::run},         {"join", Verb::join},
    {"status", Verb::status},   {"logs", Verb::logs},
    {"leave", Verb::leave},     {"train", Verb::train},
    {"sim", Verb::sim},         {"options", Verb::options},
    {"data", Verb::data},       {"export", Verb::export_model},
    {"predict", Verb::predict}, {"inspect", Verb::inspect},
    {"report", Verb::report},   {"compare", Verb::compare},
    {"runs", Verb::runs}};

std::optional<std::string> unknown_command(std::string_view word) {
  std::vector<std::string_view> shown;
  for (const auto& [name, verb] : kVerbs) shown.push_back(name);
  if (word.starts_with("-") || word == "node" || std::ranges::count(shown, word) > 0)
    return std::nullopt;
  if (word == "tune") {
    return "hemiola: `tune` was removed; search for settings with Optuna or scikit-learn's "
           "GridSearchCV over Hemiola's Python estimators\n";
  }
  if (word == "calibrate") {
    return "hemiola: `calibrate` is no longer needed; train briefly, and `hemiola sim` takes the "
           "speeds from the record of that run\n";
  }
  std::string text = "hemiola: unknown command `" + std::string(word) + "`";
  if (const auto near = nearest_name(word, shown)) {
    return text + ": did you mean `" + *near + "`?\n";
  }
  return fmt::format("{}; the commands are {}\n", text, fmt::join(shown, ", "));
}

CLI::App* add_run_command(CLI::App& app, Command& command, RawArguments& raw) {
  CLI::App* run = app.add_subcommand(
      "run", "start your script on several nodes: hemiola run -n 4 python train.py");
  run->add_option("-n,--nodes", raw.nodes,
                  "node processes, or under a scheduler those of each task; with the Python "
                  "package, `gpu` means one per GPU")
      ->check(CLI::Range(0, 1024))
      ->type_name("N");
  add_gpu_options(*run, command);
  run->add_option("--like-gpus", raw.like_gpus,
                  "keep the batch that a Trainer or Lightning script has on N GPUs (job.like_gpus)")
      ->check(CLI::Range(1, 100'000))
      ->type_name("N");
  run->add_option("--workers", raw.workers, "worker threads per node (cluster.workers)")
      ->type_name("W");
  add_out(*run, command, "runs/NAME/N, with the next run number N");
  run->add_flag("-v,--verbose", command.config.output.verbose, "also print the log of the nodes");
  add_launch_options(*run, command, raw);
  CLI::Option* share = run->add_flag(
      "--share", command.launching.shares_folder,
      "send the command and this folder to the other machines, which then need neither");
  run->add_option("--include", command.launching.included,
                  "also share this file or folder, although git ignores it; may be repeated")
      ->allow_extra_args(false)
      ->needs(share)
      ->type_name("PATH");
  run->footer(
      "Write the options and any key=value settings first, then the program and its arguments:\n"
      "  hemiola run -n 4 checkpoint.every=5min python train.py --lr 0.001");
  return run;
}

// Distinguishes a setting such as `sync.scheme=bsp` from the path of a program.
bool looks_like_setting(std::string_view word) {
  const std::string_view key = word.substr(0, word.find('='));
  return key.size() < word.size() && key.find('/') == key.npos && key.find('.') != key.npos;
}

bool names_a_run(const std::string& word) {
  std::error_code ignored;
  if (word == "auto" || std::filesystem::is_directory(word, ignored)) return true;
  const size_t slash = word.rfind('/');
  return slash != word.npos && word.find_first_not_of("0123456789", slash + 1) == word.npos &&
         !std::filesystem::exists(word, ignored);
}

// The value of --resume is optional, so the next word may also be the program.
bool takes_as_value(const CLI::App& run, const std::string& flag, const std::string& next) {
  if (flag == "--resume") return names_a_run(next);
  const CLI::Option* option = run.get_option_no_throw(flag);
  return option != nullptr && option->get_items_expected_min() > 0;
}

bool is_launcher_address(const std::string& word) {
  std::error_code ignored;
  return word == "-" || (word.find(':') != word.npos && !looks_like_setting(word) &&
                         !std::filesystem::exists(word, ignored));
}

// `run` and `join ADDRESS` end with another program's command line, whose flags are not ours.
// Moves that part into `command`, as well as the address and settings, and returns the other words.
std::vector<std::string> split_off_program(const CLI::App& app, std::vector<std::string> words,
                                           Command& command) {
  if (words[0] != "run" && words[0] != "join") return words;
  const CLI::App& run = *app.get_subcommand(words[0]);
  std::vector<std::string> ours = {words[0]};
  auto word = words.begin() + 1;
  for (; word != words.end() && *word != "--"; ++word) {
    const bool awaits_address = words[0] == "join" && command.joining.address.empty();
    if (awaits_address && (*word == "-" || !word->starts_with("-"))) {
      if (!is_launcher_address(*word)) return words;
      command.joining.address = *word;
    } else if (word->starts_with("-")) {
      ours.push_back(*word);
      if (word + 1 != words.end() && takes_as_value(run, *word, word[1])) ours.push_back(*++word);
    } else if (looks_like_setting(*word)) {
      command.overrides.push_back(*word);
    } else {
      break;
    }
  }
  if (word != words.end() && *word == "--") ++word;
  command.launching.command.assign(word, words.end());
  return ours;
}

// For `join` and `leave`, a word that is not a file is the job's name.
std::optional<EarlyExit> check_target(Command& command) {
  const std::vector<std::string>& program = command.launching.command;
  if (command.verb == Verb::run && (program.empty() || program[0].ends_with(".toml"))) {
    return EarlyExit{
        2,
        "hemiola: `run` starts a program, as in `hemiola run -n 4 python train.py`; for a job "
        "file write `hemiola train`\n"};
  }
  if (command.verb != Verb::join && command.verb != Verb::leave) return std::nullopt;
  std::string& job = command.job_file;
  if (job.empty() && command.config.folder.empty()) {
    return EarlyExit{2,
                     "hemiola: name the job's file or its name, or the run's folder with --out\n"};
  }
  if (!command.launching.micro_batches_at_once.empty()) {
    return EarlyExit{
        2, "hemiola: --micro-batches-at-once is for `hemiola run` and `hemiola join ADDRESS`\n"};
  }
  const auto is_no_setting = [](const std::string& word) { return word.find('=') == word.npos; };
  if (command.verb == Verb::join && std::ranges::any_of(command.overrides, is_no_setting)) {
    return EarlyExit{2, "hemiola: the launcher's address needs its port, as in `hemiola join " +
                            job + ":7070`\n"};
  }
  std::error_code ignored;
  if (!job.ends_with(".toml") && !std::filesystem::is_regular_file(job, ignored)) {
    command.job_name = std::exchange(job, "");
  }
  if (command.verb != Verb::leave) return std::nullopt;
  std::vector<std::string>& machines = command.nodes.machines;
  // After --out, a name is that of a machine, unless --node says who is to leave.
  if (!command.config.folder.empty() && !command.job_name.empty() && command.nodes.nodes.empty())
    machines.push_back(command.job_name);
  std::ranges::copy_if(command.overrides, std::back_inserter(machines), is_no_setting);
  std::erase_if(command.overrides, is_no_setting);
  return std::nullopt;
}

Command for_joining_launcher(Command command) {
  if (!command.overrides.empty() || !command.config.folder.empty()) {
    throw Error(
        "the launcher chooses the settings and the folder; leave them out of "
        "`hemiola join ADDRESS`");
  }
  command.verb = Verb::join_launcher;
  command.joining.nodes = command.nodes.count;
  require_number_for_each_node(command.launching, command.nodes.count);
  return command;
}

Verb verb_named(std::string_view name) {
  for (const auto& [known, verb] : kVerbs) {
    if (known == name) return verb;
  }
  return Verb::node;
}

EarlyExit early_exit_for(const CLI::App& app, const CLI::ParseError& error) {
  std::ostringstream out, errors;
  app.exit(error, out, errors);
  if (error.get_exit_code() == 0) return {0, out.str()};
  const auto commands = app.get_subcommands();
  const std::string hint = (commands.empty() ? "" : commands.front()->get_name() + " ") + "--help";
  return {2, "hemiola: " + std::string(error.what()) + "; see `hemiola " + hint + "`\n"};
}

}  // namespace

std::variant<Command, EarlyExit> parse_command_line(int argc, const char* const* argv) {
  Command command;
  RawArguments raw;
  CLI::App app(
      "hemiola run -n 4 python train.py\n"
      "trains one model on several nodes, which may be slow, fail or join at any time.",
      "hemiola");
  app.set_version_flag("--version", std::string("hemiola " HEMIOLA_VERSION));
  app.require_subcommand(1);
  CLI::App* run = add_run_command(app, command, raw);
  CLI::App* join =
      app.add_subcommand("join", "add this machine to a job, or nodes to a job on this machine");
  add_watching_commands(app, command.watching);
  add_leave_options(*app.add_subcommand("leave", "remove machines or nodes from a running job"),
                    command);
  CLI::App* train = app.add_subcommand("train", "train a built-in model on a data file");
  CLI::App* sim = app.add_subcommand("sim", "train a built-in model on a simulated cluster");
  CLI::App* options = app.add_subcommand("options", "list the settings of a job");
  CLI::App* data = app.add_subcommand("data", "write an example data set");
  CLI::App* exported = app.add_subcommand("export", "convert a run's model to another format");
  CLI::App* predicted = app.add_subcommand("predict", "make predictions with a run's model");
  CLI::App* inspected =
      app.add_subcommand("inspect", "verify and describe a run's checkpoints and model");
  add_report_commands(app, command.reporting);
  CLI::App* listed = app.add_subcommand("runs", "list all runs, or delete some");
  app.add_subcommand("node", "")->group("");
  for (CLI::App* a : {train, sim}) add_run_options(*a, command, raw);
  add_out(*train, command, "runs/NAME/N, with the next run number N");
  add_out(*sim, command, "runs/NAME/sim/N, with the next run number N");
  for (CLI::App* a : {train, run, sim}) add_events(*a, command);
  for (CLI::App* a : {train, run, sim}) add_faults(*a, command, raw);
  add_launch_options(*train, command, raw);
  for (CLI::App* starter : {train, run}) add_ray(*starter, raw);
  add_join_options(*join, command);
  add_simulation_options(*sim, command, raw);
  options->add_option("model", command.model, "only settings for this model")->type_name("MODEL");
  options->add_flag("--all", command.all_options, "every setting, not only the common ones");
  add_data(*data, command.data);
  add_export(*exported, command.exporting);
  add_predict(*predicted, command.predicting);
  add_inspect(*inspected, command.inspecting);
  listed->add_option("--delete", command.listing.remove, "delete these runs and their checkpoints")
      ->type_name("NAME/7");
  if (argc == 1) return EarlyExit{2, app.help()};
  if (const auto unknown = unknown_command(argv[1])) return EarlyExit{2, *unknown};
  try {
    std::vector<std::string> words = split_off_program(app, {argv + 1, argv + argc}, command);
    std::ranges::reverse(words);  // CLI11 expects them in reverse order
    app.parse(words);
  } catch (const CLI::ParseError& error) {
    return early_exit_for(app, error);
  }
  command.verb = verb_named(app.get_subcommands().front()->get_name());
  if (!command.joining.address.empty()) return for_joining_launcher(std::move(command));
  if (const auto stop = check_target(command)) return *stop;
  apply_raw_arguments(command, raw);
  return command;
}

JobText job_of(const Command& command) {
  JobText job = read_job_file(command.job_file);
  for (const std::string& o : command.overrides) job.set(o);
  return job;
}

}  // namespace hemiola
