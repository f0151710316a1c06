// Tests the diagnosis of hand-made records and its wording. tests/runs/verdicts_test.cc injects
// each kind of bottleneck into a whole job.
#include "hemiola/unstable/record/diagnosis.h"

#include <gtest/gtest.h>

#include "hemiola/record/record_for_test.h"

namespace hemiola::record {
namespace {

RunRecord three_equal_nodes() {
  RunRecord run;
  for (uint32_t node = 0; node < 3; ++node) run.merge(computing_process(node, 0, 100));
  return run;
}

TEST(Diagnosis, Names_a_slow_node_and_its_host) {
  RunRecord run = three_equal_nodes();
  EXPECT_EQ(diagnose(run).findings[0].sentence,
            "No node or link held this run back: the workers computed for 100 % of their time.");
  run.processes[2].host = "attic";
  run.processes[2].step_times.seconds *= 3;
  run.processes[0].peers[2].waited_seconds = 6;
  EXPECT_EQ(diagnose(run).findings[0].sentence,
            "Node 2 on `attic` was slow: it needed 3.0 times as long as a typical node for the "
            "same work, and the others waited 3 % of their time for it.");
}

TEST(Diagnosis, What_Hemiola_itself_takes_does_not_count_as_computing) {
  RunRecord run = three_equal_nodes();
  for (ProcessRecord& process : run.processes) {
    process.step_times.batches = 10;
    process.step_times.adding_seconds = 5;
    process.step_times.copying_seconds = 2;
  }
  EXPECT_EQ(diagnose(parse_record(to_text(to_json(run)), "the record")).findings[0].sentence,
            "No node or link held this run back: the workers computed for 93 % of their time; "
            "Hemiola itself took 7 % of the workers' time, and its largest part was adding "
            "gradients (5 %).");
  for (ProcessRecord& process : run.processes) process.step_times.copying_seconds = 40;
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::overhead);
}

TEST(Diagnosis, A_run_that_has_long_waited_for_a_newcomer_is_not_called_healthy) {
  RunRecord run = three_equal_nodes();
  run.processes[0].incidents = {{Incident::Kind::joined, 5, 1, 20},
                                {Incident::Kind::joined, 5, 2, 20}};
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::none);
  run.processes[0].incidents.push_back({Incident::Kind::joined, 50, 1, 20});
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::node_changes);
}

TEST(Diagnosis, A_run_that_has_refused_a_machine_is_never_called_healthy) {
  RunRecord run = three_equal_nodes();
  run.facts.refused = {{"vm-2", "node 3 on vm-2 differs"}};
  const Diagnosis diagnosis = diagnose(parse_record(to_text(to_json(run)), "the record"));
  ASSERT_EQ(diagnosis.findings.size(), 1u);
  EXPECT_EQ(diagnosis.findings[0].cause, Bottleneck::refusal);
  EXPECT_EQ(diagnosis.findings[0].sentence,
            "The run lacked the work of the nodes that were refused on vm-2.");
  EXPECT_EQ(diagnosis.incidents,
            std::vector<std::string>{"Refused on vm-2: node 3 on vm-2 differs."});
}

TEST(Diagnosis, A_slightly_slow_node_is_named_only_if_the_others_wait_much_for_it) {
  RunRecord run = three_equal_nodes();
  run.processes[2].step_times.seconds *= 1.5;
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::none);
  run.processes[0].peers[2].waited_seconds = run.processes[1].peers[2].waited_seconds = 25;
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::slow_node);
}

TEST(Diagnosis, Work_between_the_steps_is_not_blamed_on_the_machine) {
  RunRecord run = three_equal_nodes();
  for (ProcessRecord& process : run.processes) process.step_times.optimizer_steps = 100;
  run.processes[0].step_times.optimizer_seconds = 3 * run.processes[0].step_times.seconds;
  const Finding first = diagnose(run).findings[0];
  EXPECT_EQ(first.cause, Bottleneck::uneven_work) << first.sentence;
  EXPECT_EQ(first.node, 0u);
}

TEST(Diagnosis, A_node_is_not_compared_with_the_speed_of_others_before_a_resume) {
  RunRecord run;
  run.merge(computing_process(0, 0, 100));
  for (const double resumed_at : {100, 120}) {
    for (uint32_t node = 0; node < 2; ++node) {
      ProcessRecord on_slower_machine = computing_process(node, resumed_at, resumed_at + 20);
      on_slower_machine.step_times.seconds *= 4;
      run.merge(on_slower_machine);
    }
    EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::none) << resumed_at;
  }
  run.processes.back().step_times.seconds *= 3;
  EXPECT_EQ(diagnose(run).findings[0].cause, Bottleneck::slow_node);
}

TEST(Diagnosis, More_workers_are_advised_only_if_a_batch_has_micro_batches_for_them) {
  RunRecord run = three_equal_nodes();
  run.facts.scheme = "exact";
  run.processes[0].step_times.micro_batches_per_step = 4;
  EXPECT_TRUE(diagnose(run).findings[0].advice.starts_with("More workers"));
  run.processes[0].step_times.micro_batches_per_step = 3;
  EXPECT_TRUE(diagnose(run).findings[0].advice.starts_with("Faster workers"));

  run.processes[0].step_times.micro_batches_per_step = 1;
  for (ProcessRecord& process : run.processes) {
    process.intervals[0].workers[0][Activity::waiting] = 200;
  }
  EXPECT_EQ(diagnose(run).findings[0].sentence,
            "A batch had only 1 micro-batch, so not all of the 3 workers had work, and they were "
            "blocked for 67 % of their time.");
}

TEST(Diagnosis, The_failure_and_the_rejoining_of_a_node_are_described_in_one_sentence) {
  RunRecord run = three_equal_nodes();
  run.processes[0].incidents = {{Incident::Kind::failed, 3, 1, 0.1},
                                {Incident::Kind::left, 4, 2, 0.05},
                                {Incident::Kind::checkpoint, 4.5, 1},
                                {Incident::Kind::joined, 5, 1, 0.1}};
  EXPECT_EQ(diagnose(run).incidents,
            (std::vector<std::string>{
                "Node 1 failed after 3 s and rejoined after 5 s; training paused for 200 ms.",
                "Node 2 left after 4 s; training paused for 50 ms."}));
}

TEST(Diagnosis, A_failure_before_a_restart_is_not_said_to_have_lost_nothing) {
  RunRecord run = three_equal_nodes();
  run.facts.state = RunFacts::State::finished;
  run.processes[0].incidents = {{Incident::Kind::failed, 3, 1, 0.1},
                                {Incident::Kind::restarted, 4, 0, 1},
                                {Incident::Kind::failed, 5, 2, 0.1}};
  const std::vector<std::string> sentences = diagnose(run).incidents;
  EXPECT_FALSE(sentences.front().ends_with("nothing was lost."));
  EXPECT_TRUE(sentences.back().ends_with("nothing was lost."));
}

TEST(Diagnosis, An_empty_record_has_no_bottleneck) {
  EXPECT_EQ(diagnose({}).findings.at(0).cause, Bottleneck::none);
}

}  // namespace
}  // namespace hemiola::record
