#include "hemiola/agent/agent_policy.h"

#include <algorithm>
#include <ranges>

#include "hemiola/agent/node_process.h"
#include "hemiola/cluster/options.h"

namespace hemiola::fleet {
namespace {

using Request = NodeProcess::Request;

// A process that is not in the job reads no requests, and has nothing to save.
Orders::Process ask_to_end(const ProcessState& p, Request request) {
  return {.instance = p.instance,
          .request = static_cast<char>(request),
          .kill = !p.report.joined || p.report.awaits_code};
}

}  // namespace

void AgentPolicy::on_attached(Duration patience) {
  is_attached_ = true;
  patience_ = patience;
}

void AgentPolicy::on_detached(Instant now) {
  is_attached_ = false;
  last_contact_ = now;
  orders_.reset();
}

// In a stop, the launcher waits for the files instead.
bool AgentPolicy::may_await_uploads() const {
  return abandoned_.empty() && (is_attached_ || !is_leaving_) &&
         std::ranges::none_of(obeyed_ | std::views::values, &Orders::Process::signal);
}

AgentPolicy::Actions AgentPolicy::update(const std::vector<ProcessState>& processes,
                                         bool keeps_checkpoint, Instant now) {
  Actions actions;
  const bool is_overdue = outage(now) > patience_;
  const bool begins_to_leave = is_leaving_ && !std::exchange(has_asked_to_leave_, true);
  for (const ProcessState& p : processes) {
    if (is_overdue && abandoned_.emplace(p.instance, now).second)
      actions.processes.push_back(ask_to_end(p, Request::launcher_lost));
    if (begins_to_leave) actions.processes.push_back(ask_to_end(p, Request::leave_now));
    // A short patience must not cut the saving short.
    const bool is_done =
        is_abandoned(p.instance) &&
        (!p.running || p.suspended || now - abandoned_.at(p.instance) > ClusterOptions().patience);
    if (is_done || is_refused_) forget(p.instance, actions);
  }
  if (orders_ && abandoned_.empty() && !is_refused_) obey(processes, now, actions);
  std::erase_if(actions.processes, [&](auto& p) { return !obeyed_.contains(p.instance); });

  const bool has_no_task = is_leaving_ || is_refused_ || (is_overdue && !keeps_dialling_);
  const bool awaits_upload = is_leaving_ && keeps_checkpoint && outage(now) < kLastUploadWait;
  if (!is_attached_ && has_no_task && !awaits_upload &&
      std::ranges::none_of(processes, &ProcessState::running))
    actions.exit_code = is_leaving_ ? kStoppedEarlyStatus : kRetryStatus;
  return actions;
}

void AgentPolicy::forget(uint64_t instance, Actions& actions) {
  if (obeyed_.erase(instance)) actions.forget.push_back(instance);
  abandoned_.erase(instance);
}

void AgentPolicy::obey(const std::vector<ProcessState>& processes, Instant now, Actions& actions) {
  const Membership& stored = orders_->membership;
  for (const ProcessState& p : processes) {
    if (std::ranges::contains(orders_->processes, p.instance, &Orders::Process::instance)) continue;
    const bool is_same_attempt = orders_->attempt == attempt_;
    // A successor's copy may be too old to have it, and the job then goes on without it.
    const bool is_unknown = is_same_attempt && has_new_launcher_;
    const bool was_removed = is_same_attempt && !stored.has(NodeId{p.node}, p.instance) &&
                             stored.generation >= generation_;
    if (was_removed || !p.running || !p.report.advanced || !obeyed_.contains(p.instance)) {
      forget(p.instance, actions);
    } else {
      abandoned_[p.instance] = now;
      actions.processes.push_back(
          ask_to_end(p, is_unknown ? Request::launcher_lost : Request::end_job));
    }
  }
  if (!abandoned_.empty()) return;
  has_new_launcher_ = false;
  attempt_ = orders_->attempt;
  generation_ = stored.generation;
  for (Orders::Process news : orders_->processes) {
    const bool is_known = obeyed_.contains(news.instance);
    if (!is_known && (news.startup.empty() || is_leaving_)) continue;
    const Orders::Process before = std::exchange(obeyed_[news.instance], news);
    if (is_known) news.startup.clear();
    if (news.request == before.request) news.request = 0;
    if (before.signal != 0) news.signal = 0;
    actions.processes.push_back(std::move(news));
  }
  actions.orders = std::exchange(orders_, std::nullopt);
}

}  // namespace hemiola::fleet
