#include "hemiola/record/state_machine.h"

#include <algorithm>
#include <utility>

#include "hemiola/core/fields.h"
#include "hemiola/record/record_json.h"

namespace hemiola::record {
namespace {

// The longest time between two readings of the meters. A suspension of the process is noticed only
// from the first reading that it delays.
constexpr Duration kLongestTick = milliseconds(50);
constexpr Duration kLongestPeriod = seconds(1);
// In a large job the period grows, which limits the work of the collectors.
constexpr int64_t kNodesPerPeriod = 16;

struct TimeReply {
  Instant asked, leader_time;
  bool has_origin = false;
  Instant origin;
  auto fields() { return std::tie(asked, leader_time, has_origin, origin); }
};

bool has_process(const std::vector<Member>& members, const Member& process) {
  return std::ranges::any_of(members, [&](const Member& member) {
    return member.node == process.node && member.instance == process.instance;
  });
}

}  // namespace

void RecordStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now, out);
  } else if (std::holds_alternative<TimerFired>(event)) {
    tick(now, out);
  } else if (const auto* posted = std::get_if<CallPosted>(&event)) {
    send_records(now, out);
    out.complete(*posted->call);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    on_notice(*notice, now, out);
  } else if (const auto* up = std::get_if<PeerUp>(&event)) {
    for (Collector& collector : collectors_) {
      if (collector.node == up->peer) collector.has_record = collector.has_others = false;
    }
  }
}

void RecordStateMachine::on_notice(const Notice& notice, Instant now, Outbox& out) {
  if (std::holds_alternative<StopWorkers>(notice)) {
    paused_at_ = paused_at_.value_or(now);
  } else if (const auto* changed = std::get_if<MembershipChanged>(&notice)) {
    on_membership(changed->membership);
  } else if (std::holds_alternative<Connected>(notice)) {
    ask_for_time(now, out);  // the links are still idle, so the round trip is short
    if (started_at_) send_records(now, out);
  } else if (std::holds_alternative<JobStarted>(notice)) {
    on_job_started(now, out);
  }
}

void RecordStateMachine::on_membership(const Membership& membership) {
  membership_ = membership;
  for (const Member& member : membership.leaving) {
    if (!has_process(leaving_, member)) leaving_.push_back(member);
  }
  const size_t wanted = options_.sabotage == RecordSabotage::single_collector ? 1 : 2;
  const std::vector<Collector> before = std::exchange(collectors_, {});
  for (size_t rank = 0; rank < std::min(wanted, membership.nodes()); ++rank) {
    const Member& member = membership.members[rank];
    const auto known = std::ranges::find_if(before, [&](const Collector& collector) {
      return collector.node == member.node && collector.instance == member.instance;
    });
    collectors_.push_back(known != before.end() ? *known : Collector{member.node, member.instance});
    if (rank == 0 && (before.empty() || known != before.begin())) {
      recorder_.clock().follow_new_leader();
    }
  }
}

void RecordStateMachine::on_job_started(Instant now, Outbox& out) {
  recorder_.start(now);
  if (paused_at_) {
    // Workers may have waited for a silent or hung node long before it went.
    const Instant waiting_since = recorder_.take_start_of_pause(*paused_at_);
    const auto stays = [this](const Member& m) { return has_process(membership_.members, m); };
    if (!std::ranges::all_of(training_members_, stays)) paused_at_ = waiting_since;
  }
  if (leads()) {
    recorder_.choose_origin(now);
    recorder_.measure(now, false);
    note_changed_members(now);
  }
  ask_for_time(now, out);
  training_members_ = membership_.members;
  leaving_.clear();
  paused_at_.reset();
  if (started_at_) return;
  started_at_ = now;
  next_sending_ = now + period(now);
  tick(now, out);
}

