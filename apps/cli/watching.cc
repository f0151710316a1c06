#include "cli/watching.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <set>
#include <sstream>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/launch.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

// Empty if no such job is running. Adds the folders of those that are to `runs`.
std::string current_status(const WatchOptions& options, std::set<std::string>& runs) {
  std::vector<std::string> folders;
  if (options.run.empty()) {
    for (const std::string& name : names_in("runs")) folders.push_back("runs/" + name);
    std::ranges::sort(folders);
  } else {
    folders = places_named(options.run);
  }
  using enum ControlRequest::What;
  std::string text;
  for (const std::string& folder : folders) {
    const auto answer = ask_running_job(folder, {options.json ? status_as_json : status});
    if (!answer) continue;
    text += (text.empty() || options.json ? "" : "\n") + answer->text;
    runs.insert(answer->run_folder);
  }
  return text;
}

std::string last_state_of_run(const std::string& run) {
  const std::string summary = read_regular_file(run + "/summary.json");
  if (summary.empty()) return "failed";
  return parse_json(summary, run + "/summary.json").find("ended_early") ? "stopped" : "finished";
}

// As a terminal would have left it, without the earlier states of a progress bar.
std::string last_state_of(std::string line) {
  for (size_t at = 0; (at = line.find("\x1b[K", at)) != line.npos;) line.erase(at, 3);
  line.erase(line.find_last_not_of('\r') + 1);
  return replace_control_characters(line.substr(line.rfind('\r') + 1));
}

}  // namespace

int show_status(const WatchOptions& options) {
  std::set<std::string> runs;
  std::string text = current_status(options, runs);
  if (text.empty()) {
    throw Error(fmt::format(
        "no launcher is running {} on this machine; name the run's folder, or see `hemiola runs` "
        "for those that have ended or have no launcher",
        options.run.empty() ? "a job of runs/" : "`" + options.run + "`"));
  }
  const bool redraws = options.watches && !options.json && ::isatty(STDOUT_FILENO) == 1;
  while (!text.empty() && std::cout << (redraws ? "\x1b[H\x1b[J" : "") << text << std::flush) {
    if (!options.watches) return 0;
    ::sleep(redraws ? 1 : 2);
    try {
      text = current_status(options, runs);
    } catch (const Error& error) {  // it may be busy, or about to exit
      text = options.json ? text : error.what() + std::string("\n");
    }
  }
  bool have_finished = true;
  for (const std::string& run : runs) {
    const std::string state = last_state_of_run(run);
    have_finished = have_finished && state == "finished";
    std::cout << (options.json ? to_text(Json::Object{{"folder", run}, {"state", state}})
                               : "training in " + run + " has " + state)
              << '\n';
  }
  return have_finished ? 0 : 1;
}

void show_logs(const WatchOptions& options) {
  const std::string run = resolve_run(options.run, [](const std::string&) { return true; });
  if (!is_there(run)) throw Error("there is no run " + options.run);
  const std::string logs = logs_folder_in(run);
  if (!is_there(logs)) {
    throw Error(run +
                " has no logs; the launcher keeps what the machines of --listen, --hosts, Ray or a "
                "scheduler send it");
  }
  refuse_special_files_below(logs);
  std::vector<std::string> machines = names_in(logs);
  std::ranges::sort(machines);
  const std::string machine =
      options.machine.empty() && machines.size() == 1 ? machines[0] : options.machine;
  if (std::ranges::count(machines, machine) == 0) {
    throw Error(fmt::format("name one of the machines that have printed something in {}: {}", run,
                            fmt::join(machines, ", ")));
  }
  std::istringstream lines(read_regular_file(logs + "/" + machine));
  for (std::string line; std::getline(lines, line);) std::cout << last_state_of(line) << '\n';
}

}  // namespace hemiola
