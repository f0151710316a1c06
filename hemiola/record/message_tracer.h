// Observes a node's messages, to measure its links and find out for whom a blocked worker waited.
//
// The last message before a worker continues often comes from a node that only passes something on.
// So every message carries its Cause, the call that began the chain of events. Messages and
// completed calls inherit the cause of the event that produced them. If A waits at a barrier from
// time 0, B arrives at 5, and A is released at 6, then A has waited for B until 5 and communicated
// until 6. If the cause is A's own call, all of the time is communication.
//
// A process that was suspended has delayed every chain through it, so it names its own wake-up as
// the cause of the chains that began earlier.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/record/shared_clock.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola::record {

// Thread safety: belongs to the node's event loop.
class MessageTracer final : public EventObserver {
 public:
  // A time in which this node's process did not run.
  struct Suspension {
    Instant begin, end;
  };

  // `now` reads the node's own clock. `clock` must outlive this object.
  MessageTracer(NodeId self, const SharedClock& clock, std::function<Instant()> now)
      : self_(self), clock_(clock), now_(std::move(now)) {}

  void before_event(const Event& event, Instant now) override;
  void after_event(std::span<Outbox::Send> sends, std::span<Call* const> completions) override;

  // If the loop stays idle for 60 ms although this timer is due, the process counts as suspended.
  void expect_timer(Instant when) { timer_due_ = when; }

  ProcessUsage take_sent() { return std::exchange(sent_, {}); }
  std::vector<Suspension> take_suspensions() { return std::exchange(suspensions_, {}); }
  void describe_links(ProcessRecord& process) const;

 private:
  // Measures bandwidth from messages of at least 1 KiB. `busy` is the time in which any was being
  // received, assuming that its first byte arrives one latency after it was sent.
  struct Transfers {
    void add(Instant sent, Instant arrived, size_t size);

    Duration busy;
    Instant last_arrival;
    uint64_t bytes = 0;
  };
  struct IncomingLink {
    uint64_t bytes = 0, messages = 0;
    std::optional<Duration> shortest_transit;
    Transfers transfers;
  };

  void on_message(const Envelope& message, Instant now);
  void notice_suspension(Instant now);

  const NodeId self_;
  const SharedClock& clock_;
  const std::function<Instant()> now_;
  std::optional<Cause> cause_;  // of the event that is being handled
  // Of the last call or message of exact steps, whose timers continue what that has begun.
  std::optional<Cause> steps_cause_;
  std::optional<Instant> timer_due_;
  Instant last_event_ended_;
  Instant resumed_at_;  // the end of the last suspension
  std::vector<Suspension> suspensions_;
  ProcessUsage sent_;
  std::map<NodeId, IncomingLink> links_;
};

}  // namespace hemiola::record
