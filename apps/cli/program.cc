#include "cli/program.h"

#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <utility>

#include "cli/command_line.h"
#include "cli/training_commands.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/record/record.h"
#include "hemiola/unstable/storage/run_folder.h"
#include "job/catalogue.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

// Any thread may run out of memory, including one that has no caller to catch the exception.
[[noreturn]] void exit_on_uncaught_exception() {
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

bool has_state(const std::string& run) { return has_model(run) || has_checkpoint(run); }

int print_text(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  return 0;
}

void refuse_run_as_job(const std::string& name) {
  if (is_regular_file(name) || !record::has_record(resolve_run(name, record::has_record))) return;
  throw Error("`hemiola sim` no longer predicts a recorded run such as " + name +
              "; give it a job file or a data file");
}

int job_command(const Command& command) {
  std::optional<FileJob> guessed;
  if (!is_job_file(command.job_file)) guessed = job_for_file(command.job_file, command.overrides);
  // A resumed run keeps what was guessed about the file the first time.
  if (const auto& resume = command.config.resume; guessed && resume) {
    const std::string& out = command.config.folder;
    const std::string run = !resume->empty() && resume != kResumeIfAny ? *resume
                            : !out.empty() ? out
                                           : "runs/" + guessed->text.last("job.name");
    keep_inferred_settings(resolve_run(run, has_checkpoint) + "/job.toml", guessed->text);
  }
  const JobText text = guessed ? guessed->text : job_of(command);
  const FileJob* file = guessed ? &*guessed : nullptr;
  if (command.verb == Verb::train) return train_command(text, command, file);
  return sim_command(text, command);
}

int execute_command(Command& command) {
  switch (command.verb) {
    case Verb::sim:
      refuse_run_as_job(command.job_file);
      return job_command(command);
    case Verb::train:
      adapt_to_scheduler(command);
      return job_command(command);
    case Verb::run:
      adapt_to_scheduler(command);
      return run_command(command);
    case Verb::join:
    case Verb::leave:
      return resize_command(command);
    case Verb::node:
      return node_command();
    case Verb::join_launcher:
      return join_command(command);
    case Verb::options:
      return print_text(settings_help(command.model, command.all_options));
    case Verb::data:
      return print_text(command.data.name.empty() ? data_sets_help() : make_data_set(command.data));
    case Verb::runs:
      runs(command.listing, std::cout);
      return 0;
    case Verb::status:
      return show_status(command.watching);
    case Verb::logs:
      show_logs(command.watching);
      return 0;
    case Verb::report:
      report(command.reporting, std::cout);
      return 0;
    case Verb::compare:
      compare(command.reporting, std::cout);
      return 0;
    case Verb::inspect:
      command.inspecting.folder = resolve_run(command.inspecting.folder, has_state);
      return inspect(command.inspecting, std::cout);
    case Verb::export_model:
      command.exporting.folder = resolve_run(command.exporting.folder, has_trained_model);
      export_model(command.exporting, std::cout);
      return 0;
    case Verb::predict:
      std::ios::sync_with_stdio(false);
      command.predicting.folder = resolve_run(command.predicting.folder, has_trained_model);
      return predict(command.predicting, std::cin, std::cout, std::cerr);
  }
  return 1;
}

void detect_terminal(Output& output) {
  const char* no_color = std::getenv("NO_COLOR");
  output.terminal = ::isatty(output.json ? STDERR_FILENO : STDOUT_FILENO) == 1;
  output.colour = output.terminal && !(no_color && *no_color);
}

void report_failure(const std::exception& error, Output output) {
  const RunFailed failure{code_of(error), exception_text(error)};
  try {
    EventStream(output).emit(failure);
  } catch (const Error&) {
    output.events_file.clear();
    EventStream(output).emit(failure);
  }
}

}  // namespace

int main(int argc, char** argv) {
  std::set_terminate(exit_on_uncaught_exception);
  Output output;
  try {
    auto parsed = parse_command_line(argc, argv);
    if (const auto* stop = std::get_if<EarlyExit>(&parsed)) {
      std::fputs(stop->text.c_str(), stop->status == 0 ? stdout : stderr);
      return stop->status;
    }
    Command& command = std::get<Command>(parsed);
    detect_terminal(command.config.output);
    output = command.config.output;
    // If the output pipe is closed, a training run continues, and other commands fail below.
    ::signal(SIGPIPE, SIG_IGN);
    const int status = execute_command(command);
    std::cout.flush();
    // The JSON of a simulation is written and flushed through `stdout`, so std::cout has not
    // failed.
    const bool json_was_lost = command.verb == Verb::sim && output.json && std::ferror(stdout);
    if (std::cout.fail() || json_was_lost) throw Error("cannot write all of the output");
    return status;
  } catch (const std::exception& error) {
    report_failure(error, output);
    return exit_code(code_of(error));
  }
}

}  // namespace hemiola
