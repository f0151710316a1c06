#include "cli/program.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <filesystem>
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "cli/calibration.h"
#include "cli/command_line.h"
#include "cli/data_sets.h"
#include "cli/inspect.h"
#include "hemiola/core/check.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/io/file_store.h"
#include "hemiola/launch/control_socket.h"
#include "hemiola/launch/external.h"
#include "hemiola/launch/gang.h"
#include "hemiola/launch/launch.h"
#include "hemiola/launch/places.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/report/progress.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/run_files.h"
#include "hemiola/storage/run_folder.h"
#include "hemiola/train/checkpoint_run.h"
#include "hemiola/train/run_choice.h"
#include "hemiola/train/run_node.h"
#include "hemiola/train/simulate.h"
#include "job/catalogue.h"
#include "job/file_job.h"
#include "job/job.h"
#include "tune/tune.h"

namespace hemiola {
namespace {

constexpr int kInterrupted = 130;
constexpr double kGuessedNsPerExample = 100;

// No cleanup is needed: files appear only when they are complete.
void end_at_once(int) {
  constexpr char kText[] = "\nhemiola: interrupted\n";
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kText, sizeof kText - 1);
  ::_exit(kInterrupted);
}

// Any thread may run out of memory, also one that has no caller to report to.
[[noreturn]] void end_on_uncaught_exception() {
  try {
    if (const std::exception_ptr error = std::current_exception()) std::rethrow_exception(error);
  } catch (const std::bad_alloc&) {
    std::fprintf(stderr, "hemiola: %s\n", kOutOfMemory);
    ::_exit(1);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "hemiola: %s\n", exception_text(error).c_str());
  } catch (...) {
  }
  std::abort();
}

void say_settings(Progress& progress, const Job& job, const Flags& flags) {
  progress.text("hemiola " HEMIOLA_VERSION "\n" + (flags.verbose ? job.in_force : job.unusual));
}

int ended(const JobOver& over) {
  if (over.left || !over.ok) std::fprintf(stderr, "hemiola: %s\n", over.reason.c_str());
  return exit_status(over);
}

void check_throwing_node(const Flags& flags, uint32_t nodes) {
  if (flags.throwing_step == 0 || flags.throwing_node < nodes) return;
  throw Error("--throw names node " + std::to_string(flags.throwing_node) +
              ", but the nodes are 0 to " + std::to_string(nodes - 1));
}

// What `inspect` can describe.
bool has_state(const std::string& run) { return has_model(run) || has_checkpoint(run); }

void end_on_signals() {
  for (const int s : {SIGINT, SIGTERM, SIGHUP}) ::signal(s, end_at_once);
}

// This process is one of several that a launcher such as srun has started, each for one node. The
// leader reports the run.
int train_as(const LaunchPlace& launched, const Job& job, const Flags& flags) {
  net::LeaveRequests requests(net::LeaveRequests::From::user);
  Progress progress(progress_options(flags));
  if (launched.later) {
    progress.text("joins as node " + std::to_string(launched.rank) + "\n");
  } else if (launched.rank == 0) {
    say_settings(progress, job, flags);
    progress.text(launched.launcher + " has started " + std::to_string(launched.size) + " nodes\n");
  }
  return ended(run_node(job, flags, external_place(launched, job, progress), progress, &requests));
}

// Starts a process for each node, or trains in this one if the job needs no others.
int train_here(const Job& job, const Flags& flags, LaunchOptions launching = {}) {
  {
    Progress progress(progress_options(flags));
    say_settings(progress, job, flags);
  }
  if (job.cluster.nodes > 1 || job.survives() || !launching.hosts.empty() ||
      !launching.program.empty()) {
    if (launching.program.empty())
      launching.program = std::filesystem::read_symlink("/proc/self/exe");
    return launch(job, flags, launching).status;
  }
  net::LeaveRequests requests(net::LeaveRequests::From::user);
  Progress progress(progress_options(flags));
  return ended(run_node(job, flags, NodePlace{}, progress, &requests));
}

