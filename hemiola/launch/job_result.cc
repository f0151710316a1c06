#include "hemiola/launch/job_result.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>
#include <vector>

#include "hemiola/launch/exit_table.h"

namespace hemiola {
namespace {

bool affects_result(const NodeProcess& p) { return !p.killed_by_supervisor() && !p.excused(); }

// A node that was killed explains all other failures. Otherwise the first failure comes first.
std::vector<std::string> failure_reasons(const JobResult& result, const NodeProcesses& processes) {
  std::vector<std::string> reasons;
  for (const auto& p : processes) {
    if (!affects_result(*p) || !p->killed()) continue;
    const char* remedy = "; it kept the membership (set cluster.etcd to survive this)";
    reasons.push_back(p->end_sentence() + (p.get() == result.membership_holder ? remedy : ""));
  }
  if (!reasons.empty()) return reasons;
  reasons.push_back(result.first_failed->end_sentence());
  for (const auto& p : processes) {
    if (affects_result(*p) && !p->ended_gracefully()) reasons.push_back(p->end_sentence());
  }
  return reasons;
}

// Reasons that differ only in the prefix "node N: " are printed once, because all nodes may, for
// example, miss the same file.
void print_distinct(const std::vector<std::string>& reasons) {
  std::set<std::string> printed;
  for (const std::string& r : reasons) {
    const size_t colon = r.starts_with("node ") ? r.find(": ") : std::string::npos;
    if (printed.insert(colon == std::string::npos ? r : r.substr(colon + 2)).second)
      print_notice(r);
  }
}

// Prints nothing unless a node was killed, has left or was restarted, because otherwise the reason
// says it all.
void print_exit_table(const JobResult& result, const NodeProcesses& processes) {
  std::vector<NodeEnd> ends;
  bool notable = result.any_left;
  std::map<uint32_t, uint32_t> restarts;
  for (const auto& p : processes) {
    const std::chrono::duration<double> after = p->end_time() - result.start_time;
    ends.push_back(
        {p->node(), p->pid(), p->host(), p->end_phrase(), after.count(), restarts[p->node()]++});
    const bool killed = p->killed() && !p->killed_by_supervisor();
    notable = notable || killed || ends.back().restarts > 0 || p->excused();
  }
  if (notable) std::fputs(exit_table(std::move(ends)).c_str(), stderr);
}

// A user program passes on its own exit code if it has failed outside Hemiola, or if it does not
// use Hemiola at all.
std::optional<int> exit_code_of_program(const JobResult& result, const NodeProcesses& processes) {
  const auto failed_by_itself = [](const NodeProcess& p) {
    return affects_result(p) && p.judged_by_exit() && !p.ended_gracefully() &&
           !(p.remote() && p.killed());
  };
  if (const NodeProcess* cause = result.first_failed) {
    // The nodes that lose a failed node may be seen to end before it.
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
  if (result.done) return result.stopped_early ? kEarlyStatus : kDoneStatus;
  // kEarlyStatus promises that the work done so far is saved.
  const bool unsaved =
      first && (first->ended_as(kAgainStatus) || first->reported(ErrorCode::disk_full));
  if (result.interrupt_signal != 0 && !unsaved) return kEarlyStatus;
  // The nodes that lose a failed node may be seen to end before it.
  const auto failed = [](const auto& p) {
    return affects_result(*p) && p->ended_as(kFailedStatus);
  };
  return std::ranges::any_of(processes, failed) ? kFailedStatus : kAgainStatus;
}

}  // namespace

bool failed_transiently(const NodeProcess& process) {
  return process.killed() || process.ended_as(kFencedStatus) || process.ended_as(kAgainStatus);
}

int conclude(const JobResult& result, const NodeProcesses& processes) {
  if (result.interrupt_signal != 0)
    std::fputs("hemiola: interrupted; all nodes have ended\n", stderr);
  if (result.first_failed) print_distinct(failure_reasons(result, processes));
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
