#include "hemiola/core/node_core.h"

#include <gtest/gtest.h>

#include <functional>

#include "hemiola/core/kinds_for_test.h"

namespace hemiola {
namespace {

constexpr NodeId kSelf{1}, kOther{2};

class Scripted : public StateMachine {
 public:
  Scripted(std::string name, std::vector<std::string>& log) : name_(std::move(name)), log_(log) {}

  std::function<void(Event&, Outbox&)> script;

  void on(Event& event, Instant now, Outbox& out) override {
    static constexpr const char* kNames[] = {"message",    "timer",  "call",    "up",
                                             "lost",       "notice", "parted",  "stored",
                                             "store lost", "asked",  "prepared"};
    log_.push_back(name_ + " " + kNames[event.index()] + " at " + std::to_string(now.ns));
    if (script) script(event, out);
  }

 private:
  std::string name_;
  std::vector<std::string>& log_;
};

class NodeCoreTest : public testing::Test {
 protected:
  NodeCoreTest() {
    auto cluster = std::make_unique<Scripted>("cluster", log_);
    auto table = std::make_unique<Scripted>("table", log_);
    cluster_ = cluster.get();
    table_ = table.get();
    core_.add(StateMachineId::cluster, std::move(cluster));
    core_.add(StateMachineId::table, std::move(table));
  }

  void on(Event event) { core_.on(std::move(event), Instant{9}, out_); }

  void set_generation_and_keep_log(uint32_t generation) {
    cluster_->script = [=](Event& event, Outbox& out) {
      if (std::holds_alternative<TimerFired>(event))
        out.notify(MembershipChanged{{Generation{generation}, {}}});
    };
    on(TimerFired{StateMachineId::cluster, 0});
    cluster_->script = nullptr;
  }

  void set_generation(uint32_t generation) {
    set_generation_and_keep_log(generation);
    log_.clear();
    out_.clear();
  }

