// Brings the records of all nodes together, so that they survive the failure of any one node. A
// *record* holds measurements of a training run over time, such as how workers spent their time and
// how many bytes were sent. The run's HTML report is made from the records.
//
// Every node keeps the record of its own process (node_recorder.h), and regularly sends what has
// changed to the *collectors*. These are the leader, which coordinates the job and writes all
// records to the file record.json, and the node that would become the leader if the leader failed.
// A node that becomes a collector, or whose connection to the sender was broken, gets the whole
// record again, and the previous collectors send it the records that they have collected. So what a
// failed node has already sent is lost only if both collectors fail before they are replaced, and
// even then the file has what the leader had written.
//
// No message is acknowledged and nobody waits for one, so recording cannot hold up a job. A message
// has the complete values of the time intervals that it covers, not increments, so a repetition is
// harmless.
//
// The leader also answers the requests by which the others synchronise their clocks
// (shared_clock.h), and notes which nodes have failed, left and joined.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::record {

// Asks the state machine to send this node's record to the collectors now. The caller does not wait
// for the delivery.
struct SendRecord : Call {
  SendRecord() : Call(StateMachineId::record) {}
};

// Deliberate defects, which tests switch on to prove that they can detect such defects. With
// `single_collector` only the leader collects. With `nothing_passed_on` a new collector does not
// get what the earlier ones have collected.
enum class RecordSabotage : uint8_t { none, single_collector, nothing_passed_on };

// Collects and sends the records on one node, as a handler of events such as messages and timers.
class RecordStateMachine final : public StateMachine {
 public:
  struct Options {
    NodeId self;
    // The *period* is the time between two transmissions of the record. This is its length at the
    // start of a run. It then grows to one second. Every period is multiplied by 1 + nodes / 16,
    // rounded down.
    Duration shortest_period = milliseconds(50);
    // Called on the leader after each period.
    std::function<void()> on_period = {};
    RecordSabotage sabotage = RecordSabotage::none;
  };

  // `recorder` must outlive this.
  RecordStateMachine(Options options, NodeRecorder& recorder)
      : options_(std::move(options)), recorder_(recorder) {}

  void on(Event& event, Instant now, Outbox& out) override;

 private:
  struct Collector {
    NodeId node;
    uint64_t instance = 0;    // changes when the node is restarted
    bool has_record = false;  // it was sent this node's whole record, so updates suffice
    bool has_others = false;  // it was sent the records that this node has collected
  };

  // A Notice is a message from another state machine of this node, and the Membership is the list
  // of the job's current nodes (members).
  void on_notice(const Notice& notice, Instant now, Outbox& out);
  void on_membership(const Membership& membership);
  void on_job_started(Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // Handles the timer: takes measurements, and sends the record if a period has ended.
  void tick(Instant now, Outbox& out);
  void send_records(Instant now, Outbox& out);
  // Asks the leader for its time, to synchronise this node's clock.
  void ask_for_time(Instant now, Outbox& out);
  // Returns the earliest of the times that last_heard_ has for the members that have failed.
  // Returns paused_at_ if no member has failed.
  Instant earliest_failure_time() const;
  // Adds to the record which nodes have failed, left and joined since paused_at_.
  void note_changed_members(Instant now);
  Duration period(Instant now) const;
  bool leads() const { return !collectors_.empty() && collectors_[0].node == options_.self; }

  const Options options_;
  NodeRecorder& recorder_;
  Membership membership_;
  std::vector<Collector> collectors_;  // the leader first
  std::optional<Instant> started_at_;
  Instant next_sending_;

  // About the change of the membership that is under way.
  std::vector<Member> training_members_;  // the members when training last started or resumed
  std::vector<Member> leaving_;           // those that have asked to leave since then
  // When the workers were stopped for the change.
  std::optional<Instant> paused_at_;
  // For each node, when its last message to this state machine arrived before the workers were
  // stopped.
  std::map<NodeId, Instant> last_heard_;
};

}  // namespace hemiola::record
