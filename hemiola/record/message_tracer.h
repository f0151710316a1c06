// Finds out for whom a blocked worker has waited, and how fast the network links are, by observing
// all messages of a node, whatever their protocol. The results go into the run's *record*, the
// measurements from which its performance report is made.
//
// The last message before a worker may continue says little about the reason for its wait, because
// that message often comes from a node that only passes something on. So every message carries its
// Cause: the worker's request to its node's event loop (its *call*, such as a barrier or a fetch of
// rows) that began the chain of events. A message that is sent while a call is handled has that
// call as its cause, and one that is sent while another message is handled inherits the cause of
// that message. A call that completes inherits the cause of the event that has completed it.
//
// For example, worker A waits at a barrier from time 0. Worker B arrives at time 5 and tells the
// node that coordinates the barrier, whose answer reaches A at time 6. The cause is B's call, so A
// has waited for B from 0 to 5, and has communicated from 5 to 6. If A fetches a row of parameters
// that the node which stores it can send at once, the cause is A's own call, and all of the time is
// communication.
//
// If the process of a node was *suspended* (did not run for a while, for example after SIGSTOP), it
// has delayed every chain of events that passes through it. For chains that began before it woke
// up, the node therefore names itself as the cause, with the time at which it woke up.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/record/record.h"
#include "hemiola/record/shared_clock.h"

namespace hemiola::record {

// Thread safety: belongs to the node's event loop.
class MessageTracer final : public EventObserver {
 public:
  // A time in which this node's process did not run.
  struct Suspension {
    Instant begin, end;
  };

  // `now` reads the node's own clock. `clock` converts that time into one that all nodes share, and
  // must outlive this object.
  MessageTracer(NodeId self, const SharedClock& clock, std::function<Instant()> now)
      : self_(self), clock_(clock), now_(std::move(now)) {}

  // The event loop calls these around each event, such as a call, an arriving message or a timer.
  // `sends` has the messages that the event has caused, and `completions` the calls that it has
  // completed.
  void before_event(const Event& event, Instant now) override;
  void after_event(std::span<Outbox::Send> sends, std::span<Call* const> completions) override;

  // A timer will fire at this time. If the event loop then stays idle for 60 ms or more although
  // the timer is due, the process counts as suspended.
  void expect_timer(Instant when) { timer_due_ = when; }

  // These two return what is new since they were last called: the counts of bytes and messages that
  // this node has sent, and its suspensions.
  ProcessUsage take_sent() { return std::exchange(sent_, {}); }
  std::vector<Suspension> take_suspensions() { return std::exchange(suspensions_, {}); }
  // Writes the bytes, messages, latency and transfer time (Transfers::busy) of each incoming link
  // into `process`, this process's part of the record.
  void describe_links(ProcessRecord& process) const;

 private:
  // Measures bandwidth from messages of at least 1 KiB: adds up their bytes, and the time in which
  // at least one of them was being received (`busy`). The first byte of a message is taken to
  // arrive one latency of the link after it was sent.
  struct Transfers {
    void add(Instant sent, Instant arrived, size_t size);

    Duration busy;
    Instant last_arrival;
    uint64_t bytes = 0;
  };
  struct IncomingLink {
    uint64_t bytes = 0, messages = 0;
    std::optional<Duration> shortest_transit;  // the shortest time from sending to arrival
    Transfers transfers;
  };

  void on_message(const Envelope& message, Instant now);
  void notice_suspension(Instant now);

  const NodeId self_;
  const SharedClock& clock_;
  const std::function<Instant()> now_;
  std::optional<Cause> cause_;  // of the event that is being handled
  std::optional<Instant> timer_due_;
  Instant last_event_ended_;
  Instant resumed_at_;  // the end of the last suspension
  std::vector<Suspension> suspensions_;
  ProcessUsage sent_;
  std::map<NodeId, IncomingLink> links_;
  Transfers all_transfers_;  // over all incoming links together
};

}  // namespace hemiola::record
