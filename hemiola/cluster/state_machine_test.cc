#include "hemiola/cluster/state_machine.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TEST(ClusterStateMachine, Invalid_options_are_rejected_by_the_constructor) {
  ClusterOptions options;
  options.workers = 0;
  EXPECT_THROW(ClusterStateMachine{options}, Error);
}

TEST(ClusterStateMachine, One_node_starts_and_ends_within_one_event_each) {
  ClusterStateMachine* machine = nullptr;
  NodeCore core(NodeId{0});
  auto owned = std::make_unique<ClusterStateMachine>(ClusterOptions{});
  machine = owned.get();
  core.add(StateMachineId::cluster, std::move(owned));
  ASSERT_EQ(core.machine(StateMachineId::cluster), machine);
  Outbox out;
  core.on(TimerFired{StateMachineId::cluster, 0}, {}, out);
  ASSERT_EQ(out.notices.size(), 4u);
  EXPECT_EQ(std::get<MembershipChanged>(out.notices[1]).membership.nodes(), 1u);
  EXPECT_TRUE(std::holds_alternative<Connected>(out.notices[2]));
  EXPECT_TRUE(std::holds_alternative<JobStarted>(out.notices[3]));
  EXPECT_EQ(core.generation(), Generation{1});
  out.clear();

  Finish finish;
  finish.worker = WorkerId{0};
  core.on(CallPosted{&finish}, {}, out);
  ASSERT_EQ(out.completions.size(), 1u);
  ASSERT_EQ(out.notices.size(), 1u);
  EXPECT_TRUE(std::get<JobOver>(out.notices[0]).ok);
  EXPECT_TRUE(out.sends.empty());
  EXPECT_TRUE(out.wakes.empty());
}

TEST(ClusterStateMachine, A_call_before_the_start_is_answered_with_an_error) {
  Harness h(2, 1);
  h.start(0);
  h.post(std::make_unique<Finish>(), WorkerId{0});
  ASSERT_TRUE(h.completed(WorkerId{0}));
  EXPECT_EQ(h.completed(WorkerId{0})->error,
            "the job has not started: workers must not make calls before JobStarted");
}

TEST(ClusterStateMachine, A_message_of_a_past_generation_is_dropped_and_logged) {
  NodeCore core(NodeId{0});
  core.add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(ClusterOptions{}));
  Outbox out;
  core.on(TimerFired{StateMachineId::cluster, 0}, {}, out);
  out.clear();
  core.on(MessageArrived{{NodeId{0}, NodeId{0}, Generation{0}, Kind::ready, {}}}, {}, out);
  EXPECT_TRUE(out.sends.empty());
  ASSERT_EQ(out.lines.size(), 1u);
  EXPECT_EQ(out.lines[0].text, "dropped a message of another generation from node 0");
}

TEST(ClusterStateMachine, Another_state_machine_can_end_the_job_and_all_nodes_get_its_reason) {
  Harness h(3, 1);
  h.start_all();
  h.deliver_all();
  h.inject_notice(1, JobOver{false, "rows of table 0 have two lengths"});
  h.advance(seconds(2));
  ASSERT_TRUE(h.over(2) && h.over(0));
  EXPECT_EQ(h.over(2)->reason, "node 1: rows of table 0 have two lengths");
  EXPECT_EQ(h.over(0)->reason, "node 1: rows of table 0 have two lengths");
}

TEST(ClusterStateMachine, A_connection_that_the_peer_rejects_ends_the_node_without_retries) {
  ClusterOptions options;
  options.self = NodeId{1}, options.nodes = 2;
  options.address = "tcp:b:1", options.rendezvous = "tcp:a:1";
  ClusterStateMachine machine(options);
  Outbox out;
  Event begin{TimerFired{StateMachineId::cluster, 0}};
  machine.on(begin, {}, out);
  ASSERT_EQ(out.dials.size(), 1u);
  out.clear();
  Event lost{PeerLost{NodeId{0}, "it refused the secret", true}};
  machine.on(lost, {}, out);
  ASSERT_EQ(out.notices.size(), 1u);
  EXPECT_EQ(std::get<JobOver>(out.notices[0]).reason,
            "node 1 cannot reach node 0 at tcp:a:1: it refused the secret");
}

TEST(ClusterStateMachine, A_finished_worker_does_not_end_the_job_of_the_others) {
  Harness h(2, 2);
  h.start_all();
  h.deliver_all();
  for (uint32_t w = 0; w < 3; ++w) h.post(std::make_unique<Finish>(), WorkerId{w});
  h.advance(seconds(5));
  EXPECT_FALSE(h.over(0));
  EXPECT_FALSE(h.completed(WorkerId{0}));
  h.post(std::make_unique<Finish>(), WorkerId{3});
  h.advance(seconds(1));
  for (uint32_t w = 0; w < 4; ++w) EXPECT_TRUE(h.completed(WorkerId{w}));
  EXPECT_TRUE(h.over(0) && h.over(0)->ok);
  EXPECT_TRUE(h.over(1) && h.over(1)->ok);
}

