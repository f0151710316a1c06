#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/sim/toy_for_test.h"
#include "hemiola/sim/world.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {
namespace {

using Texts = std::vector<std::string>;

struct ToyCall : Call {
  ToyCall() : Call(StateMachineId::cluster) {}
  bool over = false;  // if set, the call ends the job on all nodes
  bool echo = false;  // if set, it is only answered
};

// Dials all nodes with lower ids, and starts the job once it is connected to all nodes. When a
// worker asks for it, the job ends on one node after another, at intervals of `spread`.
class ToyCluster : public StateMachine {
 public:
  ToyCluster(NodeId self, uint32_t nodes, Duration spread)
      : self_(self), nodes_(nodes), spread_(spread) {}

  void on(Event& event, Instant now, Outbox& out) override {
    if (auto* fired = std::get_if<TimerFired>(&event)) {
      if (fired->tag == 1) return out.notify(JobOver{true, "as planned"});
      for (NodeId peer{0}; peer < self_; ++peer.value) {
        if (fired->tag == 0) out.dial(peer, "");
        if (fired->tag == 2) out.send(peer, Kind::join, Bytes::copy_of("early"));
      }
      if (fired->tag == 2) return;
      out.wake_at(StateMachineId::cluster, now, 2);
      if (nodes_ == 1) start(out);
    } else if (auto* up = std::get_if<PeerUp>(&event)) {
      history.push_back("up " + std::to_string(up->peer.value));
      if (++up_ == nodes_ - 1) start(out);
    } else if (auto* lost = std::get_if<PeerLost>(&event)) {
      history.push_back("lost " + std::to_string(lost->peer.value) + ": " + lost->why);
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      const Envelope& envelope = arrived->envelope;
      if (envelope.kind == Kind::end) return end(now, out);
      history.push_back("join " + std::to_string(envelope.from.value));
    } else if (auto* posted = std::get_if<CallPosted>(&event)) {
      if (static_cast<ToyCall*>(posted->call)->echo) return out.complete(*posted->call);
      if (!static_cast<ToyCall*>(posted->call)->over) return;  // never answered
      for (NodeId peer{0}; peer.value < nodes_; ++peer.value) {
        if (peer != self_) out.send(peer, Kind::end, {});
      }
      out.complete(*posted->call);
      end(now, out);
    }
  }

  Texts history;

 private:
  void start(Outbox& out) {
    out.notify(MembershipChanged{membership_of(nodes_, 2)});
    out.notices.emplace_back(JobStarted{});
  }
  void end(Instant now, Outbox& out) {
    out.wake_at(StateMachineId::cluster, now + Duration{spread_.ns * self_.value}, 1);
  }

  NodeId self_;
  uint32_t nodes_;
  Duration spread_;
  uint32_t up_ = 0;
};

struct Job {
  Job(WorldOptions options, uint32_t nodes, std::function<void(WorkerPort&)> main,
      Duration spread = {})
      : world(std::move(options)) {
    for (uint32_t n = 0; n < nodes; ++n) {
      auto core = std::make_unique<NodeCore>(NodeId{n});
      auto cluster = std::make_unique<ToyCluster>(NodeId{n}, nodes, spread);
      clusters.push_back(cluster.get());
      core->add(StateMachineId::cluster, std::move(cluster));
      world.add_node(std::move(core), main);
    }
  }

  World world;
  std::vector<ToyCluster*> clusters;
};

void end_job(WorkerPort& port) {
  ToyCall call;
  call.over = true;
  port.call(call);
}

TEST(WorldNodes, Nodes_that_dial_each_other_connect_and_run_the_job) {
  std::vector<WorkerId> ran;
  Job job({}, 3, [&](WorkerPort& port) {
    ran.push_back(port.worker());
    port.sleep(milliseconds(5));
    if (port.worker() == WorkerId{3}) end_job(port);
  });
  const Outcome outcome = job.world.run();
  EXPECT_TRUE(outcome.finished) << outcome.stuck_reason;
  EXPECT_EQ(outcome.over.reason, "as planned");
  EXPECT_EQ(ran.size(), 6u);
  for (const ToyCluster* cluster : job.clusters) {
    EXPECT_EQ(std::count_if(cluster->history.begin(), cluster->history.end(),
                            [](auto& line) { return line.starts_with("up"); }),
              2);
  }
}

TEST(WorldNodes, A_message_sent_while_dialling_waits_for_the_connection) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    WorldOptions options;
    options.seed = seed;
    Job job(options, 2, [&](WorkerPort& port) {
      port.sleep(milliseconds(5));
      end_job(port);
    });
    EXPECT_TRUE(job.world.run().finished);
    EXPECT_EQ(job.clusters[0]->history, (Texts{"up 1", "join 1"}));
  }
}

