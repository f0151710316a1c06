#include "hemiola/average/groups/groups.h"

#include <fmt/format.h>

namespace hemiola {

GroupRounds::GroupRounds(ReplicaGroup& replica_group)
    : Strategy(replica_group),
      context_(make_link_codec_context(replica_group)),
      sender_(replica_group.place()) {
  const AverageOptions& options = replica_group.options();
  const Place& place = replica_group.place();
  const Pools pools = pools_of(place, MachineMap(place.nodes, replica_group.machine_ids()));
  const auto plan = std::make_shared<const GroupPlan>(first_plan(pools, options.rule.members));
  workers_.reserve(replica_group.local().size());
  for (const WorkerId w : replica_group.local()) {
    workers_.push_back(
        {GroupMember(replica_group_, sender_, w, plan, context_.get()), {}, {}, 0, {}});
    reset_controller(workers_.back());
  }
  if (replica_group.here(WorkerId{0}))
    speeds_.emplace(*plan, pools, options.rule.quorum, options.seed);
}

GroupSettings GroupRounds::settings() const {
  const AverageOptions& options = replica_group_.options();
  return {.quorum = options.rule.quorum,
          .trade_every = options.group_trade_every,
          .patience = seconds(options.group_patience_seconds),
          .seed = options.seed,
          .overwrites_late_members = options.sabotage == AverageSabotage::overwrites_late_members};
}

void GroupRounds::reset_controller(LocalWorker& s) {
  s.controller.reset();
  s.reported = 0;
  if (s.member.controller() != s.member.self()) return;
  s.controller.emplace(sender_, s.member.self(), settings(), s.member.plan(), s.member.group());
}

void GroupRounds::stepped(WorkerId worker, Instant, Outbox& out) {
  sender_.open(out);
  local_worker(worker).member.report_ready(false, pass_);
}

void GroupRounds::became_idle(WorkerId worker, Instant, Outbox& out) {
  sender_.open(out);
  local_worker(worker).member.report_ready(true, pass_);
}

// A trade of an older mean would move the groups apart again.
void GroupRounds::continue_from_mean() {
  for (LocalWorker& s : workers_) {
    if (s.controller) s.controller->forget_mean();
  }
}

void GroupRounds::on_message(const Envelope& message, Instant now, Outbox& out) {
  sender_.open(out);
  const auto parsed = sender_.parse(message);
  handle(local_worker(parsed.head.to), parsed, now, out);
}

void GroupRounds::on_timer(uint64_t tag, Instant now, Outbox& out) {
  sender_.open(out);
  LocalWorker& s = local_worker(WorkerId{static_cast<uint32_t>(tag - 1)});
  if (!s.controller) return;
  s.controller->on_timer(now);
  after_controller_event(s, now, out);
}

void GroupRounds::handle(LocalWorker& s, const GroupMessage& message, Instant now, Outbox& out) {
  const uint32_t plan = s.member.plan().number;
  if (message.kind == Kind::speeds) {
    on_speeds(message);
  } else if (message.head.plan == plan) {
    handle_in_plan(s, message, now, out);
  } else if (message.head.plan > plan) {
    s.deferred_messages.push_back(message);
  } else {
    ++stale_;
    if (message.kind == Kind::propose) GroupController::decline(sender_, message.head);
  }
}

void GroupRounds::handle_in_plan(LocalWorker& s, const GroupMessage& message, Instant now,
                                 Outbox& out) {
  const bool is_from_controller = message.head.from == s.member.controller();
  switch (message.kind) {
    case Kind::close:
      if (!is_from_controller) break;
      [[fallthrough]];
    case Kind::begin_round:
    case Kind::trade:
    case Kind::drained:
    case Kind::block:
    case Kind::block_delta:
    case Kind::block_mean:
    case Kind::chunk_taken:
      s.member.on_message(message, out);
      return;
    case Kind::regrouped:
      if (!is_from_controller) refuse("a group plan from a worker that may not send one");
      adopt_plan(s, read_plan(message), now, out);
      return;
    default:
      break;
  }
  if (!s.controller) refuse("a controller message for a worker that is not a controller");
  if (message.kind == Kind::regroup) {
    if (message.head.from.value != 0) refuse("a group plan from a worker that may not send one");
    s.next = read_plan(message);
    s.controller->freeze();
  } else {
    s.controller->on_message(message, now);
  }
  after_controller_event(s, now, out);
}

void GroupRounds::after_controller_event(LocalWorker& s, Instant now, Outbox& out) {
  GroupController& c = *s.controller;
  for (const std::string& reason : c.take_reasons()) count_reason(reason);
  if (const auto when = c.take_next_timer()) {
    out.wake_at(StateMachineId::average, *when, s.member.self().value + 1);
  }
  const uint32_t every = replica_group_.options().group_regroup_every;
  if (every > 0 && c.round() >= s.reported + every && s.member.plan().groups.size() > 1) {
    report(s, now);
  }
  if (!s.next || !c.is_drained()) return;
  const GroupPlan next = *std::exchange(s.next, std::nullopt);
  for (const auto& p : c.members()) {
    send_plan(Kind::regrouped, s.member.self(), p.worker, s.member.plan().number, next);
  }
}

// Reports the members' mean step times. If a member's current step has already taken longer than
// its mean, that duration is reported instead.
void GroupRounds::report(LocalWorker& s, Instant now) {
  s.reported = s.controller->round();
  std::vector<StepTime> times;
  for (const auto& p : s.controller->members()) {
    double step = p.steps > 0 ? p.computed.seconds() / p.steps : 0;
    if (p.released) step = std::max(step, (now - *p.released).seconds());
    times.push_back({p.worker, static_cast<float>(step)});
  }
  const GroupHead head{.from = s.member.self(), .to = WorkerId{0}, .plan = s.member.plan().number};
  sender_.send(Kind::speeds, head, std::as_bytes(std::span<const StepTime>(times)));
}

void GroupRounds::on_speeds(const GroupMessage& message) {
  std::vector<StepTime> times(message.tail.size() / sizeof(StepTime));
  const bool is_valid = speeds_ && message.head.to.value == 0 && !times.empty() &&
                        message.tail.size() == times.size() * sizeof(StepTime);
  if (!is_valid) refuse("invalid speeds");
  std::memcpy(times.data(), message.tail.data(), message.tail.size());
  const GroupPlan before = speeds_->plan();
  if (!speeds_->report(message.head.plan, times)) return;
  count_reason(speeds_->reason());
  for (uint32_t g = 0; g < before.groups.size(); ++g) {
    send_plan(Kind::regroup, WorkerId{0}, before.controller(g), before.number, speeds_->plan());
  }
}

void GroupRounds::send_plan(Kind kind, WorkerId from, WorkerId to, uint32_t plan,
                            const GroupPlan& next) {
  sender_.send(kind, {.from = from, .to = to, .plan = plan}, encode(next).span());
}

GroupPlan GroupRounds::read_plan(const GroupMessage& message) const {
  GroupPlan plan = decode_or_refuse<GroupPlan>(message.tail);
  if (plan.number != message.head.plan + 1 || !valid_plan(plan, replica_group_.size()))
    refuse("an invalid plan");
  return plan;
}

void GroupRounds::adopt_plan(LocalWorker& s, GroupPlan plan, Instant now, Outbox& out) {
  s.member.adopt_plan(std::make_shared<const GroupPlan>(std::move(plan)));
  reset_controller(s);
  for (const GroupMessage& m : std::exchange(s.deferred_messages, {})) handle(s, m, now, out);
}

std::string GroupRounds::waits_for(WorkerId worker) const {
  const WorkerId controller = local_worker(worker).member.controller();
  if (replica_group_.here(controller) && local_worker(controller).controller) {
    return local_worker(controller).controller->waits_for();
  }
  return fmt::format("the group of worker {}", controller.value);
}

}  // namespace hemiola
