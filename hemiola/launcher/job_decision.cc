// Whether a job waits, begins again or ends.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cmath>

#include "hemiola/control/user_command.h"
#include "hemiola/launcher/job.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::fleet {
namespace {

using What = Job::Decision::What;
using Outlook = JobPolicy::Result::Outlook;

Job::Decision exit_with(JobPolicy::Result result, std::vector<std::string> reasons = {}) {
  return {.what = What::exit,
          .reasons = std::move(reasons),
          .exit_code = result.exit_code,
          .failures = std::move(result.failures)};
}

JobPolicy::Result unavailable(std::string reason) {
  return {kRetryStatus, {{ErrorCode::unavailable, std::move(reason)}}, Outlook::good};
}

bool has_succeeded(const JobPolicy::Result& result) {
  return result.exit_code == kDoneStatus || result.exit_code == kStoppedEarlyStatus;
}

bool has_failure(const JobPolicy::Result& result, ErrorCode code) {
  return std::ranges::contains(result.failures, code, &RunFailed::code);
}

}  // namespace

Job::Decision Job::decide() const {
  if (roster_.has_failed_to_stop())
    return exit_with(
        unavailable("the job cannot be saved without the machines that do not answer"));
  if (!attempt_ && !has_signal_) return before_attempt();
  if (!attempt_) {
    // The upload may be the only checkpoint, unless nodes still run and will write another.
    const bool waits = roster_.hears_upload() && !roster_.can_take_over() && !has_second_signal_;
    return waits ? Decision{} : exit_with({kStoppedEarlyStatus});
  }
  const bool is_over = attempt_->has_ended() && (has_second_signal_ || !roster_.is_collecting());
  if (is_over) return after_attempt();
  return has_signal_ ? Decision{} : about_unheard_work().value_or(Decision{});
}

std::optional<Job::Decision> Job::about_unheard_work() const {
  const auto [machines, last_heard, silence] = roster_.unheard_work();
  if (machines.empty()) return std::nullopt;
  const ClusterOptions& cluster = config_.cluster;
  const Duration away = now_ - last_heard;
  Duration work = cluster.patience;
  if (works_since_) work = std::min(work, last_heard - *works_since_);
  if (const auto age = inputs_.age_of_checkpoint()) work = std::min(work, seconds(*age) - away);
  // If all of a scheduler's tasks or all hosts are here, no other can return.
  const bool can_return = is_open_to_machines() ||
                          roster_.machines() < (options_.task ? tasks() : options_.hosts.size());
  const bool could_begin = roster_.slots() >= needed_nodes();
  const Duration limit = std::max(cluster.silence_limit, !can_return   ? Duration{}
                                                         : could_begin ? work
                                                                       : cluster.patience);
  std::vector<std::string> names;
  for (const MachineId machine : machines) names.push_back(roster_.label_of(machine));
  if (silence >= cluster.silence_limit && away >= limit) {
    return Decision{What::give_up_work,
                    {fmt::format("giving up {}: no answer for {}", fmt::join(names, ", "),
                                 human_seconds(std::round(away.seconds())))},
                    {},
                    machines};
  }
  if (!could_begin || silence < Roster::kRecovery) return Decision{};
  return Decision{
      What::wait_for_work,
      {fmt::format(
          "{} may still be training, so the job waits up to {} for an answer before it "
          "goes back to what it has saved; to go on at once, run\n  hemiola leave --out {} {}",
          fmt::join(names, ", "), human_seconds(std::round(limit.seconds())),
          shell_words({flags_.run_folder}), fmt::join(names, " "))}};
}

// The processes have succeeded only if their results are here.
JobPolicy::Result Job::result_of_attempt() const {
  const JobPolicy::Result result = attempt_->policy.result();
  if (!has_succeeded(result)) return result;
  if (const std::string problem = inputs_.misplaced_result(); !problem.empty())
    return {kFailedStatus, {{ErrorCode::invalid_input, problem}}};
  if (result.exit_code == kStoppedEarlyStatus && !has_signal_ && roster_.has_unseen_end())
    return unavailable("the nodes have stopped, because they had lost the launcher");
  // A node that becomes the leader after the results were written does not write them again.
  const bool may_be_lost = result.exit_code == kDoneStatus && roster_.has_replaced_remote_leader();
  if (!roster_.has_results() || (may_be_lost && inputs_.lacks_summary()))
    return unavailable("the last results of the leader's machine have not arrived");
  return inputs_.lacks_checkpoint() ? unavailable("the last checkpoint has not arrived") : result;
}

