#include "hemiola/record/message_tracer.h"

#include <algorithm>

namespace hemiola::record {
namespace {

// A busy machine delays timers by less than this.
constexpr Duration kShortestSuspension = milliseconds(60);
// The transit time of a smaller message says nothing about the bandwidth.
constexpr size_t kLargeMessageBytes = 1024;

uint32_t wrapped_microseconds(Instant time) { return static_cast<uint32_t>(time.ns / 1000); }

}  // namespace

void MessageTracer::Transfers::add(Instant sent, Instant arrived, size_t size) {
  busy = busy + std::max(arrived - std::max(sent, last_arrival), Duration{});
  last_arrival = arrived;
  bytes += size;
}

void MessageTracer::notice_suspension(Instant now) {
  if (!timer_due_) return;
  const Instant since = std::max(*timer_due_, last_event_ended_);
  if (now - since < kShortestSuspension) return;
  suspensions_.push_back({since, now});
  resumed_at_ = now;
}

void MessageTracer::before_event(const Event& event, Instant now) {
  notice_suspension(now);
  cause_.reset();
  if (const auto* posted = std::get_if<CallPosted>(&event)) {
    cause_ = Cause{self_, static_cast<uint16_t>(posted->call->worker.value), now};
    if (posted->call->target == StateMachineId::steps) steps_cause_ = cause_;
  } else if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now);
    if (machine_of(arrived->envelope.kind) == StateMachineId::steps) steps_cause_ = cause_;
  } else if (const auto* fired = std::get_if<TimerFired>(&event)) {
    if (fired->target == StateMachineId::steps) cause_ = steps_cause_;
  }
  if (cause_ && cause_->time < resumed_at_) cause_ = Cause{self_, Cause::kNone, resumed_at_};
}

void MessageTracer::on_message(const Envelope& message, Instant now) {
  IncomingLink& link = links_[message.from];
  const size_t size = kFrameHeaderBytes + message.body.size();
  if (!is_probe(message.kind)) {
    link.bytes += size;
    ++link.messages;
  }
  const MessageTrace& trace = message.trace;
  if (trace.sent_us == 0 || !clock_.is_set()) return;
  // This is negative if the error of the clocks exceeds the true time.
  const Duration transit =
      microseconds(static_cast<int32_t>(wrapped_microseconds(clock_.shared(now)) - trace.sent_us));
  const Instant sent{now.ns - std::max<int64_t>(transit.ns, 0)};
  if (trace.cause_node != Cause::kNone) {
    cause_ = Cause{NodeId{trace.cause_node}, trace.cause_worker,
                   Instant{sent.ns - microseconds(trace.cause_age_us).ns}};
  }
  link.shortest_transit = std::min(link.shortest_transit.value_or(now - sent), now - sent);
  if (size < kLargeMessageBytes) return;
  const Instant first_byte = std::max(resumed_at_, sent + *link.shortest_transit);
  link.transfers.add(first_byte, now, size);
}

void MessageTracer::after_event(std::span<Outbox::Send> sends, std::span<Call* const> completions) {
  last_event_ended_ = now_();
  for (Call* call : completions) call->cause = cause_;
  if (sends.empty()) return;
  MessageTrace trace;
  if (clock_.is_set()) {
    trace.sent_us = std::max(wrapped_microseconds(clock_.shared(last_event_ended_)), 1U);
  }
  if (cause_) {
    const int64_t age = (last_event_ended_ - cause_->time).ns / 1000;
    trace.cause_age_us = static_cast<uint32_t>(std::clamp<int64_t>(age, 0, UINT32_MAX));
    trace.cause_node = static_cast<uint16_t>(cause_->node.value);
    trace.cause_worker = cause_->worker;
  }
  for (Outbox::Send& send : sends) {
    send.trace = trace;
    if (is_probe(send.kind)) continue;
    sent_.bytes_sent += static_cast<double>(kFrameHeaderBytes + send.body.size());
    ++sent_.messages_sent;
  }
}

void MessageTracer::describe_links(ProcessRecord& process) const {
  for (const auto& [node, link] : links_) {
    Peer& peer = process.peers[node.value];
    peer.bytes_received = static_cast<double>(link.bytes);
    peer.messages_received = static_cast<double>(link.messages);
    peer.latency = link.shortest_transit.value_or(Duration{}).seconds();
    peer.transfer_seconds = link.transfers.busy.seconds();
    peer.transfer_bytes = static_cast<double>(link.transfers.bytes);
  }
}

}  // namespace hemiola::record
