#include "hemiola/net/node.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <csignal>
#include <latch>
#include <mutex>

#include "hemiola/core/random.h"
#include "hemiola/net/toy_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

using namespace std::chrono_literals;

Bytes pattern(size_t size, uint32_t seed) {
  MutableBytes bytes(size);
  for (size_t i = 0; i < size; ++i) bytes.data()[i] = static_cast<std::byte>(seed + i * 7);
  return std::move(bytes).freeze();
}

bool equal_bytes(const Bytes& a, const Bytes& b) {
  return a.size() == b.size() && std::equal(a.span().begin(), a.span().end(), b.span().begin());
}

void finish(WorkerPort& port) {
  ToyCluster::Finish done;
  port.call(done);
}

void echo_random_bodies(WorkerPort& port, uint32_t nodes, int rounds) {
  Random random(port.worker().value);
  for (int i = 0; i < rounds; ++i) {
    const size_t sizes[] = {0, 1, 60, 3000, 5000, 17000, 70000, 300000};
    ToyEcho::Echo echo;
    echo.peer = NodeId{static_cast<uint32_t>(random.below(nodes))};
    echo.copies = 1 + static_cast<uint32_t>(random.below(3));
    echo.body = pattern(sizes[random.below(8)] + random.below(40), static_cast<uint32_t>(i));
    port.call(echo);
    ASSERT_TRUE(equal_bytes(echo.answer, echo.body));
  }
  finish(port);
}

void expect_graceful_shutdown(const std::vector<JobOver>& ends) {
  for (const JobOver& end : ends) {
    EXPECT_TRUE(end.ok) << end.reason;
    EXPECT_EQ(end.reason, "all done");
  }
}

