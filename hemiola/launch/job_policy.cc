#include "hemiola/launch/job_policy.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/text/human.h"

namespace hemiola {
namespace {

constexpr size_t kMaxSuspects = 1024;
constexpr uint32_t kMaxLossesBeforeBegin = 3;
// Nodes that have not met cannot remove a suspended one.
constexpr Duration kMaxSuspensionBeforeBegin = seconds(3);
constexpr Duration kJoinWarningTime = seconds(300);

bool is_fault(const ProcessState& p) {
  return p.ending() == Ending::crashed || p.ending() == Ending::threw;
}

bool reports_job_failure(const ProcessState& p) {
  return p.ending() == Ending::failed || p.ending() == Ending::unavailable;
}

bool is_graceful(Ending ending) {
  return ending == Ending::finished || ending == Ending::stopped || ending == Ending::left;
}

void track(std::optional<Instant>& since, bool holds, Instant now) {
  since = holds ? std::optional(since.value_or(now)) : std::nullopt;
}

bool has_lasted(std::optional<Instant> since, Duration time, Instant now) {
  return since && now - *since >= time;
}

Duration delay_after(uint32_t failures) {
  if (failures <= 1) return {};
  return std::min(Duration{JobPolicy::kMinDelay.ns << std::min(failures - 2, 16u)},
                  JobPolicy::kMaxDelay);
}

// Each kind of end may be a mere consequence of those that follow it here.
enum class Blame : uint8_t { none, unavailable, killed, error, crash };

Blame blame_of(const ProcessState& p) {
  switch (p.ending()) {
    case Ending::failed_after_job:
      return p.killed_by_supervisor ? Blame::error : Blame::crash;
    case Ending::crashed:
      return Blame::crash;
    case Ending::threw:
    case Ending::failed:
      return Blame::error;
    case Ending::lost:
      return p.report.outcome ? Blame::unavailable : Blame::killed;
    case Ending::unavailable:
      return Blame::unavailable;
    default:
      return Blame::none;
  }
}

// A user program that fails outside Hemiola passes on its own exit code.
int exit_code_for(const ProcessState& cause) {
  const Blame blame = blame_of(cause);
  const bool is_outside = blame == Blame::crash ||
                          (blame == Blame::killed && !cause.report.joined && cause.host.empty());
  if (cause.user_program && is_outside) return std::max(cause.exit_code, 1);
  return blame >= Blame::error ? kFailedStatus : kRetryStatus;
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

bool FailureHistory::allows_restart(bool has_new_checkpoint) {
  attempts_without_checkpoint_ = has_new_checkpoint ? 0 : attempts_without_checkpoint_ + 1;
  return attempts_without_checkpoint_ < kMaxAttemptsWithoutCheckpoint;
}

bool JobPolicy::is_proven(const ProcessState& p) const {
  return p.report.advanced || (p.precedes_job && p.node < options_.nodes);
}

bool JobPolicy::is_member(const ProcessState& p) const {
  return membership_ ? membership_->has(NodeId{p.node}, p.instance) : is_proven(p);
}

// Before the job has begun, replacements alone do not keep it alive: they may not find each other.
bool JobPolicy::is_active(const ProcessState& p) const {
  return p.ending() == Ending::none && is_member(p) && (has_begun_ || !p.joins_later);
}

bool JobPolicy::needs_membership(std::span<const ProcessState> processes) const {
  return !unresolved_.empty() || std::ranges::any_of(processes, [this](const ProcessState& p) {
    return !is_active(p) || !p.report.advanced || p.suspended;
  });
}

void JobPolicy::on_removed(uint32_t node) {
  nodes_[node].is_wanted = false;
  nodes_[node].restart_at.reset();
}

bool JobPolicy::awaits_restart(uint32_t node) const {
  return nodes_.contains(node) && nodes_.at(node).restart_at;
}

JobPolicy::Actions JobPolicy::update(std::span<const ProcessState> processes,
                                     const std::optional<Membership>& stored, Instant now) {
  membership_ = stored && stored->participants() > 0 ? stored : std::nullopt;
  has_begun_ = has_begun_ || membership_;
  for (const ProcessState& p : processes) observe(p, now);
  for (const ProcessState& p : processes) {
    if (!p.running) on_end(p, now);
  }
  std::erase_if(unresolved_,
                [this](const ProcessState& p) { return !has_failed_ && !is_member(p); });

  Actions actions;
  const auto is_spared = [this](const ProcessState& p) {
    return is_active(p) && !suspect_->nodes.contains(p.node);
  };
  if (suspect_ && suspect_->is_confirmed() && success_ == Ending::none && signal_ == 0 &&
      std::ranges::none_of(processes, is_spared)) {
    actions.stop_job = !std::exchange(has_failed_, true);
  }
  track(ending_since_, !can_go_on(processes, now), now);
  for (const ProcessState& p : processes) {
    if (p.running && should_kill(p, now)) actions.kill.push_back(p.node);
  }
  if (!is_ending()) restart_nodes(processes, now, actions);

  const bool is_overdue =
      never_joined_ > 0 || has_lasted(nodes_[0].since.started, kJoinWarningTime, now);
  if (is_overdue && options_.nodes > 1 && std::exchange(may_warn_of_no_join_, false)) {
    actions.notices.push_back(fmt::format(
        "warning: the program has not joined the job, so its {} processes work separately; to "
        "train one model, call join() or use Hemiola's adapter for your framework",
        options_.nodes));
  }
  return actions;
}

void JobPolicy::observe(const ProcessState& p, Instant now) {
  Times& since = nodes_[p.node].since;
  if (p.report.advanced && !since.advanced && p.joins_later && !ending_since_) {
    victim_.reset();
    suspect_.reset();
    faults_in_a_row_ = 0;
  }
  track(since.started, true, now);
  track(since.advanced, p.report.advanced, now);
  track(since.suspended, p.suspended, now);
  track(since.reported, p.report.outcome.has_value(), now);

  const Ending ending = p.ending();
  if (ending == Ending::finished || ending == Ending::failed_after_job) success_ = Ending::finished;
  if (ending == Ending::stopped && is_member(p)) success_ = Ending::stopped;
  has_begun_ = has_begun_ || p.report.advanced || success_ == Ending::finished;
  if (p.report.joined || !p.user_program) may_warn_of_no_join_ = false;
  if (p.got_signal && is_member(p)) has_signalled_program_ = true;
}

void JobPolicy::on_end(const ProcessState& p, Instant now) {
  const Ending ending = p.ending();
  Node& node = nodes_[p.node];
  if ((has_begun_ && is_proven(p)) || ending == Ending::finished ||
      !p.report.last_work.items.empty())
    assign_blame(p, now);
  const Times since = std::exchange(node.since, {});
  if (ending == Ending::never_joined && !has_begun_) {
    ++never_joined_;
    return;
  }
  if (is_graceful(ending) && (has_begun_ || !options_.survives || is_ending())) return;

  const bool was_useful = has_lasted(since.advanced, kStableTime, since.reported.value_or(now));
  node.failures = was_useful ? 1 : node.failures + 1;
  node.notice = p.end_message();
  if (node.is_wanted) node.restart_at = now + delay_after(node.failures);

  const bool is_needed = !has_begun_ && p.node < options_.nodes;
  const bool is_fatal =
      ending == Ending::failed_after_job || (!options_.survives && ending != Ending::dismissed) ||
      (is_needed &&
       (is_fault(p) || reports_job_failure(p) || node.failures >= kMaxLossesBeforeBegin));
  has_failed_ = has_failed_ || is_fatal;
  if (is_fatal || (has_begun_ && is_member(p))) {
    std::erase_if(unresolved_, [&](const ProcessState& other) { return other.node == p.node; });
    unresolved_.push_back(p);
  }
}

void JobPolicy::assign_blame(const ProcessState& p, Instant now) {
  Node& node = nodes_[p.node];
  const LastWork& work = p.report.last_work;
  if (p.ending() == Ending::finished) {
    final_epoch_loops_ = std::max(final_epoch_loops_, work.epoch_loops);
    node.fault_after_epochs.reset();
  }
  // A process may exit long after its report, and must not hide what has happened since.
  const Instant ended = node.since.reported.value_or(now);
  if (is_proven(p) && ended >= last_proven_end_) {
    last_proven_end_ = ended;
    faults_in_a_row_ = is_fault(p) ? faults_in_a_row_ + 1 : 0;
  }
  // Another node repeats a work item, but not the rest of this node's program.
  if (is_proven(p) && is_fault(p) && work.items.empty() && work.epoch_loops > 0)
    node.fault_after_epochs = p;

  // The last member reports its exception as the job's failure, just as a bystander would.
  const auto is_suspect = [this](const WorkItem& item) {
    return options_.nodes == 1 || (suspect_ && suspect_->item.name == item.name);
  };
  const bool threw_last = p.ending() == Ending::failed && p.reported(ErrorCode::job_failed) &&
                          std::ranges::any_of(work.items, is_suspect);
  if (!is_fault(p) && p.ending() != Ending::lost && !threw_last) return;
  const auto suspect = history_.add(p, *node.since.started, ended);
  if (ended < victim_end_ || (has_failed_ && victim_)) return;
  victim_ = p;
  victim_end_ = ended;
  suspect_ = suspect;
}

bool JobPolicy::can_go_on(std::span<const ProcessState> processes, Instant now) const {
  if (has_failed_ || success_ != Ending::none) return false;
  if (never_joined_ > 0 && !has_begun_) return never_joined_ < options_.nodes;
  const auto ends_job = [this](const auto& p) { return is_member(p) && reports_job_failure(p); };
  if (std::ranges::any_of(processes, ends_job) || std::ranges::any_of(unresolved_, ends_job))
    return false;
  // Suspended members cannot remove a failed one. If none has failed, the user has paused the job.
  return std::ranges::any_of(processes, [&](const ProcessState& p) {
    return is_active(p) && (unresolved_.empty() ||
                            !has_lasted(nodes_.at(p.node).since.suspended, options_.patience, now));
  });
}

bool JobPolicy::should_kill(const ProcessState& p, Instant now) const {
  if (kills_all_) return true;
  const Times& since = nodes_.at(p.node).since;
  const Duration patience = options_.patience + kGrace;
  if (p.user_program && is_graceful(p.ending()) && success_ != Ending::none && !has_failed_) {
    return has_lasted(since.suspended, patience, now);  // the rest of its program may take any time
  }
  if (!ending_since_) {
    if (!is_graceful(p.ending()) && has_lasted(since.reported, patience, now)) return true;
    return !has_begun_ && options_.survives && (p.report.joined || !p.user_program) &&
           has_lasted(since.suspended, kMaxSuspensionBeforeBegin, now);
  }
  const bool may_be_saving = p.report.finishing || (is_member(p) && (has_begun_ || p.got_signal));
  if (may_be_saving && !has_lasted(since.suspended, kGrace, now))
    return has_lasted(ending_since_, patience, now);
  return (membership_ && !is_member(p) && !is_proven(p)) || has_lasted(ending_since_, kGrace, now);
}

void JobPolicy::restart_nodes(std::span<const ProcessState> processes, Instant now,
                              Actions& actions) {
  const bool may_start = !has_begun_ || std::ranges::any_of(processes, [this](const auto& p) {
    return is_active(p) && is_proven(p);
  });
  for (auto& [number, node] : nodes_) {
    std::string plan;
    if (node.restart_at && !may_start) {
      plan = "; it will be started again when the job advances";
    } else if (node.restart_at && *node.restart_at > now) {
      plan = "; it will be started again in " + human_seconds((*node.restart_at - now).seconds());
    } else if (std::exchange(node.restart_at, std::nullopt)) {
      plan = "; started again";
      actions.start.push_back(number);
    }
    if (!node.notice.empty()) actions.notices.push_back(std::exchange(node.notice, {}) + plan);
  }
}

// The ends that explain why the job has failed.
std::vector<ProcessState> JobPolicy::causes() const {
  if (has_failed_ && suspect_ && suspect_->is_confirmed() && success_ != Ending::finished)
    return {*victim_};
  std::vector<ProcessState> all = unresolved_;
  if (success_ != Ending::none) {
    std::erase_if(all, [this](const ProcessState& p) {
      return p.ending() != Ending::failed_after_job &&
             !(p.ending() == Ending::failed && is_proven(p));
    });
    for (const auto& [number, node] : nodes_) {
      const auto& fault = node.fault_after_epochs;
      if (fault && fault->report.last_work.epoch_loops == final_epoch_loops_) all.push_back(*fault);
    }
  } else if (victim_ && is_fault(*victim_) && std::ranges::none_of(all, [](const auto& p) {
               return blame_of(p) >= Blame::error || p.reported(ErrorCode::disk_full) ||
                      p.reported(ErrorCode::cut_off);
             })) {
    all.push_back(*victim_);  // the others have removed it, and then could not do without it
  }
  Blame worst = Blame::unavailable;
  for (const ProcessState& p : all) worst = std::max(worst, blame_of(p));
  std::erase_if(all, [&](const ProcessState& p) { return blame_of(p) < worst; });
  return all;
}

JobPolicy::Result::Restart JobPolicy::restart() const {
  using enum Result::Restart;
  const auto any = [this](const auto& holds) { return std::ranges::any_of(unresolved_, holds); };
  const bool is_common_mistake = faults_in_a_row_ >= std::min(options_.nodes, 2u);
  if (!options_.survives || signal_ != 0 || success_ != Ending::none || is_common_mistake ||
      (has_failed_ && has_begun_)) {
    return no;
  }
  if (any([](const auto& p) { return p.reported(ErrorCode::state_lost); })) return yes;
  if (has_failed_ || any([](const auto& p) { return p.ending() == Ending::failed; })) return no;
  // Only another attempt can tell a deadly work item from a coincidence.
  if (!any(reports_job_failure) || (suspect_ && suspect_->ends > 1)) return yes;
  // The supervisor may know of a checkpoint that the nodes could not see.
  const bool lacks_rows = any([](const auto& p) { return p.reported(ErrorCode::rows_lost); });
  return lacks_rows ? only_from_checkpoint : no;
}

JobPolicy::Result JobPolicy::result() const {
  const std::vector<ProcessState> all = causes();
  if (all.empty() || (kills_all_ && success_ == Ending::none)) {
    if (success_ == Ending::stopped) return {kStoppedEarlyStatus};
    if (has_signalled_program_) return {128 + signal_};
    if (success_ == Ending::finished || never_joined_ >= options_.nodes) return {kDoneStatus};
    if (kills_all_ || (signal_ != 0 && !has_begun_)) return {kStoppedEarlyStatus};
    return {kRetryStatus, {{ErrorCode::unavailable, "no node of the job is left"}}, restart()};
  }
  const bool blames_item =
      suspect_ && success_ != Ending::finished &&
      (blame_of(*victim_) >= Blame::error || (has_failed_ && suspect_->is_confirmed()));
  const int code = blames_item ? kFailedStatus : exit_code_for(all.front());
  Result result{code, distinct_failures(all, code), restart()};
  if (blames_item) result.failures.front().text += suspect_text(*suspect_);
  return result;
}

}  // namespace hemiola