TEST(ClusterStateMachine, The_totals_of_a_pass_reach_every_log_unless_blocks_were_withheld) {
  Harness h(2, 1);
  h.start_all();
  h.deliver_all();
  for (uint32_t round = 0; round < 2; ++round) {
    for (uint32_t w = 0; w < 2; ++w) {
      auto reduce = std::make_shared<Reduce>();
      reduce->round = round;
      reduce->closes = 0;
      reduce->blocks_withheld = round == 0 && w == 1;
      reduce->values = {10.0 + round};
      h.post(reduce, WorkerId{w});
    }
    h.deliver_all();
  }
  for (uint32_t w = 0; w < 2; ++w) {
    const auto begin = std::make_shared<Begin>();
    h.post(begin, WorkerId{w});
    EXPECT_EQ(begin->log.pass(), 1u);
    EXPECT_EQ(begin->log.last_totals().reduced, std::vector<double>{22});
  }
}

TEST(ClusterStateMachine, A_job_resumes_from_the_log_that_it_is_given_before_its_data_are_read) {
  ClusterOptions options;
  options.loads_data_first = true;
  NodeCore core(NodeId{0});
  core.add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(options));
  Outbox out;
  core.on(TimerFired{StateMachineId::cluster, 0}, {}, out);
  ProgressLog log;
  log.close({}, 5);
  static_cast<ClusterStateMachine*>(core.machine(StateMachineId::cluster))->resume_from(log);
  core.on(Prepared{}, {}, out);
  Begin begin;
  begin.worker = WorkerId{0};
  core.on(CallPosted{&begin}, {}, out);
  EXPECT_EQ(begin.log.pass(), 1u);
  EXPECT_EQ(begin.elapsed, seconds(5));
}

// The nodes that log warnings, once for each, while `fault` lasts and after it.
std::string nodes_that_warn(bool survives_failures, const std::function<void(Harness&)>& fault) {
  Harness h(4, 1);
  for (uint32_t node = 0; node < 4; ++node) {
    h.options(node).survives_failures = survives_failures;
    h.options(node).on_silence = OnSilence::wait;
  }
  h.start_all();
  h.advance(seconds(1));
  h.take_log();
  fault(h);
  h.advance(seconds(50));
  std::string nodes;
  const std::string log = h.take_log();
  for (size_t at = 0; (at = log.find(" logs warning", at + 1)) != log.npos;) nodes += log[at - 1];
  std::ranges::sort(nodes);
  return nodes;
}

TEST(ClusterStateMachine, One_node_warns_of_a_silence_once) {
  for (const bool survives : {false, true}) {
    EXPECT_EQ(nodes_that_warn(survives, [](Harness& h) { h.freeze(2); }), "0");
    EXPECT_EQ(nodes_that_warn(survives, [](Harness& h) { h.freeze(0); }), "1");
    EXPECT_EQ(nodes_that_warn(survives, [](Harness& h) { h.freeze(0), h.freeze(1); }), "22");
  }
}

TEST(ClusterStateMachine, Nodes_warn_of_a_silent_link_that_the_leader_does_not_notice) {
  const auto silence_link = [](Harness& h) {
    h.tamper([](Envelope& message) {
      if (message.from == NodeId{2} && message.to == NodeId{3}) message.kind = Kind::probe_echo;
    });
  };
  EXPECT_EQ(nodes_that_warn(false, silence_link), "3");
}

TEST(ClusterStateMachine, A_peer_is_not_silent_while_its_link_reports_arriving_data) {
  Harness h(2, 1);
  for (const uint32_t node : {0u, 1u}) h.options(node).on_silence = OnSilence::end;
  h.show_messages(false);
  h.start_all();
  h.deliver_all();
  h.freeze(1);  // so no real heartbeat arrives
  const Duration twice_the_limit{2 * h.options(0).silence_limit.ns};
  for (const Instant end = h.now() + twice_the_limit; h.now() < end; h.advance(seconds(1))) {
    h.inject(1, 0, Kind::heartbeat, {});
  }
  EXPECT_FALSE(h.over(0));
  h.advance(twice_the_limit);
  EXPECT_TRUE(h.over(0));
}

// An invalid message may end the job, but must never crash a node.
TEST(ClusterStateMachine, Random_messages_never_crash_a_node) {
  constexpr Kind kKinds[] = {Kind::join,
                             Kind::membership,
                             Kind::ready,
                             Kind::start,
                             Kind::heartbeat,
                             Kind::failed,
                             Kind::finished,
                             Kind::end,
                             Kind::want_block,
                             Kind::give_block,
                             Kind::reduce_part,
                             Kind::reduce_sum,
                             static_cast<Kind>(0x01ff)};
  for (uint64_t seed = 0; seed < 3000; ++seed) {
    Random random(seed);
    Harness h(3, 1);
    h.show_messages(false);
    h.start_all();
    if (random.chance(0.8)) h.deliver_all();
    for (int i = 0; i < 10; ++i) {
      MutableBytes noise(random.below(40));
      for (std::byte& b : noise.span()) {
        b = static_cast<std::byte>(random.chance(0.6) ? random.below(4) : random.below(256));
      }
      const Kind kind = kKinds[random.below(std::size(kKinds))];
      h.inject(static_cast<uint32_t>(random.below(4)), static_cast<uint32_t>(random.below(3)), kind,
               std::move(noise).freeze());
    }
    h.advance(seconds(3));
  }
}

}  // namespace
}  // namespace hemiola
