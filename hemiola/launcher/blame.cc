#include "hemiola/launcher/blame.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace hemiola {
namespace {

constexpr size_t kMaxSuspects = 1024;

// Each kind of end may be a mere consequence of those that follow it here.
enum class Severity : uint8_t { none, unavailable, killed, error, crash };

Severity severity_of(const ProcessState& p) {
  switch (p.ending()) {
    case Ending::failed_after_job:
      return p.killed_by_supervisor ? Severity::error : Severity::crash;
    case Ending::crashed:
      return Severity::crash;
    case Ending::threw:
    case Ending::failed:
      return Severity::error;
    case Ending::lost:
      return p.report.outcome ? Severity::unavailable : Severity::killed;
    case Ending::unavailable:
      return Severity::unavailable;
    default:
      return Severity::none;
  }
}

// A user program that fails outside Hemiola passes on its own exit code.
int exit_code_for(const ProcessState& cause) {
  const Severity severity = severity_of(cause);
  const bool is_outside =
      severity == Severity::crash ||
      (severity == Severity::killed && !cause.report.joined && cause.host.empty());
  if (cause.user_program && is_outside) return std::max(cause.exit_code, 1);
  return severity >= Severity::error ? kFailedStatus : kRetryStatus;
}

// Reasons that differ only in the prefix "node N: " count as one.
std::vector<RunFailed> distinct_failures(const std::vector<ProcessState>& causes, int exit_code) {
  std::vector<RunFailed> failures;
  std::set<std::string> seen;
  for (const ProcessState& p : causes) {
    ErrorCode code = p.report.outcome ? p.report.outcome->code : ErrorCode::job_failed;
    if (code == ErrorCode::job_failed && exit_code == kRetryStatus) code = ErrorCode::unavailable;
    const std::string text = p.end_message();
    const size_t colon = text.starts_with("node ") ? text.find(": ") : text.npos;
    if (seen.insert(colon == text.npos ? text : text.substr(colon + 2)).second)
      failures.push_back({code, text});
  }
  return failures;
}

std::string suspect_text(const FailureHistory::Suspect& suspect) {
  const WorkItem& item = suspect.item;
  return fmt::format("; {} {} ended in {}{}", suspect.ends,
                     suspect.ends == 1 ? "process has" : "processes have", item.name,
                     item.detail.empty() ? "" : " (" + item.detail + ")");
}

}  // namespace

std::optional<FailureHistory::Suspect> FailureHistory::add(const ProcessState& p, Instant started,
                                                           Instant now) {
  std::optional<Suspect> worst;
  for (const WorkItem& item : p.report.last_work.items) {
    auto at = std::ranges::find(suspects_, item.name, [](const auto& s) { return s.item.name; });
    if (at == suspects_.end()) at = suspects_.insert(at, {item, now});
    at->recurred = at->recurred || started > at->first_end;
    at->nodes.insert(p.node);
    ++at->ends;
    if (!worst || at->ends > worst->ends) worst = *at;
  }
  while (suspects_.size() > kMaxSuspects) suspects_.pop_front();
  return worst;
}

void Blame::on_recovery() {
  victim_.reset();
  suspect_.reset();
  faults_in_a_row_ = 0;
}

void Blame::on_stop(Instant now) {
  on_recovery();
  victim_end_ = last_other_end_ = now;  // for processes that have reported, and exit later
}

void Blame::on_end(const ProcessState& p, bool is_proven, Instant started, Instant ended) {
  const LastWork& work = p.report.last_work;
  if (p.ending() == Ending::finished) last_loop_end_ = std::max(last_loop_end_, work.loop_end);
  if (is_proven && p.user_program && !p.is_graceful() && work.is_in_own_code() && work.loop_end > 0)
    ends_after_loop_[p.node] = p;
  // A process may exit long after its report, and must not hide what has happened since.
  if (is_proven && p.is_fault() && ended >= last_other_end_) {
    last_fault_ = std::max(last_fault_, ended);
    // Nodes that one machine of a fleet loses to a signal may all be victims of its hardware.
    const bool has_same_cause = p.signal != 0 && !p.host.empty() && faults_in_a_row_ > 0 &&
                                victim_ && victim_->host == p.host;
    if (!has_same_cause) ++faults_in_a_row_;
  } else if (is_proven && ended >= std::max(last_fault_, last_other_end_)) {
    last_other_end_ = ended;
    faults_in_a_row_ = 0;
  }

  // The last member reports its exception as the job's failure, just as a bystander would.
  const auto is_suspect = [this](const WorkItem& item) {
    return nodes_ == 1 || (suspect_ && suspect_->item.name == item.name);
  };
  const bool threw_last = p.ending() == Ending::failed && p.reported(ErrorCode::job_failed) &&
                          std::ranges::any_of(work.items, is_suspect);
  if (!p.is_fault() && p.ending() != Ending::lost && !threw_last) return;
  const auto suspect = history_.add(p, started, ended);
  if (ended < victim_end_ || (has_failed_ && victim_)) return;
  victim_ = p;
  victim_end_ = ended;
  victim_is_first_ = faults_in_a_row_ <= 1 && (!suspect || suspect->ends == 1);
  suspect_ = suspect;
}

// Whether the others have removed a faulty process, and then could not do without it. A single
// crash may be the machine's fault, so it does not overrule their word that a retry can succeed.
bool Blame::victim_explains(const std::vector<ProcessState>& ends) const {
  if (!victim_ || !victim_->is_fault()) return false;
  const bool may_be_accident = victim_is_first_ && victim_->ending() == Ending::crashed;
  return std::ranges::none_of(ends, [&](const ProcessState& p) {
    return severity_of(p) >= Severity::error || p.reported(ErrorCode::disk_full) ||
           p.reported(ErrorCode::cut_off) || (may_be_accident && p.ending() == Ending::unavailable);
  });
}

std::optional<Blame::Verdict> Blame::verdict(std::vector<ProcessState> ends, Ending success) const {
  const bool has_suspect = suspect_ && success != Ending::finished;
  const bool is_deadly = has_suspect && has_failed_ && suspect_->is_confirmed();
  if (is_deadly || (success == Ending::none && victim_explains(ends))) ends = {*victim_};
  std::erase_if(ends, [](const ProcessState& p) { return severity_of(p) == Severity::none; });
  const bool is_after_training = ends.empty();
  for (const auto& [node, p] : ends_after_loop_) {
    if (is_after_training && p.report.last_work.loop_end == last_loop_end_) ends.push_back(p);
  }
  if (ends.empty()) return std::nullopt;
  const Severity worst = severity_of(*std::ranges::max_element(ends, {}, severity_of));
  std::erase_if(ends, [&](const ProcessState& p) { return severity_of(p) < worst; });

  const bool blames_item =
      is_deadly || (has_suspect && std::min(worst, severity_of(*victim_)) >= Severity::error);
  const int code = blames_item ? kFailedStatus : exit_code_for(ends.front());
  Verdict verdict{code, distinct_failures(ends, code)};
  std::string& text = verdict.failures.front().text;
  if (blames_item) text += suspect_text(*suspect_);
  if (is_after_training) {
    text += "; training is complete, but no other node has repeated the code that follows it";
  }
  return verdict;
}

}  // namespace hemiola