Job::Decision Job::after_attempt() const {
  JobPolicy::Result result = result_of_attempt();
  if (has_signal_) return exit_with(result, {"interrupted; all nodes have ended"});

  Decision again{.what = What::try_again,
                 .was_false_start = config_.survives() && roster_.has_lost_founder()};
  if (config_.survives() && !has_succeeded(result) && !again.was_false_start &&
      roster_.slots() >= config_.cluster.min_nodes)
    again.machines = roster_.unready_machines();
  const Flags& flags = roster_.common_startup().flags;
  const bool differs = flags.resumes_own_checkpoint && has_failure(result, ErrorCode::differs);
  const bool has_lost_machines =
      result.exit_code == kRetryStatus
          ? !has_failure(result, ErrorCode::disk_full)
          : result.exit_code == kStoppedEarlyStatus &&
                (roster_.has_lost_member() || roster_.has_lost_founder());
  const bool new_machines_would_help =
      is_open_to_machines() && (has_lost_machines || differs || roster_.has_broken_machines());
  if (new_machines_would_help || !again.machines.empty()) result.outlook = Outlook::good;
  const bool relies_on_others = is_open_to_machines() && options_.own_nodes == 0u;
  const bool has_other_machine = config_.survives() && (roster_.slots() > 0 || relies_on_others);
  if (differs && (!has_other_machine || result.outlook == Outlook::none)) {
    result.failures.back().text += fmt::format(
        "\n  the job stops at its checkpoint {}; pass --resume to continue from there, either as "
        "before or with the change",
        flags.resume.path);
    return exit_with(result);
  }
  if (result.outlook == Outlook::none) return exit_with(result);
  again.newer_checkpoint = inputs_.checkpoint_since(unseen_checkpoints_);
  const bool has_checkpoint = again.newer_checkpoint || flags_.resume.number > 0;
  if (result.outlook == Outlook::needs_checkpoint && !has_checkpoint) return exit_with(result);

  for (const RunFailed& failure : result.failures) again.reasons.push_back(failure.text);
  if ((again.was_false_start |= !again.machines.empty())) {
    again.reasons.emplace_back(
        "the job had not begun, and starts again with the machines that are ready");
    return again;
  }
  const bool has_trained = attempt_->policy.has_begun();
  if (has_trained && result.exit_code != kStoppedEarlyStatus)
    again.reasons.emplace_back("the running nodes no longer have the whole model");
  if (again.newer_checkpoint || attempts_without_checkpoint_ + 1 < kMaxAttemptsWithoutCheckpoint)
    return again;
  result.failures = {
      {result.exit_code == kRetryStatus ? ErrorCode::state_lost : ErrorCode::job_failed,
       fmt::format("the job ends: it has {} {} times without a new checkpoint",
                   has_trained ? "lost its model" : "failed", kMaxAttemptsWithoutCheckpoint)}};
  return exit_with(result, again.reasons);
}

// In a local job no machine can come, so the nodes report it if they are too few.
uint32_t Job::needed_nodes() const {
  if (options_.is_local()) return 1;
  return config_.survives() ? config_.cluster.min_nodes : config_.cluster.nodes;
}

Job::Decision Job::before_attempt() const {
  // In a new run, an unreachable host is likely a mistake. A built-in model chooses its scheme for
  // the first nodes, whereas a script that continues a run loses little if a host joins later.
  const bool is_new_run = !has_had_attempt_ && !flags_.resume && !has_predecessor_;
  const auto hosts = inputs_.hosts(is_new_run || options_.command.empty());
  if (hosts.are_connecting) return {};
  Decision begin{What::begin};
  if (!has_had_attempt_ && !hosts.unreachable.empty()) {
    begin.reasons.push_back(
        fmt::format("cannot start the nodes on {}: no answer in time, or see the messages above",
                    fmt::join(hosts.unreachable, ", ")));
    if (is_new_run) return exit_with(unavailable(begin.reasons[0]));
  }
  if (roster_.can_take_over()) {
    begin.reasons.emplace_back(
        "taking over the nodes of the previous launcher, so they lose no work");
    return roster_.is_settled() ? begin : Decision{};
  }
  // Built-in models and tables start better with all nodes, and the tasks come within moments.
  if (options_.task && !has_had_attempt_ && roster_.machines() < tasks()) {
    if (now_ - started_at_ < config_.cluster.join_timeout) return {};
    begin.reasons.push_back(
        fmt::format("only {} of {}'s {} tasks have connected; the job begins without the others",
                    roster_.machines(), options_.task->scheduler, tasks()));
  }
  if (roster_.slots() < needed_nodes()) {
    const bool has_fixed_tasks = options_.task && !is_open_to_machines();
    const Duration limit =
        config_.cluster.join_timeout + (has_fixed_tasks ? Duration{} : config_.cluster.patience);
    const bool is_limited = options_.task || options_.listen.empty();
    if (is_limited && now_ - lacks_machines_since_.value_or(now_) > limit) {
      return exit_with(unavailable(
          "too few machines can be reached; continue with --resume when they are back"));
    }
    if (!roster_.is_settled() || options_.is_local()) return {What::wait_for_machines};
    return {What::wait_for_machines,
            {fmt::format("waiting for machines: {} of {} nodes", roster_.slots(), needed_nodes())}};
  }
  if (auto decision = about_unheard_work()) return *decision;
  if (!roster_.is_settled()) return {};
  begin.newer_checkpoint = inputs_.checkpoint_since(unseen_checkpoints_);  // a machine's, perhaps
  const ResumeFlags& resume = begin.newer_checkpoint ? begin.newer_checkpoint : flags_.resume;
  if (begin.newer_checkpoint || has_had_attempt_ || (!resume && has_predecessor_)) {
    begin.reasons.push_back(resume
                                ? "the job resumes from " + resume.path
                                : "the job starts from the beginning: there is no checkpoint yet");
  }
  return begin;
}

}  // namespace hemiola::fleet