// Node 0 decides which run this is. If etcd stores the membership the job may be running already:
// then the node joins it, and does not need what it has decided.
std::optional<RunFolder> begin(const std::optional<LaunchPlace>& launched, const Job& job,
                               const std::optional<std::string>& resume, Flags& flags) {
  if (launched && (launched->rank != 0 || launched->later)) return std::nullopt;
  Progress progress(progress_options(flags));
  if (!launched || !job.in_etcd()) return begin_run(job, resume, flags, progress);
  try {
    begin_run(job, resume, flags, progress);
  } catch (const Error& error) {
    flags.refusal = error.what();
  }
  return std::nullopt;
}

// What somebody may want to do next with the model of a file of data.
void say_next(const FileJob& file, const std::string& job_file, const Job& job,
              const Flags& flags) {
  std::string text;
  if (!job_file.empty()) text += "job:     " + job_file + "  repeats this run\n";
  if (job.train.save && !file.question.empty()) {
    text += "next:    hemiola predict " + flags.out + " " + file.question + "\n";
  }
  Progress(progress_options(flags)).text(text);
}

// A job file in the run's folder that repeats it; empty if the user has one there.
std::string keep_job(const Job& job, const Flags& flags) {
  const std::string path = flags.out + "/job.toml";
  if (write_job_of_run(flags.out, job_file_text(job))) return path;
  Progress(progress_options(flags))
      .log(Level::warning, path + " is yours and stays, so the job of this run is not saved");
  return "";
}

// `file`: of data, where there is no job file.
int train(JobText text, Flags flags, const Command& command, const FileJob* file) {
  // How many nodes there are is known from a launcher, and decides what goes together.
  const auto number = [&](const char* key) {
    return static_cast<uint32_t>(std::strtoul(text.last(key).c_str(), nullptr, 10));
  };
  LaunchHints hints;
  if (number("cluster.nodes") > 1) hints.size = number("cluster.nodes");
  hints.rendezvous = text.last("cluster.rendezvous");
  hints.most = number("cluster.max_nodes");
  const auto launched = find_place(environment(), hints);
  if (launched) text.set("cluster.nodes=" + std::to_string(launched->size));
  const Job job = make_job(text);
  check_throwing_node(flags, job.most_nodes());
  check_meeting(job, launched || !command.launching.hosts.empty());
  const auto folder = begin(launched, job, command.resume, flags);
  if (launched && launched->rank > 0) file = nullptr;
  if (file) Progress(progress_options(flags)).text(file->said);
  // The nodes may yet refuse to resume. So an old job stays until the new one has saved something.
  const bool keeps = file && folder;
  const bool waits = keeps && flags.resume && std::filesystem::exists(flags.out + "/job.toml");
  std::string job_file = keeps && !waits ? keep_job(job, flags) : "";
  const auto saved = [&] {
    std::string paths;
    for (const auto& place : checkpoints_in(checkpoint_folder(job, flags))) paths += place.path;
    return paths;
  };
  const std::string before = waits ? saved() : "";
  const int status =
      launched ? train_as(*launched, job, flags) : train_here(job, flags, command.launching);
  if (waits && (status == 0 || saved() != before)) job_file = keep_job(job, flags);
  if (file && status == 0) say_next(*file, job_file, job, flags);
  return status;
}

// Joins a job whose membership etcd stores, whatever has started its other nodes.
int join_by_hand(const Job& job, const Command& command) {
  if (command.nodes.nodes.size() != 1 || job.meeting.rendezvous.empty()) {
    throw Error(
        "to join a job that another launcher has started, give the node's number with --node and "
        "the address of node 0 with cluster.rendezvous");
  }
  const uint32_t node = command.nodes.nodes[0];
  if (node >= job.most_nodes()) {
    throw Error("there is no node " + std::to_string(node) + " in a job of at most " +
                std::to_string(job.most_nodes()) + " (cluster.max_nodes): they count from 0");
  }
  LaunchPlace place{"hand", node, job.cluster.nodes};
  place.later = true;
  place.rendezvous = job.meeting.rendezvous;
  return train_as(place, job, command.flags);
}

