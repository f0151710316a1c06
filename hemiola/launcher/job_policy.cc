#include "hemiola/launcher/job_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/unstable/core/text/human.h"

namespace hemiola {
namespace {

// Nodes that have not met cannot remove a suspended one.
constexpr Duration kMaxSuspensionBeforeBegin = seconds(3);
constexpr Duration kJoinWarningTime = seconds(300);
constexpr const char* kHowToJoin =
    "a loop of your own must call join() or use the adapter for Accelerate, and a program for "
    "Trainer or Lightning must keep the PYTHONPATH that it is given";

bool reports_job_failure(const ProcessState& p) {
  return p.ending() == Ending::failed || p.ending() == Ending::unavailable;
}

void track(std::optional<Instant>& since, bool holds, Instant now) {
  since = holds ? std::optional(since.value_or(now)) : std::nullopt;
}

bool has_lasted(std::optional<Instant> since, Duration time, Instant now) {
  return since && now - *since >= time;
}

bool ended_by_error(const ProcessState& p) { return p.is_fault() || p.ending() == Ending::failed; }

}  // namespace

bool JobPolicy::is_proven(const ProcessState& p) const {
  return p.report.advanced ||
         (p.precedes_job && (first_members_.empty() || first_members_.contains(p.instance)));
}

bool JobPolicy::is_member(const ProcessState& p) const {
  return membership_ ? membership_->has(NodeId{p.node}, p.instance) : is_proven(p);
}

bool JobPolicy::is_active(const ProcessState& p) const {
  return p.ending() == Ending::none && is_member(p);
}

void JobPolicy::on_signal(int signal, Instant now) {
  if (signal_ == 0 && (!ending_since_ || outlook() != Result::Outlook::none)) {
    faults_count_from_ = now;
    blame_.on_stop(now);
  }
  signal_ = signal;
  track(signalled_at_, true, now);
}

void JobPolicy::on_removed(uint32_t node) {
  nodes_[node].is_wanted = false;
  nodes_[node].ended_start.reset();
}

bool JobPolicy::awaits_restart(uint32_t node) const {
  return nodes_.contains(node) && nodes_.at(node).ended_start;
}

JobPolicy::Actions JobPolicy::update(std::span<const ProcessState> processes,
                                     const Membership& stored, Instant now) {
  membership_ = stored.participants() > 0 ? std::optional(stored) : std::nullopt;
  has_begun_ = has_begun_ || membership_;
  if (first_members_.empty()) {
    for (const Member& member : stored.members) first_members_.insert(member.instance);
  }
  for (const ProcessState& p : processes) observe(p, now);
  for (const ProcessState& p : processes) {
    if (!p.running) on_end(p, now);
  }
  if (!has_begun_ && signal_ == 0) fail_if_it_cannot_begin(processes, now);
  std::erase_if(unresolved_,
                [this](const ProcessState& p) { return !has_failed_ && !is_member(p); });

  Actions actions;
  const auto& suspect = blame_.suspect();
  const auto is_spared = [&](const ProcessState& p) {
    return is_active(p) && !suspect->nodes.contains(p.node);
  };
  if (suspect && suspect->is_confirmed() && success_ == Ending::none && signal_ == 0 &&
      (suspect->keeps_recurring() || std::ranges::none_of(processes, is_spared))) {
    actions.stop_job = !std::exchange(has_failed_, true);
    blame_.on_job_failed();
  }
  track(ending_since_, !can_go_on(processes, now), now);
  for (const ProcessState& p : processes) {
    if (p.running && should_kill(p, now)) actions.kill.push_back(p.node);
  }
  if (!is_ending()) restart_nodes(processes, now, actions);

  if (options_.nodes > 1 || options_.survives) warn_of_no_join(processes, now, actions);
  return actions;
}

void JobPolicy::warn_of_no_join(std::span<const ProcessState> processes, Instant now,
                                Actions& actions) {
  if (std::ranges::contains(processes, Ending::never_joined, &ProcessState::ending) &&
      !std::exchange(has_warned_of_separate_work_, true)) {
    actions.notices.push_back(
        fmt::format("warning: a node's command has not joined the job, so it has worked "
                    "separately; to train one model, {}",
                    kHowToJoin));
  } else if (has_lasted(nodes_[0].since.started, kJoinWarningTime, now) &&
             std::exchange(may_warn_of_no_join_, false)) {
    actions.notices.push_back(
        fmt::format("the program has not joined the job after {}; unless it is still loading, {}",
                    human_seconds(kJoinWarningTime.seconds()), kHowToJoin));
  }
}

void JobPolicy::observe(const ProcessState& p, Instant now) {
  Times& since = nodes_[p.node].since;
  if (p.report.advanced && !since.advanced && p.joins_later && !ending_since_) blame_.on_recovery();
  track(since.started, true, now);
  if (p.report.prepared && !since.prepared)
    longest_start_ = std::max(longest_start_.value_or(Duration{}), now - *since.started);
  track(since.prepared, p.report.prepared, now);
  track(since.admitted, since.admitted || p.report.advanced || (membership_ && is_member(p)), now);
  track(since.advanced, p.report.advanced, now);
  track(since.suspended, p.suspended, now);
  track(since.reported, p.report.outcome.has_value(), now);

  const Ending ending = p.ending();
  if (ending == Ending::finished || ending == Ending::failed_after_job) success_ = Ending::finished;
  if (ending == Ending::stopped && is_member(p)) success_ = Ending::stopped;
  has_begun_ = has_begun_ || p.report.advanced || success_ == Ending::finished;
  if (p.report.joined || !p.user_program) may_warn_of_no_join_ = false;
  if (p.got_signal && is_member(p) && !p.is_fault()) has_signalled_program_ = true;
}

void JobPolicy::on_end(const ProcessState& p, Instant now) {
  const Ending ending = p.ending();
  Node& node = nodes_[p.node];
  const Times since = std::exchange(node.since, {});
  node.longest_start = std::max(node.longest_start, since.prepared.value_or(now) - *since.started);
  if ((has_begun_ && is_proven(p)) || ending == Ending::finished ||
      !p.report.last_work.items.empty())
    blame_.on_end(p, is_proven(p), *since.started, since.reported.value_or(now));
  const bool has_awaited_code = p.report.awaits_code && has_begun_ && options_.survives;
  const bool has_failed = !p.is_graceful() || (!has_begun_ && options_.survives && !is_ending());
  if (node.is_wanted && (has_failed || p.becomes_standby())) node.ended_start = since.started;
  if (since.admitted || has_awaited_code) node.failed_starts = {};
  if (!has_failed || has_awaited_code) return;

  if (!since.admitted) {
    ++node.failed_starts.all;
    node.failed_starts.by_error += ended_by_error(p) || ending == Ending::never_joined;
  }
  if (ending == Ending::never_joined && !has_begun_) {
    never_joined_ += p.node < options_.nodes;
    if (!options_.survives) node.ended_start.reset();
    if (!longest_start_) return;  // the program may be one that no node joins
  }
  if (node.is_wanted || !p.is_excluded()) node.notice = p.end_message();  // else the roster says it
  node.last_end = p.end_message();
  if (!has_begun_) node.early_end = p;

  // A latecomer's report of the job's end may cross the order to kill it.
  const bool was_too_late = p.killed_by_supervisor && !is_member(p) && !is_proven(p);
  const bool is_fatal = (ending == Ending::failed_after_job && !was_too_late) ||
                        (!options_.survives && ending != Ending::dismissed) ||
                        (!has_begun_ && prevents_begin(p));
  has_failed_ = has_failed_ || is_fatal;
  if (is_fatal) blame_.on_job_failed();
  if (is_fatal || (has_begun_ && is_member(p))) add_unresolved(p, since.reported.value_or(now));
}

void JobPolicy::add_unresolved(const ProcessState& p, Instant ended) {
  std::erase_if(unresolved_, [&](const ProcessState& other) { return other.node == p.node; });
  unresolved_.push_back(p);
  nodes_[p.node].unresolved_at = ended;
}

// Whether the end of this process is the end of an attempt that has not begun.
bool JobPolicy::prevents_begin(const ProcessState& p) const {
  // It has waited for node 0 in vain, so the next attempt should begin on another machine.
  if (options_.needs_node_0 && p.ending() == Ending::unavailable &&
      !p.reported(ErrorCode::disk_full))
    return true;
  const Node& node = nodes_.at(p.node);
  const bool is_needed = options_.needs_node_0 && p.node == 0;
  const bool has_own_setup = p.user_program && !p.host.empty();
  if (!is_needed && (has_own_setup || p.node >= options_.nodes)) return false;
  // After join(), a crash may be an accident, as in the running job.
  const bool has_crashed_in_job = p.report.joined && p.signal != 0;
  const bool is_mistake = reports_job_failure(p) || (p.is_fault() && !has_crashed_in_job);
  return is_mistake || (is_needed && !node.is_wanted) || node.failed_starts.are_many();
}

void JobPolicy::fail_if_it_cannot_begin(std::span<const ProcessState> processes, Instant now) {
  const auto is_wanted = [](const auto& entry) { return entry.second.is_wanted; };
  const bool are_too_few = std::ranges::count_if(nodes_, is_wanted) < options_.min_nodes;
  if (!are_too_few && std::ranges::any_of(processes, [this](auto& p) { return is_active(p); }))
    return;
  for (auto& [number, node] : nodes_) {
    const auto end = std::exchange(node.early_end, std::nullopt);
    const bool is_missed = are_too_few && !node.is_wanted;
    if (!end || !(ended_by_error(*end) || node.failed_starts.are_many() || is_missed)) continue;
    has_failed_ = true;
    add_unresolved(*end, now);
  }
}

bool JobPolicy::can_go_on(std::span<const ProcessState> processes, Instant now) const {
  if (has_failed_ || success_ != Ending::none) return false;
  const auto was_only_lost = [](const auto& entry) {
    return entry.second.ended_start && entry.second.failed_starts.may_be_accidents();
  };
  // The processes of a program that never joins work separately, so each must get its turn.
  if (never_joined_ > 0 && !has_begun_ && signal_ == 0 &&
      std::ranges::any_of(nodes_, was_only_lost))
    return true;
  const auto ends_job = [this](const auto& p) {
    return reports_job_failure(p) && (has_begun_ ? is_member(p) : prevents_begin(p));
  };
  if (std::ranges::any_of(processes, ends_job) || std::ranges::any_of(unresolved_, ends_job))
    return false;
  // Suspended members cannot remove a failed one. If none has failed, the user has paused the job.
  return std::ranges::any_of(processes, [&](const ProcessState& p) {
    return is_active(p) && (unresolved_.empty() ||
                            !has_lasted(nodes_.at(p.node).since.suspended, options_.patience, now));
  });
}

// Whether a process outside the running job only keeps its node from being started again.
bool JobPolicy::lingers(const ProcessState& p, Instant now) const {
  const Node& node = nodes_.at(p.node);
  if (p.ending() == Ending::threw) return has_lasted(node.since.reported, kExitTime, now);
  // This grows with each process that exceeds it, so a program that only loads slowly gets through.
  const Duration longest = std::max(node.longest_start, longest_start_.value_or(Duration{}));
  return has_lasted(node.since.suspended, options_.hang_limit, now) ||
         (!p.report.prepared && !p.report.finishing &&
          has_lasted(node.since.started, options_.hang_limit + longest + longest, now));
}

bool JobPolicy::should_kill(const ProcessState& p, Instant now) const {
  if (kills_all_) return true;
  if (p.report.awaits_code) return is_ending() || !nodes_.at(p.node).is_wanted;
  const bool has_nothing_to_save = !has_begun_ && p.report.joined && !p.report.prepared;
  if (has_nothing_to_save && has_lasted(signalled_at_, kExitTime, now)) return true;
  // Its node may have reported the job's end, while its program hangs in a warm-up.
  const bool was_never_ready = has_begun_ && !p.report.prepared && !is_member(p) && !is_proven(p);
  if (was_never_ready && has_lasted(ending_since_, kExitTime, now)) return true;
  const Times& since = nodes_.at(p.node).since;
  const Duration patience = options_.patience + kGrace;
  if (p.user_program && p.is_graceful() && success_ != Ending::none && !has_failed_) {
    return has_lasted(since.suspended, patience, now);  // the rest of its program may take any time
  }
  if (!ending_since_) {
    if (!p.is_graceful() && has_lasted(since.reported, patience, now)) return true;
    if (has_begun_) return !is_member(p) && lingers(p, now);
    const bool is_suspended = (p.report.joined || !p.user_program) &&
                              has_lasted(since.suspended, kMaxSuspensionBeforeBegin, now);
    return options_.survives && (is_suspended || (longest_start_ && lingers(p, now)));
  }
  // The last membership may still list a node that has left.
  const bool has_left =
      success_ != Ending::none && membership_ && membership_->leaves(NodeId{p.node});
  const bool may_be_saving =
      p.report.finishing || (is_member(p) && !has_left && (has_begun_ || p.got_signal));
  if (may_be_saving && !has_lasted(since.suspended, kGrace, now))
    return has_lasted(ending_since_, patience, now);
  return (membership_ && !is_member(p) && !is_proven(p)) || has_lasted(ending_since_, kGrace, now);
}

void JobPolicy::restart_nodes(std::span<const ProcessState> processes, Instant now,
                              Actions& actions) {
  const bool works = std::ranges::any_of(processes, [this](const ProcessState& p) {
    return is_active(p) && (has_begun_ ? is_proven(p) : p.report.prepared);
  });
  for (auto& [number, node] : nodes_) {
    std::string notice = std::exchange(node.notice, {}), plan;
    if (node.ended_start) {
      const NextStart restart =
          decide_restart(node.failed_starts, now - *node.ended_start, has_begun_, works);
      plan = "; " + restart.text;
      if (restart.when == NextStart::When::now) {
        node.ended_start.reset();
        actions.start.push_back(number);
      } else if (restart.when == NextStart::When::never) {
        actions.set_aside[number] = node.last_end + plan;
        on_removed(number);
        continue;
      }
    }
    if (!notice.empty()) actions.notices.push_back(notice + plan);
  }
}

std::optional<Blame::Verdict> JobPolicy::verdict() const {
  if (kills_all_ && success_ == Ending::none) return std::nullopt;
  std::vector<ProcessState> ends = unresolved_;
  std::erase_if(ends, [this](const ProcessState& p) {
    if (p.is_fault() && nodes_.at(p.node).unresolved_at < faults_count_from_) return true;
    return success_ != Ending::none && p.ending() != Ending::failed_after_job &&
           !(p.ending() == Ending::failed && is_proven(p));
  });
  return blame_.verdict(std::move(ends), success_);
}

JobPolicy::Result::Outlook JobPolicy::outlook() const {
  using enum Result::Outlook;
  const auto any = [this](const auto& holds) { return std::ranges::any_of(unresolved_, holds); };
  if (signal_ != 0 || success_ != Ending::none) return none;
  const auto will_take_fewer = [](const auto& p) {
    return p.reported(ErrorCode::too_many_at_once);
  };
  if (options_.replaces_only_node && any(will_take_fewer)) return good;
  // A machine of a fleet may be to blame for a crash at the start, as for a later one.
  const auto has_crashed_there = [](const auto& p) {
    return p.is_fault() && p.signal != 0 && !p.host.empty();
  };
  if (!has_begun_ && options_.survives && any(has_crashed_there)) return good;
  if (!options_.survives || blame_.is_common_mistake() || (has_failed_ && has_begun_)) {
    // No second node can show whether a crash was the machine's fault.
    const bool may_be_accident = options_.nodes == 1 && has_begun_ && any([](const auto& p) {
                                   return !p.report.outcome && p.exit_code > 128;
                                 });
    if (!options_.replaces_only_node || !may_be_accident) return none;
    return options_.survives ? good : needs_checkpoint;
  }
  if (any([](const auto& p) { return p.reported(ErrorCode::state_lost); })) return good;
  if (has_failed_ || any([](const auto& p) { return p.ending() == Ending::failed; })) return none;
  // Only another attempt can tell a deadly work item from a coincidence.
  if (!any(reports_job_failure) || (blame_.suspect() && blame_.suspect()->ends > 1)) return good;
  // The supervisor may know of a checkpoint that the nodes could not see.
  const bool lacks_rows = any([](const auto& p) { return p.reported(ErrorCode::rows_lost); });
  return lacks_rows ? needs_checkpoint : none;
}

JobPolicy::Result JobPolicy::result() const {
  if (const auto failure = verdict()) {
    const bool was_cut_short =
        signal_ != 0 && success_ == Ending::finished && failure->exit_code == kRetryStatus;
    return {was_cut_short ? kStoppedEarlyStatus : failure->exit_code, failure->failures, outlook()};
  }
  if (success_ == Ending::stopped) return {kStoppedEarlyStatus};
  if (has_signalled_program_) return {128 + signal_};
  const bool none_joins = never_joined_ >= options_.nodes && !has_begun_ && !longest_start_;
  if (none_joins && success_ != Ending::finished && nodes_.size() > 1) {
    return {kFailedStatus,
            {{ErrorCode::invalid_input,
              "the command has run on each node separately, because it has not joined the job"}}};
  }
  if (success_ == Ending::finished || none_joins) return {kDoneStatus};
  if (kills_all_ || (signal_ != 0 && !has_begun_)) return {kStoppedEarlyStatus};
  const char* reason = signal_ != 0 ? "the job has stopped, but no node could save its progress"
                                    : "no node of the job is left";
  return {kRetryStatus, {{ErrorCode::unavailable, reason}}, outlook()};
}

}  // namespace hemiola
