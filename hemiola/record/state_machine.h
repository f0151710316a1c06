// Collects the records of all nodes, so that they survive the failure of any one node.
//
// Every node regularly sends its changes to the two *collectors*, the leader and its successor. A
// new or reconnected collector gets the whole record again, and what earlier collectors have
// collected. No message is acknowledged, so recording cannot hold up a job. Messages have whole
// values and not increments, so a repetition is harmless.
//
// The leader also serves the shared clock, and notes which nodes have failed, left and joined.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::record {

// Sends this node's record to the collectors now, without waiting for its delivery.
struct SendRecord : Call {
  SendRecord() : Call(StateMachineId::record) {}
};

// Negative controls. With `nothing_passed_on` a new collector gets nothing from earlier ones.
enum class RecordSabotage : uint8_t { none, single_collector, nothing_passed_on };

class RecordStateMachine final : public StateMachine {
 public:
  struct Options {
    NodeId self;
    // The initial time between transmissions. It grows to 1 s, and is multiplied by 1 + nodes / 16.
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

  void on_notice(const Notice& notice, Instant now, Outbox& out);
  void on_membership(const Membership& membership);
  void on_job_started(Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void tick(Instant now, Outbox& out);
  void send_records(Instant now, Outbox& out);
  void ask_for_time(Instant now, Outbox& out);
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
};

}  // namespace hemiola::record