TEST(Node, Three_nodes_echo_over_unix_sockets) {
  ToyNodes nodes(3, Transport::unix_sockets, 2,
                 [](WorkerPort& p) { echo_random_bodies(p, 3, 200); });
  expect_graceful_shutdown(nodes.run());
  EXPECT_GT(nodes[0].stats().bytes_sent, 100'000u);
  EXPECT_GT(nodes[0].stats().messages_sent, 100u);
}

TEST(Node, Three_nodes_echo_over_tcp) {
  ToyNodes nodes(3, Transport::tcp, 2, [](WorkerPort& p) { echo_random_bodies(p, 3, 200); });
  expect_graceful_shutdown(nodes.run());
}

TEST(Node, Three_nodes_echo_encrypted) {
  ToyNodes nodes(
      3, Transport::tcp, 2, [](WorkerPort& p) { echo_random_bodies(p, 3, 200); },
      [](NodeOptions& o) { o.encryption = Encryption::always; });
  expect_graceful_shutdown(nodes.run());
}

TEST(Node, A_single_node_runs_without_peers) {
  ToyNodes nodes(1, Transport::unix_sockets, 3,
                 [](WorkerPort& p) { echo_random_bodies(p, 1, 50); });
  expect_graceful_shutdown(nodes.run());
}

TEST(Node, Many_calls_may_be_under_way_at_once) {
  ToyNodes nodes(2, Transport::unix_sockets, 2, [](WorkerPort& port) {
    std::vector<ToyEcho::Echo> echoes(500);
    for (int round = 0; round < 20; ++round) {
      for (auto& echo : echoes) {
        echo.peer = NodeId{1 - port.worker().value / 2};
        echo.body = pattern(64, port.worker().value);
        port.post(echo);
      }
      for (auto& echo : echoes) {
        port.wait(echo);
        ASSERT_TRUE(equal_bytes(echo.answer, echo.body));
      }
    }
    finish(port);
  });
  expect_graceful_shutdown(nodes.run());
}

TEST(Node, Two_nodes_that_dial_each_other_keep_one_link) {
  class BothDial : public ToyCluster {
   public:
    BothDial(NodeId self, const Toy& toy, std::atomic<int>& peer_up_events)
        : ToyCluster(self, toy),
          peer_(1 - self.value),
          address_(toy.addresses[peer_.value]),
          peer_up_events_(peer_up_events) {}
    void on(Event& event, Instant now, Outbox& out) override {
      if (std::holds_alternative<TimerFired>(event)) return out.dial(peer_, address_);
      if (std::holds_alternative<PeerUp>(event)) ++peer_up_events_;
      ToyCluster::on(event, now, out);
    }

   private:
    NodeId peer_;
    std::string address_;
    std::atomic<int>& peer_up_events_;
  };
  for (int round = 0; round < 30; ++round) {
    const Transport transport = round % 2 ? Transport::tcp : Transport::unix_sockets;
    std::vector<Listener> listeners;
    Toy toy;
    for (int i = 0; i < 2; ++i) {
      listeners.push_back(Listener::open(toy_address(transport, "both" + std::to_string(i))));
      toy.addresses.push_back(listeners.back().address());
    }
    std::atomic<int> peer_up_events{0};
    std::vector<std::thread> threads;
    std::vector<JobOver> ends(2);
    for (uint32_t i = 0; i < 2; ++i) {
      threads.emplace_back([&, i] {
        auto core = std::make_unique<NodeCore>(NodeId{i});
        core->add(StateMachineId::cluster,
                  std::make_unique<BothDial>(NodeId{i}, toy, peer_up_events));
        core->add(StateMachineId::table, std::make_unique<ToyEcho>());
        NodeOptions options{.self = NodeId{i}, .nodes = 2};
        if (round % 3 == 0) options.encryption = Encryption::always;
        Node node(options, std::move(listeners[i]), std::move(core),
                  [](WorkerPort& p) { echo_random_bodies(p, 2, 5); });
        ends[i] = node.run();
      });
    }
    for (auto& thread : threads) thread.join();
    expect_graceful_shutdown(ends);
    EXPECT_EQ(peer_up_events, 2);
  }
}

TEST(Node, A_timer_that_is_set_in_the_event_that_changes_the_membership_fires) {
  // Completes a worker's call when its second timer fires, and fails if the first has not.
  class TwoTimers : public StateMachine {
    void on(Event& event, Instant now, Outbox& out) override {
      const auto* notice = std::get_if<Notice>(&event);
      if (notice && std::holds_alternative<MembershipChanged>(*notice)) {
        out.wake_at(StateMachineId::table, now, 1);
      } else if (const auto* posted = std::get_if<CallPosted>(&event)) {
        call_ = posted->call;
        out.wake_at(StateMachineId::table, now, 2);
      } else if (const auto* fired = std::get_if<TimerFired>(&event)) {
        EXPECT_EQ(fired->tag, ++fired_);
        if (fired->tag == 2) out.complete(*call_);
      }
    }
    Call* call_ = nullptr;
    uint64_t fired_ = 0;
  };
  Listener listener = Listener::open(toy_address(Transport::unix_sockets, "timer"));
  const Toy toy{{listener.address()}};
  auto core = std::make_unique<NodeCore>(NodeId{0});
  core->add(StateMachineId::cluster, std::make_unique<ToyCluster>(NodeId{0}, toy));
  core->add(StateMachineId::table, std::make_unique<TwoTimers>());
  Node node({.self = NodeId{0}, .nodes = 1}, std::move(listener), std::move(core),
            [](WorkerPort& port) {
              ToyEcho::Echo call;
              port.call(call);
              finish(port);
            });
  expect_graceful_shutdown({node.run()});
}

TEST(Node, The_error_of_a_failed_peer_reaches_the_workers_of_the_other_node) {
  std::atomic<bool> saw_job_end{false};
  ToyNodes nodes(2, Transport::tcp, 1, [&](WorkerPort& port) {
    if (port.worker().value == 1) throw std::runtime_error("disk on fire");
    ToyEcho::Echo echo;
    echo.peer = NodeId{1};
    try {
      for (;;) port.call(echo);
    } catch (const JobEnded& end) {
      saw_job_end = true;
      EXPECT_NE(std::string(end.what()).find("node 1: it left: worker 1 on node 1: disk on fire"),
                std::string::npos)
          << end.what();
      throw;
    }
  });
  const auto& ends = nodes.run();
  EXPECT_TRUE(saw_job_end);
  EXPECT_FALSE(ends[0].ok);
  EXPECT_EQ(ends[1].reason, "worker 1 on node 1: disk on fire");
}

TEST(Node, Stop_releases_waiting_and_sleeping_workers) {
  for (const bool interrupt : {false, true}) {
    std::atomic<int> started_workers{0};
    ToyNodes nodes(1, Transport::unix_sockets, 3, [&](WorkerPort& port) {
      ++started_workers;
      if (port.worker().value == 0) port.sleep(seconds(1000));
      ToyCluster::Finish never_completed;
      if (port.worker().value == 0) throw JobEnded("slept");
      port.call(never_completed);
    });
    nodes.start();
    while (started_workers < 3) std::this_thread::sleep_for(1ms);
    std::this_thread::sleep_for(20ms);
    interrupt ? nodes[0].interrupt() : nodes[0].stop("enough");
    const auto& ends = nodes.join();
    EXPECT_FALSE(ends[0].ok);
    EXPECT_EQ(ends[0].reason, interrupt ? "interrupted" : "enough");
  }
}

// The links log a stranger, and the log runs out of memory in their place.
TEST(Node, An_exception_in_the_links_ends_the_job_whichever_thread_runs_the_loop) {
  for (const bool worker_runs_loop : {false, true}) {
    std::latch has_started(1);
    const auto work = [&](WorkerPort& port) {
      has_started.count_down();
      if (!worker_runs_loop) return port.sleep(seconds(1000));
      for (ToyEcho::Echo echo;;) port.call(echo);
    };
    ToyNodes nodes(1, Transport::unix_sockets, 1, work, [](NodeOptions& options) {
      options.log = [](Level, std::string_view line) {
        if (line.starts_with("refused")) throw std::bad_alloc();
      };
    });
    nodes.start();
    has_started.wait();
    const Fd stranger = start_connect(resolve(Address::parse(nodes.addresses[0]))[0]);
    const std::string noise(1000, 'x');
    ASSERT_GT(::write(stranger.get(), noise.data(), noise.size()), 0);
    EXPECT_EQ(nodes.join()[0].reason, std::string("node 0: ") + kOutOfMemory);
  }
}

TEST(NodeDeathTest, An_exception_that_background_work_cannot_report_ends_the_process) {
  struct Starter : StateMachine {
    void on(Event& event, Instant, Outbox& out) override {
      if (!std::holds_alternative<TimerFired>(event)) return;
      out.background.emplace_back([](WorkerPort&) { throw 1; });
      out.notify(JobOver{true, "all done"});
    }
  };
  auto core = std::make_unique<NodeCore>(NodeId{0});
  core->add(StateMachineId::cluster, std::make_unique<Starter>());
  NodeOptions options;
  options.nodes = 1;
  EXPECT_DEATH(Node(options, Listener::none(), std::move(core), [](WorkerPort&) {}).run(), "");
}

TEST(Node, An_idle_node_uses_almost_no_processor_time) {
  std::latch started(4), measured(1);  // these exclude start-up and shutdown
  ToyNodes nodes(2, Transport::unix_sockets, 2, [&](WorkerPort& port) {
    started.count_down();
    if (port.worker().value == 0) {
      port.sleep(seconds(1.2));
      measured.wait();
    }
    finish(port);
  });
  nodes.start();
  started.wait();
  std::this_thread::sleep_for(100ms);
  timespec before{}, after{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
  std::this_thread::sleep_for(1s);
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &after);
  measured.count_down();
  const double used = static_cast<double>(after.tv_sec - before.tv_sec) +
                      1e-9 * static_cast<double>(after.tv_nsec - before.tv_nsec);
  EXPECT_LT(used, 0.01);
  expect_graceful_shutdown(nodes.join());
}

TEST(Node, Timers_fire_in_order_and_on_time) {
  struct Ticking : StateMachine {
    std::vector<uint64_t>& seen;
    explicit Ticking(std::vector<uint64_t>& s) : seen(s) {}
    void on(Event& event, Instant now, Outbox& out) override {
      const auto* fired = std::get_if<TimerFired>(&event);
      if (!fired) return;
      if (fired->tag == 0) {
        start = now;
        for (const uint64_t tag : {30, 10, 20}) {
          out.wake_at(StateMachineId::cluster, now + milliseconds(static_cast<int64_t>(tag)), tag);
        }
        return;
      }
      seen.push_back(fired->tag);
      EXPECT_GE((now - start).ns, static_cast<int64_t>(fired->tag) * 1'000'000);
      if (fired->tag == 30) out.notify(JobOver{true, "rang"});
    }
    Instant start;
  };
  std::vector<uint64_t> seen;
  auto core = std::make_unique<NodeCore>(NodeId{0});
  core->add(StateMachineId::cluster, std::make_unique<Ticking>(seen));
  Node node({.self = NodeId{0}}, Listener::open(toy_address(Transport::unix_sockets, "timer")),
            std::move(core), [](WorkerPort&) {});
  EXPECT_TRUE(node.run().ok);
  EXPECT_EQ(seen, (std::vector<uint64_t>{10, 20, 30}));
}

TEST(Node, A_failed_call_is_an_error_of_the_worker_and_not_of_the_job) {
  struct FailsFirstCall : ToyCluster {
    using ToyCluster::ToyCluster;
    void on(Event& event, Instant now, Outbox& out) override {
      auto* posted = std::get_if<CallPosted>(&event);
      if (posted && ++calls == 1) return out.complete(*posted->call, "no such table");
      ToyCluster::on(event, now, out);
    }
    int calls = 0;
  };
  Toy toy{{"unix:/unused"}, 1};
  auto core = std::make_unique<NodeCore>(NodeId{0});
  core->add(StateMachineId::cluster, std::make_unique<FailsFirstCall>(NodeId{0}, toy));
  std::string error;
  Node node({.self = NodeId{0}}, Listener::open(toy_address(Transport::unix_sockets, "refuse")),
            std::move(core), [&](WorkerPort& port) {
              ToyCluster::Finish call;
              try {
                port.call(call);
              } catch (const Error& e) {
                error = e.what();
              }
              port.call(call);  // the same call again succeeds
            });
  EXPECT_TRUE(node.run().ok);
  EXPECT_EQ(error, "no such table");
}

TEST(Node, An_oversized_message_ends_the_job_with_an_error_that_names_size_and_limit) {
  ToyNodes nodes(
      2, Transport::unix_sockets, 1,
      [](WorkerPort& port) {
        ToyEcho::Echo echo;
        echo.peer = NodeId{1 - port.worker().value};
        echo.body = pattern(port.worker().value == 0 ? 200'000 : 10, 1);
        port.call(echo);
        finish(port);
      },
      [](NodeOptions& o) { o.max_frame_bytes = 100'000; });
  const auto& ends = nodes.run();
  EXPECT_NE(ends[0].reason.find("200004 bytes to node 1"), std::string::npos) << ends[0].reason;
  EXPECT_NE(ends[0].reason.find("max_frame_bytes = 100000"), std::string::npos);
}

}  // namespace
}  // namespace hemiola::net
