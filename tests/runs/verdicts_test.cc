// Each test of the verdict builds one bottleneck into a simulated job, and expects the report to
// name it in its first finding. The other tests check the record and the report's file.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <numeric>

#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/record/diagnosis.h"

namespace hemiola::runtime {
namespace {

using record::Activity;
using record::Bottleneck;

// A job of four nodes. An example takes 1 ms unless a test changes that.
struct Job {
  std::string scheme;
  size_t examples_per_step = 10;  // or per micro-batch, if the job has micro-batches
  size_t values = 4096;           // the size of a dense model
  uint32_t micro_batches = 16;    // in each step of a dense model
  size_t keys_per_step = 16;
  double hot_share = 0;        // the share of the table accesses that go to row 7
  uint64_t own_rows = 20'000;  // the number of rows that a worker's other accesses go to
  std::string placement = "static";
  double warm_up_seconds = 0;  // of node 2, in its first micro-batches and its first update
  Faults faults = {};
  Simulation simulation = {.ns_per_example = 1e6, .spread = 0.1};

  bool has_table() const { return scheme == "bsp" || scheme == "ssp(3)" || scheme == "async"; }
  void operator()(Run& run) const { has_table() ? train_table(run) : train_dense_model(run); }

  void train_table(Run& run) const {
    const Table table = run.table("users", {.rows = 100'000, .dim = 64});
    std::vector<int64_t> keys_of_worker(own_rows);
    std::iota(keys_of_worker.begin(), keys_of_worker.end(), 20'000 * run.id() + 10);
    Random random(static_cast<uint64_t>(run.id()));
    for ([[maybe_unused]] const int epoch : run.epochs(2)) {
      for ([[maybe_unused]] const Examples block :
           run.blocks(300 * examples_per_step, examples_per_step)) {
        std::vector<int64_t> keys(keys_per_step);
        for (int64_t& key : keys)
          key = random.chance(hot_share) ? 7 : keys_of_worker[random.below(own_rows)];
        if (placement != "static") table.prefetch(keys_of_worker, 0);
        table.pull(keys);
        table.push(keys, std::vector<float>(keys.size() * 64, 1e-3f));
      }
      run.log({{"loss", 1.0 / (epoch + 1)}});
    }
  }

  void train_dense_model(Run& run) const {
    std::vector<float> model(values), gradient(values, 1e-3f);
    ExactSteps exact = run.exact_steps(
        {.tensors = {{"weights", values}},
         .save = [&] { return std::vector{std::as_bytes(std::span(model))}; },
         .load = [&](auto bytes) { std::memcpy(model.data(), bytes.data(), bytes.size()); },
         .averaged = {model}});
    int cold_micro_batches = 3, cold_updates = 1;
    const auto warm_up = [&](int& left) {
      if (run.id() == 2 && warm_up_seconds > 0 && left-- > 0) run.spend(warm_up_seconds);
    };
    for ([[maybe_unused]] const uint64_t step : exact.steps(60)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(micro_batches)) {
        warm_up(cold_micro_batches);
        exact.contribute({{gradient}, examples_per_step});
      }
      warm_up(cold_updates);
      model[0] += 1;
    }
    run.finish();
  }
};

struct Outcome {
  record::RunRecord record;
  record::Finding first;
};

Config config_of(const Job& job, const test::TempFolder& folder) {
  return {.nodes = 4,
          .scheme = job.scheme,
          .settings = job.has_table() ? std::vector{"sync.placement=" + job.placement}
                                      : std::vector<std::string>(),
          .folder = folder.path("run"),
          .saves_model = false,
          .output = {.quiet = true, .log = nullptr},
          .faults = job.faults,
          .simulation = job.simulation};
}

Outcome outcome_of(const Job& job) {
  const test::TempFolder folder;
  Config config = config_of(job, folder);
  std::vector<ReportWritten> reports;
  collect(config, reports);
  simulate(config, job);
  const record::RunRecord record = record::read_record(config.folder);
  const record::Finding first = record::diagnose(record).findings[0];
  EXPECT_EQ(reports.at(0).cause, record::kBottleneckNames[static_cast<size_t>(first.cause)]);
  EXPECT_EQ(reports.at(0).node, first.node);
  return {record, first};
}

void expect_verdict(const Job& job, Bottleneck cause, std::optional<uint32_t> node = {}) {
  const record::Finding first = outcome_of(job).first;
  EXPECT_EQ(first.cause, cause) << job.scheme << ": " << first.sentence;
  EXPECT_EQ(first.node, node) << job.scheme << ": " << first.sentence;
}

const std::vector<std::string> kSchemes = {"exact",          "diloco", "gossip", "groups",
                                           "backup_workers", "ssp(3)", "bsp",    "async"};

TEST(Verdict, A_healthy_run_has_no_bottleneck_and_its_times_add_up) {
  for (const std::string& scheme : kSchemes) {
    const Outcome outcome = outcome_of({scheme});
    EXPECT_EQ(outcome.first.cause, Bottleneck::none) << scheme << ": " << outcome.first.sentence;
    EXPECT_EQ(outcome.record.facts.state, record::RunFacts::State::finished);
    ASSERT_EQ(outcome.record.processes.size(), 4u);
    for (const record::ProcessRecord& process : outcome.record.processes) {
      const record::WorkerUsage total = process.total();
      const double seconds = outcome.record.seconds();
      EXPECT_NEAR(total.total_seconds(), seconds, 0.01 * seconds) << scheme;
      EXPECT_NEAR(total[Activity::computing], 1e-3 * total.examples, 0.02 * seconds) << scheme;
    }
  }
}

TEST(Verdict, Names_a_slow_node) {
  for (const std::string& scheme : kSchemes) {
    Job job{scheme};
    job.simulation.speeds = {1, 1, 0.3};
    expect_verdict(job, Bottleneck::slow_node, 2);
  }
}

TEST(Verdict, Does_not_call_a_node_slow_for_its_warm_up) {
  Job job{.scheme = "exact", .warm_up_seconds = 1};
  expect_verdict(job, Bottleneck::uneven_work, 2);  // the others do wait for it
  job.simulation.speeds = {1, 1, 0.3};
  expect_verdict(job, Bottleneck::slow_node, 2);
}

// The node's event loop is slow too, so its messages take long, but the link must not be blamed.
TEST(Verdict, Names_a_slow_node_even_if_the_steps_are_also_too_small) {
  Job job{"ssp(3)"};
  job.simulation = {.ns_per_example = 10'000, .speeds = {1, 1, 1, 0.1}};
  expect_verdict(job, Bottleneck::slow_node, 3);
}

TEST(Verdict, Names_a_stalling_node) {
  for (const std::string& scheme : kSchemes) {
    const Faults stalls{.stall_chance = 0.05, .stall_seconds = 0.2, .stalling_node = 1};
    expect_verdict({.scheme = scheme, .faults = stalls}, Bottleneck::stalls, 1);
  }
}

TEST(Verdict, Names_no_node_if_all_stall) {
  expect_verdict({.scheme = "bsp", .faults = {.stall_chance = 0.1, .stall_seconds = 0.2}},
                 Bottleneck::stalls);
}

TEST(Verdict, Names_a_slow_link_for_low_bandwidth_and_for_high_latency) {
  for (const std::string scheme : {"exact", "backup_workers", "ssp(3)", "bsp"}) {
    Job low_bandwidth{scheme}, high_latency{scheme};
    low_bandwidth.simulation.bytes_per_second = 2e5;
    expect_verdict(low_bandwidth, Bottleneck::slow_link);
    high_latency.simulation.latency = 0.03;
    expect_verdict(high_latency, Bottleneck::slow_link);
  }
}

TEST(Verdict, Names_too_little_work_in_a_step) {
  for (const std::string scheme : {"exact", "ssp(3)", "bsp"}) {
    Job job{scheme};
    job.simulation.ns_per_example = 1000;
    expect_verdict(job, Bottleneck::small_steps);
  }
}

TEST(Verdict, Names_a_hot_row_unless_the_cache_hides_it) {
  const auto first_sentence = [](Job job) {
    job.simulation.ns_per_example = 2000;
    return outcome_of(job).first.sentence;
  };
  const std::string hot_row_sentence = "Row 7 of the table `users` was hot";
  EXPECT_EQ(first_sentence({.scheme = "bsp", .hot_share = 0.9}).find(hot_row_sentence), 0u);
  // Here the hot row occurs many times in a batch, but is fetched only once for it.
  EXPECT_EQ(first_sentence({.scheme = "bsp", .keys_per_step = 100, .hot_share = 0.8})
                .find(hot_row_sentence),
            0u);
  // Each worker has its own rows, which move to it, but all pull the hot row back and forth.
  const Job relocating{
      .scheme = "async", .hot_share = 0.2, .own_rows = 20, .placement = "relocate"};
  EXPECT_EQ(first_sentence(relocating).find(hot_row_sentence), 0u) << first_sentence(relocating);
  // Here the cached copy of the hot row stays valid, and the workers wait for the other rows.
  EXPECT_EQ(first_sentence({.scheme = "async", .hot_share = 0.9}).find(hot_row_sentence),
            std::string::npos);
}

TEST(Verdict, Names_a_node_that_works_alone_between_the_steps) {
  const test::TempFolder folder;
  const Config config = config_of({"async"}, folder);
  simulate(config, [](hemiola::Run& run) {
    run.table("users", {.rows = 8});
    for ([[maybe_unused]] const int epoch : run.epochs(3)) {
      for ([[maybe_unused]] const Examples block : run.blocks(400, 10)) run.plot({{"rate", 0.5}});
      if (run.id() == 2) run.step(300);
    }
  });
  const record::RunRecord record = record::read_record(config.folder);
  const record::Finding first = record::diagnose(record).findings[0];
  EXPECT_EQ(first.cause, Bottleneck::uneven_work) << first.sentence;
  EXPECT_EQ(first.node, 2u);
  const auto has_point = [](const record::Interval& in) { return in.metrics.contains("rate"); };
  EXPECT_GT(std::ranges::count_if(record.processes[0].intervals, has_point), 20);
}

// The leader passes on every message of a barrier, and must not be blamed for that.
TEST(Record, Workers_wait_for_the_slow_node_and_for_no_other) {
  for (const std::string scheme : {"bsp", "ssp(3)", "exact", "local(1)"}) {
    Job job{scheme};
    job.simulation.speeds = {1, 1, 1, 0.25};
    job.simulation.spread = 0;
    if (scheme == "exact" || scheme == "local(1)") {
      // With more micro-batches or a slower node, the others would take over its work.
      job.micro_batches = 4;
      job.simulation.speeds[3] = 0.55;
    }
    const record::RunRecord record = outcome_of(job).record;
    int waiting_nodes = 0;
    for (size_t node = 0; node < 3; ++node) {
      record::WorkerUsage total = record.processes[node].total();
      const double blocked = total[Activity::waiting] + total[Activity::communicating];
      // A node that has taken over the slow node's work hardly waits.
      if (blocked < 0.3 * total.total_seconds()) continue;
      EXPECT_GT(total.waited_for[3], 0.85 * blocked) << scheme << ", node " << node;
      ++waiting_nodes;
    }
    EXPECT_GT(waiting_nodes, 0) << scheme;
  }
}

// A step has eight micro-batches. The node at half speed computes one while each fast node computes
// two. A fast node then computes the eighth, and all other nodes wait for that node.
TEST(Record, Workers_wait_for_the_node_that_has_taken_over_the_work_of_a_slow_one) {
  Job job{"exact"};
  job.micro_batches = 8;
  job.simulation.speeds = {1, 1, 1, 0.5};
  job.simulation.spread = 0;
  const record::RunRecord record = outcome_of(job).record;
  const double all_examples = 60 * 8 * job.examples_per_step;
  EXPECT_NEAR(record.processes[3].total().examples / all_examples, 1.0 / 8, 0.01);
  double blocked = 0, waited_for_fast_nodes = 0;
  for (const record::ProcessRecord& process : record.processes) {
    record::WorkerUsage total = process.total();
    blocked += total[Activity::waiting] + total[Activity::communicating];
    for (uint32_t node = 0; node < 3; ++node) waited_for_fast_nodes += total.waited_for[node];
  }
  // Three nodes wait for a third of each step.
  EXPECT_NEAR(blocked / record.seconds(), 1, 0.1);
  EXPECT_GT(waited_for_fast_nodes, 0.85 * blocked);
}

TEST(Record, A_resumed_run_continues_the_record_and_writes_a_report_even_if_it_fails) {
  const test::TempFolder folder;
  Job job{"ssp(3)"};
  Config config = config_of(job, folder);
  config.settings = {"checkpoint.every=1"};
  config.simulation.checkpoints = true;
  simulate(config, job);
  const double first_run_seconds = record::read_record(config.folder).seconds();

  config.resume = "";
  const auto fails_later = [](hemiola::Run& run) {
    run.table("users", {.rows = 100'000, .dim = 64});
    for ([[maybe_unused]] const int epoch : run.epochs(3)) {
      for (const Examples block : run.blocks(3000, 10)) {
        if (run.now() > 0.3 && block.size() > 0) throw Error("no more");
      }
    }
  };
  std::filesystem::remove(config.folder + "/report.html");
  EXPECT_THROW(simulate(config, fails_later), Error);
  const record::RunRecord record = record::read_record(config.folder);
  EXPECT_EQ(record.facts.state, record::RunFacts::State::failed);
  ASSERT_EQ(record.processes.size(), 8u);
  EXPECT_GE(record.processes[1].began, first_run_seconds - 1e-3);
  EXPECT_TRUE(std::filesystem::exists(config.folder + "/report.html"));
}

TEST(Record, A_report_html_that_the_user_has_written_is_not_overwritten) {
  const test::TempFolder folder;
  const Job job{"async"};
  const Config config = config_of(job, folder);
  std::filesystem::create_directory(config.folder);
  std::ofstream(config.folder + "/report.html") << "mine";
  simulate(config, job);
  EXPECT_EQ(read_regular_file(config.folder + "/report.html"), "mine");
}

}  // namespace
}  // namespace hemiola::runtime
