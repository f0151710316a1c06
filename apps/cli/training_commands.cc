#include "cli/training_commands.h"

#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <utility>

#include "cli/recorded_cost.h"
#include "data/files/source.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/run_files.h"
#include "job/job_text.h"
#include "trainer/trainer.h"

namespace hemiola {
namespace {

constexpr double kGuessedNsPerExample = 100;

// No cleanup is needed, because files appear only when they are complete.
void exit_immediately(int) {
  constexpr char kText[] = "\nhemiola: interrupted\n";
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kText, sizeof kText - 1);
  ::_exit(exit_code(ErrorCode::interrupted));
}

void set_signal_handler(void (*handler)(int)) {
  for (const int signal : {SIGINT, SIGTERM}) ::signal(signal, handler);
  if (::signal(SIGHUP, SIG_IGN) != SIG_IGN) ::signal(SIGHUP, handler);  // nohup has it ignored
}

void print(const Config& config, const std::string& text) { EventStream(config.output).text(text); }

void print_settings(const Job& job, const Config& config) {
  print(config, "hemiola " HEMIOLA_VERSION "\n" +
                    (config.output.verbose ? job.effective_settings : job.non_default_settings));
}

std::string this_program() { return std::filesystem::read_symlink("/proc/self/exe"); }

// An interrupted run has already reported the interruption, so that error only sets the exit code.
int exit_code_of(const std::function<void()>& training) {
  try {
    training();
    return 0;
  } catch (const Error& error) {
    if (error.code() != ErrorCode::interrupted) throw;
    return exit_code(error.code());
  }
}

// Data that this machine lacks may be on the others.
std::vector<std::pair<std::string, std::string>> data_files_of(const Job& job) try {
  std::vector<std::pair<std::string, std::string>> files;
  for (const char* key : {"data.train", "data.valid", "data.test", "data.train_labels",
                          "data.test_labels", "data.vocab", "data.analogies", "data.similarity"}) {
    if (job.engine.text(key).empty()) continue;
    for (const std::string& file : listed_files(job.engine.text(key))) {
      if (!is_there(file)) return {};
      files.emplace_back(key, file);
    }
  }
  return files;
} catch (const MissingFile&) {
  return {};
}

// It reads the copies of its data if there are any, but has the same settings as the other nodes.
Job job_of_launcher() {
  JobText text;
  std::map<std::string, std::string> copies;
  for (const NamedSetting& s : launcher_settings()) {
    if (s.where != kCopiedInput) {
      text.add({s.key, s.text, false, s.where, ""});
    } else if (!copies.emplace(s.key, s.text).second) {
      copies[s.key] += "," + s.text;
    }
  }
  Job written = make_job(text);
  if (copies.empty()) return written;
  for (const auto& [key, files] : copies) text.add({key, files, false, kCopiedInput, ""});
  Job job = make_job(text);
  job.engine = written.engine;
  return job;
}

int train(const Job& job, const Config& config, LaunchOptions launching) {
  const bool is_alone = job.engine.nodes() == 1 && !job.engine.survives() && launching.is_local();
  if (is_alone || has_supervisor())
    return exit_code_of([&] { run(config, training_program(job)); });
  if (launching.own_nodes == 0u) launching.inputs = data_files_of(job);
  if (!launching.listen.empty() && !launching.task && job.engine.shares_memory() &&
      job.engine.text("cluster.min_nodes") == "1") {
    EventStream(config.output)
        .log(Level::warning,
             "a built-in model chooses its scheme for the nodes with which it begins; to make good "
             "use of several machines, wait for them with --min-nodes");
  }
  launching.program = this_program();
  return launch(config, launching);
}

// Saves the job that was guessed for a data file as job.toml in the run's folder.
class GuessedJobFile {
 public:
  GuessedJobFile(const Job& job, const Config& config) : job_(job), config_(config) {}

  // The nodes may still refuse to resume, so an existing job.toml is replaced only after the
  // resumed run has succeeded or has written a checkpoint.
  void on_folder(const std::string& folder, bool resumes) {
    folder_ = folder;
    write_deferred_ = resumes && is_there(folder + "/job.toml");
    if (write_deferred_) checkpoints_before_ = checkpoints();
    if (!write_deferred_) write();
  }

  void after_run(bool succeeded) {
    if (write_deferred_ && (succeeded || checkpoints() != checkpoints_before_)) write();
  }

  void print_next_steps(const FileJob& file) const {
    std::string text;
    if (!path_.empty()) text += fmt::format("job:     {}  repeats this run\n", path_);
    if (job_.train.save && !file.example_predict_options.empty() && !folder_.empty()) {
      text +=
          fmt::format("next:    hemiola predict {} {}\n", folder_, file.example_predict_options);
    }
    print(config_, text);
  }

 private:
  std::string checkpoints() const {
    std::string paths;
    for (const auto& place : checkpoints_in(folder_ + "/checkpoints")) paths += place.path;
    return paths;
  }

  void write() {
    const std::string path = folder_ + "/job.toml";
    if (write_job_of_run(folder_, job_file_text(job_))) {
      path_ = path;
      return;
    }
    EventStream(config_.output)
        .log(Level::warning,
             path + " was not written by Hemiola and is kept, so this run's job file is not saved");
  }