TEST(WorldNodes, A_message_that_waits_for_a_connection_is_lost_when_its_sender_is_killed) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    WorldOptions options;
    options.seed = seed;
    options.faults = {drop_link(Instant{}, NodeId{0}, NodeId{1}, milliseconds(9)),
                      kill(Instant{milliseconds(3).ns}, NodeId{1}),
                      restart(Instant{milliseconds(6).ns}, NodeId{1})};
    const std::function<void(WorkerPort&)> main = [](WorkerPort&) {};
    options.create_process = [&](NodeId node) {
      auto core = std::make_unique<NodeCore>(node);
      core->add(StateMachineId::cluster, std::make_unique<ToyCluster>(node, 2, Duration{}));
      return std::pair(std::move(core), main);
    };
    Job job(options, 2, main);
    job.world.run();
    EXPECT_EQ(job.clusters[0]->history, (Texts{"up 1", "join 1"}));
  }
}

TEST(WorldNodes, A_worker_that_is_killed_after_its_call_was_answered_does_not_continue) {
  for (int64_t offset_ns = 0; offset_ns < 50'000; offset_ns += 500) {
    const Instant killed{milliseconds(5).ns + offset_ns};
    Job job({.faults = {kill(killed, NodeId{1})}}, 2, [&](WorkerPort& port) {
      while (port.worker().value >= 2) {  // those of node 1
        ToyCall call;
        call.echo = true;
        port.call(call);
        ASSERT_LT(port.now(), killed + milliseconds(1));
      }
      port.sleep(milliseconds(20));
      end_job(port);
    });
    job.world.run();
  }
}

TEST(WorldNodes, Dialling_a_killed_node_fails) {
  WorldOptions options = exact_options();
  options.start_spread = milliseconds(10);
  options.faults = {kill(Instant{}, NodeId{0})};
  Job job(options, 2, [](WorkerPort&) {});
  const Outcome outcome = job.world.run();
  EXPECT_FALSE(outcome.finished);
  EXPECT_EQ(job.clusters[1]->history, (Texts{"lost 0: nobody answers at this address"}));
  EXPECT_EQ(outcome.stuck_reason,
            "no events are pending; node 0 was killed; node 1 has not started");
}

// Node 1 dials node 0, which hangs up at once. Node 1 then dials again, up to `times` times.
class Redialer : public StateMachine {
 public:
  Redialer(NodeId self, int times) : self_(self), times_(times) {}

  void on(Event& event, Instant, Outbox& out) override {
    if (std::holds_alternative<TimerFired>(event)) {
      if (self_ == NodeId{1}) out.dial(NodeId{0}, "");
    } else if (auto* up = std::get_if<PeerUp>(&event)) {
      history.push_back("up");
      if (self_ == NodeId{0}) out.hangups.push_back(up->peer);
    } else if (auto* lost = std::get_if<PeerLost>(&event)) {
      history.push_back(lost->why);
      if (times_-- > 0) out.dial(lost->peer, "");
    }
  }

  Texts history;

 private:
  NodeId self_;
  int times_;
};

TEST(WorldNodes, When_a_node_hangs_up_the_other_end_is_notified_and_may_dial_again) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    WorldOptions options;
    options.seed = seed;
    World world(options);
    std::vector<Redialer*> redialers;
    for (uint32_t n = 0; n < 2; ++n) {
      auto core = std::make_unique<NodeCore>(NodeId{n});
      auto redialer = std::make_unique<Redialer>(NodeId{n}, 2);
      redialers.push_back(redialer.get());
      core->add(StateMachineId::cluster, std::move(redialer));
      world.add_node(std::move(core), [](WorkerPort&) {});
    }
    world.run();
    EXPECT_EQ(redialers[0]->history, (Texts{"up", "up", "up"}));
    // The node that is hung up on may never learn that the link was up.
    std::erase(redialers[1]->history, "up");
    EXPECT_EQ(redialers[1]->history,
              (Texts{"the peer closed the connection", "the peer closed the connection",
                     "the peer closed the connection"}));
  }
}