// Asks the launcher of a running job for more or fewer nodes.
int change_nodes(const Job& job, const Command& command) {
  using What = ControlRequest::What;
  const ControlRequest request{command.verb == Verb::join ? What::join : What::leave,
                               command.nodes.count, command.nodes.nodes};
  const std::string& out = command.flags.out;
  std::optional<ControlResponse> answer;
  for (const std::string& run : runs_in(out.empty() ? "runs/" + job.name : out)) {
    if (!answer) answer = ask_supervisor(run, request);
  }
  if (!answer && command.verb == Verb::join && !job.meeting.etcd.endpoints.empty()) {
    return join_by_hand(job, command);
  }
  if (!answer) {
    throw Error("no run " + (out.empty() ? "of the job `" + job.name + "`" : "in " + out) +
                " is alive on this machine; name its folder with --out, or start and stop "
                "nodes with the launcher that has started it");
  }
  std::fputs(((answer->ok ? "" : "hemiola: ") + answer->text).c_str(),
             answer->ok ? stdout : stderr);
  return answer->ok ? 0 : 1;
}

int sim(const Job& job, Flags flags, const Command& command) {
  check_throwing_node(flags, job.cluster.nodes);
  end_on_signals();
  const RunFolder folder = flags.out.empty() ? RunFolder::next("runs/" + job.name + "/sim")
                                             : RunFolder::begin(flags.out);
  flags.out = folder.path();
  flags.mark = folder.mark();
  Progress progress(progress_options(flags));
  say_settings(progress, job, flags);
  if (flags.ns_per_example == 0) {
    flags.ns_per_example = read_calibration(command.calibration, job).value_or(0);
  }
  if (flags.ns_per_example == 0) {
    flags.ns_per_example = kGuessedNsPerExample;
    progress.log(Level::warning,
                 "this machine was not calibrated for such jobs, so an example is taken to cost "
                 "100 ns; `hemiola calibrate " +
                     command.job_file + "` measures it");
  }
  return ended(simulate(job, flags, progress));
}

// A short real run, on two nodes if the job has several. It leaves nothing but what it measures.
int calibrate(JobText text, Flags flags, const Command& command) {
  const Job asked = make_job(text);
  text.set("cluster.nodes=" + std::to_string(std::min(asked.cluster.nodes, 2U)));
  text.set("cluster.workers=1");
  text.set("train.epochs=" + std::to_string(asked.train.epochs == 1 ? 1 : 2));
  text.set("train.evaluate_every=0");
  text.set("train.save=false");
  text.set("checkpoint.every=none");
  const Job job = make_job(text);
  const PrivateFolder folder;
  flags.out = folder.path() + "/run";
  const bool json = std::exchange(flags.json, false);
  flags.quiet = flags.quiet || json;
  if (const int status = train_here(job, flags); status != 0) return status;
  const double ns = ns_per_example_of(flags.out + "/summary.json");
  write_calibration(command.calibration, job, ns);
  std::printf("%s: %.4g ns per example, saved in %s\n", calibration_key(job).c_str(), ns,
              command.calibration.c_str());
  return 0;
}

// In the current folder, like runs; what is there stays.
std::string name_for_tuned(const Job& job) {
  const std::string name = std::filesystem::path(job.name).filename().string() + ".tuned";
  std::string path = name + ".toml";
  for (int n = 2; is_there(path); ++n) path = name + "-" + std::to_string(n) + ".toml";
  return path;
}

// Ends at the first signal too, and keeps the best settings so far.
int tune(const JobText& text, const FileJob* file, const Flags& flags, Duration time) {
  const auto begun = std::chrono::steady_clock::now();
  std::atomic<bool> interrupted = false;
  net::LeaveRequests requests(net::LeaveRequests::From::user);
  requests.tell([&](LeaveAsked) { interrupted = true; });
  Progress progress(progress_options(flags));
  if (file) progress.text(file->said);
  const auto passed = [&] {
    const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - begun;
    return interrupted ? 1 : taken.count() / time.seconds();
  };
  const Tuned tuned = hemiola::tune(text, passed, progress);
  const Job job = tuned_job(text, tuned);
  const std::string path = name_for_tuned(job);
  write_job_file(path, job);
  progress.text(result_text(tuned) + "job:     " + path + "\nnext:    hemiola train " + path +
                "\n");
  if (flags.json) std::fputs(to_json(tuned, path).c_str(), stdout);
  return interrupted ? kInterrupted : 0;
}