  const Job& job_;
  const Config& config_;
  std::string folder_, path_, checkpoints_before_;
  bool write_deferred_ = false;
};

}  // namespace

// This must precede the validation of the job, because the number of nodes determines which
// settings are compatible.
void adapt_to_scheduler(Command& command) {
  LaunchOptions& launching = command.launching;
  const auto task = launching.task ? std::nullopt : find_task(environment());
  if (task && task->is_batch_script && !command.nodes_option && launching.is_local()) {
    throw Error(
        fmt::format("this command runs in the batch script itself, and would leave {} of "
                    "Slurm's tasks idle; put `srun` before it, or give --nodes",
                    task->size - 1));
  }
  if (task && !task->is_batch_script) {
    if (!launching.hosts.empty() || command.nodes_option == 0u) {
      throw Error(task->scheduler +
                  " has chosen the machines, and each of its tasks runs nodes; "
                  "leave out --hosts and -n 0, or start only one task");
    }
    launching.task = task;
    launching.own_nodes = command.nodes_option.value_or(1);
    command.overrides.push_back(fmt::format("cluster.nodes={}", *launching.own_nodes * task->size));
  }
  if (launching.port != 0 && launching.is_local())
    throw Error("--port is for a job on several machines; add --listen or --hosts");
}

int train_command(JobText text, const Command& command, const FileJob* file) {
  // As the program of `hemiola run`, this process is one of the nodes.
  for (const NamedSetting& s : launcher_settings()) {
    if (s.key.starts_with("cluster.")) text.add({s.key, s.text, false, s.where, ""});
  }
  const Job job = make_job(text);
  require_separate_evaluation_files(job.data);
  Config config = config_for(job, command.config);
  if (const auto& task = command.launching.task; has_supervisor() || (task && task->rank > 0))
    file = nullptr;

  GuessedJobFile job_file(job, command.config);
  config.frontend->on_folder = [&](const std::string& folder, bool resumes) {
    if (file) {
      job_file.on_folder(folder, resumes);
      print(config, file->description);
    }
    print_settings(job, config);
  };
  int status = 0;
  try {
    status = train(job, config, command.launching);
  } catch (const std::exception&) {
    job_file.after_run(false);
    throw;
  }
  job_file.after_run(status == 0);
  if (file && status == 0) job_file.print_next_steps(*file);
  return status;
}

int sim_command(const JobText& text, const Command& command) {
  const Job job = make_job(text);
  Config config = config_for(job, command.config);
  set_signal_handler(exit_immediately);
  double& cost = config.simulation.ns_per_example;
  const auto recorded = cost == 0 ? recorded_cost(job, "runs/" + job.engine.name()) : std::nullopt;
  const bool cost_is_guessed = cost == 0 && !recorded;
  if (cost == 0) cost = recorded ? recorded->ns_per_example : kGuessedNsPerExample;
  config.frontend->on_folder = [&](const std::string&, bool) {
    print_settings(job, config);
    if (recorded) {
      print(config, fmt::format("an example takes {:.4g} ns, as in {}\n", cost, recorded->run));
    }
    if (!cost_is_guessed) return;
    EventStream(config.output)
        .log(Level::warning,
             fmt::format("no run has measured this job, so an example is assumed to take {} ns; a "
                         "short `hemiola train {}{}` with the same model measures it",
                         kGuessedNsPerExample, command.job_file,
                         job.engine.nodes() > 1 ? " --nodes 2" : ""));
  };
  return exit_code_of([&] { simulate(config, training_program(job)); });
}

int run_command(const Command& command) {
  LaunchOptions launching = command.launching;
  launching.program = this_program();
  Config config = command.config;
  config.settings = command.overrides;
  return launch(config, launching);
}

int join_command(const Command& command) {
  LaunchOptions launching = command.launching;
  launching.program = this_program();
  return join_launcher(command.joining, launching);
}

// The supervisor prints the reason of a failure, which the node has reported to it.
int node_command() {
  if (!has_supervisor())
    throw Error("`hemiola node` is internal and must be started by Hemiola's launcher");
  const Job job = job_of_launcher();
  try {
    run(config_for(job), training_program(job));
    return 0;
  } catch (const std::exception& error) {
    return exit_code(code_of(error));
  }
}

int resize_command(const Command& command) {
  std::optional<Job> job;
  if (!command.job_file.empty()) job = make_job(job_of(command));
  const std::string name = job ? job->engine.name() : command.job_name;
  const std::string& out = command.config.folder;
  const bool joins = command.verb == Verb::join;
  const auto answer =
      ask_running_job(out.empty() ? "runs/" + name : out,
                      {joins ? ControlRequest::What::join : ControlRequest::What::leave,
                       command.nodes.count, command.nodes.nodes, command.nodes.machines});
  if (!answer) {
    throw Error(
        fmt::format("no run {} is in progress under a launcher on this machine; name its folder "
                    "with --out{}",
                    out.empty() ? "of the job `" + name + "`" : "in " + out,
                    joins ? "" : ", or write `hemiola leave JOB MACHINE`"));
  }
  std::fputs(((answer->ok ? "" : "hemiola: ") + answer->text).c_str(),
             answer->ok ? stdout : stderr);
  return answer->ok ? 0 : 1;
}

}  // namespace hemiola