  std::vector<std::string> log_;
  Outbox out_;
  NodeCore core_{kSelf};
  Scripted* cluster_;
  Scripted* table_;
};

using Log = std::vector<std::string>;

Envelope envelope(Kind kind, uint32_t generation) {
  return {kOther, kSelf, Generation{generation}, kind, {}};
}

TEST_F(NodeCoreTest, A_message_goes_to_the_state_machine_of_its_kind) {
  on(MessageArrived{envelope(Kind::heartbeat, 0)});
  on(MessageArrived{envelope(kToyRequest, 0)});
  EXPECT_EQ(log_, (Log{"cluster message at 9", "table message at 9"}));
}

TEST_F(NodeCoreTest, A_timer_and_a_call_go_to_the_state_machine_that_they_name) {
  Call call(StateMachineId::table);
  on(TimerFired{StateMachineId::cluster, 1});
  on(CallPosted{&call});
  EXPECT_EQ(log_, (Log{"cluster timer at 9", "table call at 9"}));
}

TEST_F(NodeCoreTest, An_event_about_a_peer_goes_to_all_state_machines) {
  on(PeerLost{kOther, "reset"});
  EXPECT_EQ(log_, (Log{"cluster lost at 9", "table lost at 9"}));
}

TEST_F(NodeCoreTest, A_message_to_the_node_itself_is_delivered_within_the_same_event) {
  cluster_->script = [](Event& event, Outbox& out) {
    if (!std::holds_alternative<TimerFired>(event)) return;
    out.send(kOther, Kind::heartbeat, {});
    out.send(kSelf, kToyRequest, Bytes::copy_of("own"));
  };
  on(TimerFired{StateMachineId::cluster, 0});
  EXPECT_EQ(log_, (Log{"cluster timer at 9", "table message at 9"}));
  ASSERT_EQ(out_.sends.size(), 1u);
  EXPECT_EQ(out_.sends[0].to, kOther);
}

TEST_F(NodeCoreTest, A_notice_reaches_all_state_machines_and_stays_for_the_driver) {
  cluster_->script = [](Event& event, Outbox& out) {
    if (std::holds_alternative<TimerFired>(event)) out.notify(JobStarted{});
  };
  on(TimerFired{StateMachineId::cluster, 0});
  EXPECT_EQ(log_, (Log{"cluster timer at 9", "cluster notice at 9", "table notice at 9"}));
  EXPECT_EQ(out_.notices.size(), 1u);
}

TEST_F(NodeCoreTest, Messages_between_local_state_machines_are_delivered_until_none_are_left) {
  int rounds = 3;
  auto reply = [&](Event& event, Outbox& out) {
    if (std::holds_alternative<TimerFired>(event) || rounds-- > 0) {
      out.send(kSelf, rounds % 2 ? kToyRequest : Kind::heartbeat, {});
    }
  };
  cluster_->script = reply;
  table_->script = reply;
  on(TimerFired{StateMachineId::table, 0});
  EXPECT_EQ(log_.size(), 5u);
  EXPECT_TRUE(out_.sends.empty());
}

TEST_F(NodeCoreTest, Messages_of_other_generations_are_not_delivered_and_an_old_one_is_logged) {
  set_generation(4);
  on(MessageArrived{envelope(kToyRequest, 3)});
  on(MessageArrived{envelope(kToyRequest, 5)});
  EXPECT_TRUE(log_.empty());
  EXPECT_EQ(out_.lines.size(), 1u);
  on(MessageArrived{envelope(kToyRequest, 4)});
  EXPECT_EQ(log_, (Log{"table message at 9"}));
}

TEST_F(NodeCoreTest, A_message_of_a_future_generation_is_held_until_that_generation_begins) {
  set_generation(4);
  on(MessageArrived{envelope(kToyRequest, 5)});
  EXPECT_TRUE(log_.empty());
  set_generation_and_keep_log(5);
  EXPECT_EQ(log_.back(), "table message at 9");
}

TEST_F(NodeCoreTest, Shared_state_gets_no_events_while_workers_stop_and_is_then_replaced) {
  bool renewed = false;
  core_.on_renew([&](const Membership& membership) {
    renewed = true;
    EXPECT_EQ(membership.generation, Generation{5});
    auto next = std::make_unique<Scripted>("next table", log_);
    core_.replace(StateMachineId::table, std::move(next));
  });
  cluster_->script = [](Event& event, Outbox& out) {
    if (const auto* fired = std::get_if<TimerFired>(&event); fired && fired->tag == 1) {
      out.notify(StopWorkers{});
    } else if (fired) {
      out.notify(MembershipChanged{
          {Generation{5}, {{kOther, "", 1, WorkerId{0}}, {kSelf, "", 1, WorkerId{1}}}}});
    }
  };
  on(TimerFired{StateMachineId::cluster, 1});
  log_.clear();
  on(MessageArrived{envelope(kToyRequest, 0)});
  EXPECT_TRUE(log_.empty());
  on(TimerFired{StateMachineId::cluster, 2});
  EXPECT_TRUE(renewed);
  EXPECT_EQ(log_.back(), "next table notice at 9");
}

TEST_F(NodeCoreTest, Shared_state_gets_no_events_about_nodes_outside_the_membership) {
  cluster_->script = [](Event& event, Outbox& out) {
    if (std::holds_alternative<TimerFired>(event)) {
      out.notify(MembershipChanged{
          {Generation{5}, {{NodeId{0}, "", 1, WorkerId{0}}, {kSelf, "", 1, WorkerId{1}}}}});
    }
  };
  on(TimerFired{StateMachineId::cluster, 0});
  log_.clear();
  on(PeerUp{kOther, true});
  EXPECT_EQ(log_, (Log{"cluster up at 9"}));
}

TEST_F(NodeCoreTest, Shared_state_knows_nodes_by_their_rank) {
  cluster_->script = [](Event& event, Outbox& out) {
    if (std::holds_alternative<TimerFired>(event)) {
      out.notify(MembershipChanged{
          {Generation{5}, {{kOther, "", 1, WorkerId{0}}, {kSelf, "", 1, WorkerId{1}}}}});
    }
  };
  on(TimerFired{StateMachineId::cluster, 0});
  out_.clear();
  NodeId from{99}, to{99};
  table_->script = [&](Event& event, Outbox& out) {
    const auto* arrived = std::get_if<MessageArrived>(&event);
    if (!arrived || arrived->envelope.kind != kToyRequest) return;
    from = arrived->envelope.from;
    to = arrived->envelope.to;
    out.send(NodeId{0}, kToyAnswer, {});
    out.send(NodeId{1}, kToyAnswer, {});
  };
  on(MessageArrived{envelope(kToyRequest, 5)});
  EXPECT_EQ(from, NodeId{0});
  EXPECT_EQ(to, NodeId{1});
  ASSERT_EQ(out_.sends.size(), 1u);  // the second message went to this node itself
  EXPECT_EQ(out_.sends[0].to, kOther);
}

TEST_F(NodeCoreTest, Cluster_messages_are_delivered_whatever_their_generation) {
  set_generation(4);
  on(MessageArrived{envelope(Kind::join, 0)});
  EXPECT_EQ(log_, (Log{"cluster message at 9"}));
}

TEST_F(NodeCoreTest, A_new_membership_applies_to_messages_sent_in_the_same_event) {
  cluster_->script = [](Event& event, Outbox& out) {
    if (!std::holds_alternative<TimerFired>(event)) return;
    out.send(kSelf, kToyRequest, {});
    out.notify(MembershipChanged{{Generation{2}, {}}});
  };
  on(TimerFired{StateMachineId::cluster, 0});
  EXPECT_EQ(core_.generation(), Generation{2});
  EXPECT_EQ(log_.back(), "table message at 9");
}

TEST_F(NodeCoreTest, A_message_for_a_missing_state_machine_is_dropped_and_logged) {
  on(MessageArrived{envelope(static_cast<Kind>(0x0301), 0)});
  on(MessageArrived{envelope(static_cast<Kind>(0xff01), 0)});
  EXPECT_TRUE(log_.empty());
  EXPECT_EQ(out_.lines.size(), 2u);
}

TEST_F(NodeCoreTest, Adding_two_state_machines_with_the_same_id_aborts) {
  EXPECT_DEATH(core_.add(StateMachineId::table, std::make_unique<Scripted>("second", log_)),
               "broken invariant");
}

}  // namespace
}  // namespace hemiola