int make_data(const DataSetOptions& options) {
  const std::string said = options.name.empty() ? data_sets_help() : make_data_set(options);
  std::fputs(said.c_str(), stdout);
  return 0;
}

int run(Command command) {
  if (command.verb == Verb::node) return obey(command.control_fd);
  if (command.verb == Verb::serve_membership) net::serve_membership_store(command.views);
  if (command.verb == Verb::run) return run_command(command.nodes.count, command.words);
  if (command.verb == Verb::options) {
    std::fputs(settings_help(command.model).c_str(), stdout);
    return 0;
  }
  if (command.verb == Verb::inspect) {
    command.inspecting.folder = run_meant(command.inspecting.folder, has_state);
    return inspect(command.inspecting, std::cout);
  }
  if (command.verb == Verb::runs) {
    runs(command.listing, std::cout);
    return 0;
  }
  if (command.verb == Verb::data) return make_data(command.data);
  if (command.verb == Verb::export_model) {
    command.exporting.folder = run_meant(command.exporting.folder, has_trained_model);
    export_model(command.exporting, std::cout);
    return 0;
  }
  if (command.verb == Verb::predict) {
    std::ios::sync_with_stdio(false);
    command.predicting.folder = run_meant(command.predicting.folder, has_trained_model);
    return predict(command.predicting, std::cin, std::cout, std::cerr);
  }
  std::optional<FileJob> file;
  if (!is_job_file(command.job_file)) file = job_for_file(command.job_file, command.overrides);
  Flags& flags = command.flags;
  if (file && command.resume) {
    const bool named = !command.resume->empty() && command.resume != kResumeIfAny;
    const std::string run = named                ? *command.resume
                            : !flags.out.empty() ? flags.out
                                                 : "runs/" + file->text.last("job.name");
    keep_guesses(run_meant(run, has_checkpoint) + "/job.toml", file->text);
  }
  const JobText text = file ? file->text : job_of(command);
  const char* no_color = std::getenv("NO_COLOR");
  flags.terminal = ::isatty(flags.json ? STDERR_FILENO : STDOUT_FILENO) == 1;
  flags.colour = flags.terminal && !(no_color && *no_color);
  if (command.verb == Verb::calibrate) return calibrate(text, flags, command);
  if (command.verb == Verb::train) return train(text, flags, command, file ? &*file : nullptr);
  if (command.verb == Verb::tune) {
    return tune(text, file ? &*file : nullptr, flags, command.tuning_time);
  }
  const Job job = make_job(text);
  return command.verb == Verb::sim ? sim(job, flags, command) : change_nodes(job, command);
}

}  // namespace

int main(int argc, char** argv, const std::vector<ModelKind>& models) {
  std::set_terminate(end_on_uncaught_exception);
  try {
    for (const ModelKind& model : models) add_model(model);
    auto parsed = parse_command_line(argc, argv);
    if (const auto* stop = std::get_if<Stop>(&parsed)) {
      std::fputs(stop->text.c_str(), stop->status == 0 ? stdout : stderr);
      return stop->status;
    }
    // Whoever reads the output may go; then a run goes on, and other commands say so below.
    ::signal(SIGPIPE, SIG_IGN);
    const int status = run(std::get<Command>(std::move(parsed)));
    std::cout.flush();
    if (std::cout.fail()) throw Error("cannot write all of the output");
    return status;
  } catch (const std::exception& e) {
    std::fprintf(stderr, "hemiola: %s\n", exception_text(e).c_str());
    if (dynamic_cast<const TryAgain*>(&e)) return kAgainStatus;
  }
  return 1;
}

}  // namespace hemiola
