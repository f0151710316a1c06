#include "hemiola/launch/job_result.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>
#include <vector>

#include "hemiola/launch/exit_table.h"

namespace hemiola {
namespace {

bool affects_result(const NodeProcess& p) {
  return !p.killed_by_supervisor() && !p.failure_ignored();
}

RunFailed failure_of(const NodeProcess& p) {
  ErrorCode code = p.error_code();
  if (code == ErrorCode::job_failed && failed_transiently(p)) code = ErrorCode::unavailable;
  return {code, p.end_message()};
}

// If nodes were killed, only they are listed, because that explains all other failures. Otherwise
// the list begins with the process that failed first.
std::vector<RunFailed> failures(const JobResult& result, const NodeProcesses& processes) {
  std::vector<RunFailed> all;
  for (const auto& p : processes) {
    if (affects_result(*p) && p->killed()) all.push_back(failure_of(*p));
  }
  if (!all.empty()) return all;
  all.push_back(failure_of(*result.first_failed));
  for (const auto& p : processes) {
    if (affects_result(*p) && !p->ended_gracefully()) all.push_back(failure_of(*p));
  }
  return all;
}

// Reasons that differ only in the prefix "node N: " are reported once, because all nodes may, for
// example, miss the same file.
void report_distinct(const std::vector<RunFailed>& all, const EventListener& on_failure) {
  std::set<std::string> seen;
  for (const RunFailed& failure : all) {
    const std::string& text = failure.text;
    const size_t colon = text.starts_with("node ") ? text.find(": ") : text.npos;
    if (seen.insert(colon == text.npos ? text : text.substr(colon + 2)).second) on_failure(failure);
  }
}

// Prints nothing unless a node was killed, has left or was restarted, because otherwise the table
// adds nothing to the reported reason.
void print_exit_table(const JobResult& result, const NodeProcesses& processes) {
  std::vector<NodeEnd> ends;
  bool notable = result.any_left;
  std::map<uint32_t, uint32_t> restarts;
  for (const auto& p : processes) {
    const std::chrono::duration<double> after = p->end_time() - result.start_time;
    ends.push_back(
        {p->node(), p->pid(), p->host(), p->end_summary(), after.count(), restarts[p->node()]++});
    const bool killed = p->killed() && !p->killed_by_supervisor();
    notable = notable || killed || ends.back().restarts > 0 || p->failure_ignored();
  }
  if (notable) std::fputs(exit_table(std::move(ends)).c_str(), stderr);
}

// The job ends with a user program's own exit code if the program has failed outside Hemiola, or if
// it does not use Hemiola at all. A member of the job that is killed counts as a lost node.
std::optional<int> exit_code_of_program(const JobResult& result, const NodeProcesses& processes) {
  const auto failed_by_itself = [](const NodeProcess& p) {
    return affects_result(p) && p.exit_status_decides() && !p.ended_gracefully() &&
           !(p.killed() && (p.remote() || p.joined()));
  };
  if (const NodeProcess* cause = result.first_failed) {
    // The first exit that we saw may only be a consequence of another node's failure.
    for (const auto& p : processes) {
      if (!failed_by_itself(*cause)) cause = p.get();
    }
    if (failed_by_itself(*cause)) return std::max(cause->exit_code(), 1);
    return std::nullopt;
  }
  if (!result.stopped_early && std::ranges::any_of(processes, &NodeProcess::got_signal)) {
    return 128 + result.interrupt_signal;
  }
  const auto succeeded = std::ranges::count_if(processes, &NodeProcess::succeeded_without_job);
  if (!result.done && succeeded >= result.nodes) return kDoneStatus;
  return std::nullopt;
}

int exit_code_of_job(const JobResult& result, const NodeProcesses& processes) {
  const NodeProcess* first = result.first_failed;
  if (first && !failed_transiently(*first)) return kFailedStatus;
  if (result.done) return result.stopped_early ? kStoppedEarlyStatus : kDoneStatus;
  // kStoppedEarlyStatus promises that the work done so far is saved.
  const bool unsaved =
      first && (first->ended_as(kRetryStatus) || first->reported(ErrorCode::disk_full) ||
                (first->exit_code() == 128 + SIGKILL && !first->killed_by_supervisor()));
  if (result.interrupt_signal != 0 && !unsaved) return kStoppedEarlyStatus;
  // The first exit that we saw may only be a consequence of another node's failure.
  const auto failed = [](const auto& p) {
    return affects_result(*p) && p->ended_as(kFailedStatus);
  };
  return std::ranges::any_of(processes, failed) ? kFailedStatus : kRetryStatus;
}

}  // namespace

bool failed_transiently(const NodeProcess& process) {
  return process.killed() || process.ended_as(kFencedStatus) || process.ended_as(kRetryStatus);
}

int report_job_result(const JobResult& result, const NodeProcesses& processes,
                      const EventListener& on_failure) {
  if (result.interrupt_signal != 0)
    std::fputs("hemiola: interrupted; all nodes have ended\n", stderr);
  if (result.first_failed) report_distinct(failures(result, processes), on_failure);
  print_exit_table(result, processes);
  const auto own_code =
      result.user_program ? exit_code_of_program(result, processes) : std::nullopt;
  return own_code ? *own_code : exit_code_of_job(result, processes);
}

// On a terminal this first erases the current line, which may hold a node's progress display.
void print_notice(const std::string& line) {
  std::fprintf(stderr, "%shemiola: %s\n", ::isatty(STDERR_FILENO) == 1 ? "\r\x1b[K" : "",
               line.c_str());
}

}  // namespace hemiola