void RecordStateMachine::note_changed_members(Instant now) {
  if (!paused_at_) return;
  const auto note = [&](Incident::Kind kind, const Member& member) {
    recorder_.add_incident({kind, std::max(recorder_.seconds_at(*paused_at_), 0.0),
                            member.node.value, (now - *paused_at_).seconds()});
  };
  for (const Member& member : training_members_) {
    if (has_process(membership_.members, member)) continue;
    note(has_process(leaving_, member) ? Incident::Kind::left : Incident::Kind::failed, member);
  }
  for (const Member& member : membership_.members) {
    if (!has_process(training_members_, member)) note(Incident::Kind::joined, member);
  }
}

// The period is an eighth of the time since the start, within limits, so that a node that fails
// early has still reported most of its work.
Duration RecordStateMachine::period(Instant now) const {
  const Duration usual =
      std::clamp(Duration{(now - *started_at_).ns / 8}, options_.shortest_period, kLongestPeriod);
  return Duration{usual.ns * (1 + static_cast<int64_t>(membership_.nodes()) / kNodesPerPeriod)};
}

void RecordStateMachine::tick(Instant now, Outbox& out) {
  if (now < next_sending_) {
    recorder_.measure(now, false);
  } else {
    next_sending_ = now + period(now);
    ask_for_time(now, out);
    send_records(now, out);
    if (leads() && options_.on_period) options_.on_period();
  }
  const Instant next = std::min(next_sending_, now + kLongestTick);
  out.wake_at(StateMachineId::record, next, 0);
  recorder_.tracer().expect_timer(next);
}

void RecordStateMachine::send_records(Instant now, Outbox& out) {
  recorder_.measure(now, true);
  bool wants_whole = false, wants_update = false;
  for (const Collector& collector : collectors_) {
    if (collector.node != options_.self) (collector.has_record ? wants_update : wants_whole) = true;
  }
  const NodeRecorder::Serialized serialized = recorder_.take_serialized(wants_whole, wants_update);
  if (serialized.whole.empty() && serialized.update.empty()) return;
  for (Collector& collector : collectors_) {
    if (collector.node == options_.self) continue;
    if (std::exchange(collector.has_record, true) && !serialized.update_is_whole) {
      out.send(collector.node, Kind::record_update, encode(serialized.update));
    } else {
      out.send(collector.node, Kind::process_record, encode(serialized.whole));
    }
    if (std::exchange(collector.has_others, true)) continue;
    if (options_.sabotage == RecordSabotage::nothing_passed_on) continue;
    for (const ProcessRecord& process : recorder_.other_processes()) {
      out.send(collector.node, Kind::process_record, encode(compact_text(to_json(process))));
    }
  }
}

void RecordStateMachine::ask_for_time(Instant now, Outbox& out) {
  if (collectors_.empty() || leads()) return;
  out.send(collectors_[0].node, Kind::time_request, encode(now));
}

// An invalid message is dropped, because a problem with the record must not make the job fail.
void RecordStateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (message.kind == Kind::time_request) {
    const auto asked = try_decode<Instant>(message.body);
    if (leads()) recorder_.clock().lead();
    if (!asked || !recorder_.clock().is_set()) return;
    const std::optional<Instant> origin = recorder_.origin();
    const TimeReply reply{*asked, recorder_.clock().shared(now), origin.has_value(),
                          origin.value_or(Instant{})};
    return out.send(message.from, Kind::time_reply, encode(reply));
  }
  if (message.kind == Kind::time_reply) {
    const auto reply = try_decode<TimeReply>(message.body);
    if (!reply || collectors_.empty() || message.from != collectors_[0].node) return;
    recorder_.clock().on_answer(reply->asked, reply->leader_time, now);
    if (reply->has_origin) recorder_.set_origin(reply->origin);
    return;
  }
  try {
    const std::string place = "a message";
    const std::string text = try_decode<std::string>(message.body).value_or("");
    ProcessRecord process = process_from_json(parse_json(text, place), place);
    if (message.kind == Kind::record_update) return recorder_.merge_update(std::move(process));
    recorder_.merge(std::move(process));
  } catch (const Error& error) {
    out.log(Level::debug, error.what());
  }
}

}  // namespace hemiola::record