TEST(WorldNodes, A_node_that_is_absent_at_the_start_can_be_started_later) {
  WorldOptions options;
  options.faults = {restart(Instant{milliseconds(3).ns}, NodeId{1})};
  int restarts = 0;
  options.create_process = [&](NodeId node) {
    ++restarts;
    auto core = std::make_unique<NodeCore>(node);
    core->add(StateMachineId::cluster, std::make_unique<Redialer>(node, 0));
    return std::pair(std::move(core), std::function<void(WorkerPort&)>([](WorkerPort&) {}));
  };
  World world(options);
  auto core = std::make_unique<NodeCore>(NodeId{0});
  auto redialer = std::make_unique<Redialer>(NodeId{0}, 0);
  const Redialer& node_0 = *redialer;
  core->add(StateMachineId::cluster, std::move(redialer));
  world.add_node(std::move(core), [](WorkerPort&) {});
  world.add_absent();
  world.run();
  EXPECT_EQ(restarts, 1);
  EXPECT_EQ(node_0.history, Texts{"up"});
}

TEST(WorldNodes, When_the_job_is_over_all_workers_are_released_with_its_reason) {
  Texts released;
  bool ran_to_end = false;
  Job job({}, 2, [&](WorkerPort& port) {
    if (port.worker() == WorkerId{0}) {
      port.sleep(milliseconds(5));
      end_job(port);  // completes before the job is over on this node
      released.emplace_back("0 went on");
      return;
    }
    try {
      if (port.worker() == WorkerId{1}) port.sleep(seconds(100));
      if (port.worker() == WorkerId{2}) port.spend(seconds(100));
      ToyCall call;
      port.call(call);
    } catch (const JobEnded& end) {
      released.emplace_back(end.what());
      ToyCall late;
      port.post(late);
      EXPECT_THROW(port.wait(late), JobEnded);
      EXPECT_THROW(port.spend(milliseconds(1)), JobEnded);
      throw;
    }
    ran_to_end = true;
  });
  const Outcome outcome = job.world.run();
  EXPECT_TRUE(outcome.finished) << outcome.stuck_reason;
  EXPECT_LT(outcome.end.ns, 10'000'000);
  EXPECT_FALSE(ran_to_end);
  std::sort(released.begin(), released.end());
  EXPECT_EQ(released, (Texts{"0 went on", "as planned", "as planned", "as planned"}));
}

TEST(WorldNodes, A_node_whose_job_continues_learns_after_a_while_that_its_peer_has_left) {
  Job job(
      exact_options(), 2,
      [](WorkerPort& port) {
        if (port.worker() == WorkerId{0}) end_job(port);
        port.sleep(seconds(100));
      },
      seconds(3));
  const Outcome outcome = job.world.run();
  EXPECT_TRUE(outcome.finished);
  EXPECT_EQ(job.clusters[1]->history.back(), "lost 0: it left: its job is over");
  EXPECT_GT(outcome.end.ns, 3'000'000'000);
}

TEST(WorldNodes, A_killed_node_is_not_waited_for_at_the_end) {
  WorldOptions options;
  options.faults = {kill(Instant{6'000'000}, NodeId{2})};
  Job job(options, 3, [](WorkerPort& port) {
    port.sleep(milliseconds(10));
    if (port.worker() == WorkerId{0}) end_job(port);
    port.sleep(seconds(100));
  });
  const Outcome outcome = job.world.run();
  EXPECT_TRUE(outcome.finished) << outcome.stuck_reason;
  EXPECT_EQ(job.clusters[0]->history.back(), "lost 2: connection closed by the other end");
}

TEST(WorldNodes, Log_lines_reach_the_log_callback_with_the_id_of_their_node) {
  Texts lines;
  WorldOptions options;
  options.log = [&](Instant, NodeId node, Level, std::string_view text) {
    lines.push_back(std::to_string(node.value) + ": " + std::string(text));
  };
  Job job(options, 1, [](WorkerPort& port) {
    struct UnhandledCall : Call {
      UnhandledCall() : Call(StateMachineId::average) {}
    } call;
    port.post(call);
    port.sleep(milliseconds(1));
    end_job(port);
  });
  EXPECT_TRUE(job.world.run().finished);
  const std::string line = "0: dropped a message for a state machine that this node does not run";
  EXPECT_EQ(lines, (Texts{line, line}));  // from two workers
}

}  // namespace
}  // namespace hemiola::sim
