#include "cli/command_line.h"

#include <gtest/gtest.h>

#include "cli/training_commands.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::variant<Command, EarlyExit> parse(std::vector<const char*> words) {
  words.insert(words.begin(), "hemiola");
  return parse_command_line(static_cast<int>(words.size()), words.data());
}

using Words = std::vector<std::string>;

TEST(CommandLine, Run_takes_flags_and_settings_up_to_the_program) {
  const auto c = std::get<Command>(parse({"run", "-n", "4", "sync.scheme=bsp", "--hosts", "a,b",
                                          "--resume", "./mine", "-n", "2", "x.y=1"}));
  EXPECT_EQ(c.verb, Verb::run);
  EXPECT_EQ(c.launching.command, (Words{"./mine", "-n", "2", "x.y=1"}));
  EXPECT_EQ(c.launching.hosts, (Words{"a", "b"}));
  EXPECT_EQ(c.overrides, (Words{"sync.scheme=bsp", "cluster.nodes=4"}));
  EXPECT_EQ(c.config.resume, "");
  EXPECT_EQ(std::get<Command>(parse({"run", "--resume", "auto", "mine"})).config.resume, "auto");
  EXPECT_EQ(std::get<Command>(parse({"run", "--resume", "mine/7", "mine"})).config.resume,
            "mine/7");
  EXPECT_EQ(std::get<Command>(parse({"run", "--", "a.b=c"})).launching.command, Words{"a.b=c"});
  EXPECT_EQ(std::get<EarlyExit>(parse({"run", "-n", "2"})).status, 2);
  EXPECT_EQ(std::get<EarlyExit>(parse({"run", "job.toml"})).status, 2);
}

TEST(CommandLine, Join_with_an_address_does_not_parse_the_arguments_of_its_command) {
  const auto c =
      std::get<Command>(parse({"join", "--announce", "me:9", "home:7", "-n", "2", "--port", "8",
                               "--token-file", "t", "./mine", "--help", "--"}));
  EXPECT_EQ(c.verb, Verb::join_launcher);
  EXPECT_EQ((Words{c.joining.address, c.joining.announce, c.joining.token_file}),
            (Words{"home:7", "me:9", "t"}));
  EXPECT_EQ(c.joining.nodes, 2u);
  EXPECT_EQ(c.launching.port, 8);
  EXPECT_EQ(c.launching.command, (Words{"./mine", "--help", "--"}));
  EXPECT_EQ(std::get<Command>(parse({"join", "[::1]:7"})).launching.command, Words{});
  EXPECT_EQ(std::get<Command>(parse({"join", "-", "--", "mine"})).joining.address, "-");
  EXPECT_THROW(parse({"join", "home:7", "sync.scheme=bsp", "mine"}), Error);
  EXPECT_EQ(std::get<Command>(parse({"node"})).verb, Verb::node);
}

TEST(CommandLine, A_launcher_that_listens_needs_no_nodes_of_its_own) {
  const auto c =
      std::get<Command>(parse({"run", "--listen", "7", "-n", "0", "--token-file", "t", "mine"}));
  EXPECT_EQ(c.launching.listen, "7");
  EXPECT_EQ(c.launching.own_nodes, 0u);
  EXPECT_EQ(c.overrides, Words{"cluster.secret_file=t"});
  EXPECT_FALSE(std::get<Command>(parse({"train", "a.toml", "--listen", "7"})).launching.own_nodes);
  Command local = std::get<Command>(parse({"run", "--port", "8", "mine"}));
  EXPECT_THROW(adapt_to_scheduler(local), Error);
}

TEST(CommandLine, A_running_job_is_named_by_its_file_its_name_or_its_folder) {
  EXPECT_EQ(std::get<Command>(parse({"join", "a.toml"})).job_file, "a.toml");
  const auto named = std::get<Command>(parse({"join", "mine"}));
  EXPECT_EQ(named.job_name, "mine");
  EXPECT_EQ(named.job_file, "");
  EXPECT_EQ(std::get<Command>(parse({"leave", "--out", "runs/a/1"})).config.folder, "runs/a/1");
  EXPECT_EQ(std::get<EarlyExit>(parse({"leave"})).status, 2);
}

TEST(CommandLine, The_arguments_of_train_may_come_in_any_order) {
  const auto parsed = parse({"train", "--quiet", "job.toml", "sync.scheme=ssp(3)", "--nodes", "4",
                             "train.epochs=2", "--out", "runs/x", "--workers", "2"});
  const Command& c = std::get<Command>(parsed);
  EXPECT_EQ(c.verb, Verb::train);
  EXPECT_EQ(c.job_file, "job.toml");
  EXPECT_EQ(c.config.folder, "runs/x");
  EXPECT_TRUE(c.config.output.quiet);
  EXPECT_EQ(c.overrides, (std::vector<std::string>{"sync.scheme=ssp(3)", "train.epochs=2",
                                                   "cluster.workers=2", "cluster.nodes=4"}));
}

TEST(CommandLine, A_run_is_resumed_from_its_own_folder_or_from_another) {
  const Command fresh = std::get<Command>(parse({"train", "job.toml"}));
  EXPECT_FALSE(fresh.config.resume);
  const Command own = std::get<Command>(parse({"train", "job.toml", "--resume"}));
  EXPECT_EQ(own.config.resume, "");
  const Command other = std::get<Command>(parse({"train", "--resume", "runs/x", "job.toml"}));
  EXPECT_EQ(other.config.resume, "runs/x");
  EXPECT_EQ(other.job_file, "job.toml");
  // The word after --resume is a setting, not a folder.
  const Command more =
      std::get<Command>(parse({"train", "job.toml", "--resume", "train.epochs=9"}));
  EXPECT_EQ(more.config.resume, "");
  EXPECT_EQ(more.overrides, std::vector<std::string>{"train.epochs=9"});
}

TEST(CommandLine, An_empty_name_in_a_query_is_not_an_absent_one) {
  const auto c = std::get<Command>(parse({"predict", "shop", "--user", "17", "--item", ""}));
  EXPECT_EQ(c.predicting.item, "");
  EXPECT_EQ(c.predicting.near, std::nullopt);
}

TEST(CommandLine, The_removed_command_tune_says_what_to_use) {
  const EarlyExit refusal = std::get<EarlyExit>(parse({"tune", "a.csv", "--time", "2h"}));
  EXPECT_EQ(refusal.status, 2);
  EXPECT_NE(refusal.text.find("GridSearchCV"), std::string::npos);
}

TEST(CommandLine, Runs_are_listed_or_deleted) {
  EXPECT_EQ(std::get<Command>(parse({"runs"})).verb, Verb::runs);
  const Command c = std::get<Command>(parse({"runs", "--delete", "a/1", "b/2"}));
  EXPECT_EQ(c.listing.remove, (std::vector<std::string>{"a/1", "b/2"}));
}

TEST(CommandLine, Inspect_takes_a_folder_and_the_fast_flag) {
  const Command c = std::get<Command>(parse({"inspect", "runs/x", "--fast"}));
  EXPECT_EQ(c.verb, Verb::inspect);
  EXPECT_EQ(c.inspecting.folder, "runs/x");
  EXPECT_TRUE(c.inspecting.fast);
}

TEST(CommandLine, Data_takes_an_optional_name_an_output_folder_and_a_seed) {
  const auto named = parse({"data", "wordnet", "--out", "x", "--seed", "3"});
  EXPECT_EQ(std::get<Command>(named).verb, Verb::data);
  EXPECT_EQ(std::get<Command>(named).data.name, "wordnet");
  EXPECT_EQ(std::get<Command>(named).data.out, "x");
  EXPECT_EQ(std::get<Command>(named).data.seed, 3u);
  EXPECT_EQ(std::get<Command>(parse({"data"})).data.name, "");
}

TEST(CommandLine, Sim_has_flags_for_the_network_node_speeds_and_stalls) {
  const auto parsed = parse({"sim", "job.toml", "--latency", "1ms", "--bandwidth", "1Gbit",
                             "--slow-node", "3:6x", "--slow-node", "1:2", "--cost-per-example",
                             "0.5ns", "--stall-chance", "0.1", "--spread", "0.3"});
  const Config& config = std::get<Command>(parsed).config;
  EXPECT_DOUBLE_EQ(config.simulation.latency, 1e-3);
  EXPECT_DOUBLE_EQ(config.simulation.bytes_per_second, 1.25e8);
  EXPECT_EQ(config.simulation.spread, 0.3);
  EXPECT_EQ(config.simulation.speeds, (std::vector<double>{1, 0.5, 1, 1.0 / 6}));
  EXPECT_EQ(config.simulation.ns_per_example, 0.5);
  EXPECT_EQ(config.faults.stall_chance, 0.1);
}

TEST(CommandLine, Invalid_arguments_give_status_2_and_an_unknown_command_gets_a_hint) {
  for (const auto& words :
       std::vector<std::vector<const char*>>{{},
                                             {"trian"},
                                             {"train"},
                                             {"train", "a.toml", "--nodes", "x"},
                                             {"train", "--bad"},
                                             {"sim", "a.toml", "--stall-chance", "2"}}) {
    const auto parsed = parse(words);
    ASSERT_TRUE(std::holds_alternative<EarlyExit>(parsed));
    EXPECT_EQ(std::get<EarlyExit>(parsed).status, 2);
  }
  EXPECT_EQ(std::get<EarlyExit>(parse({"trian"})).text,
            "hemiola: unknown command `trian`: did you mean `train`?\n");
  EXPECT_EQ(std::get<EarlyExit>(parse({"dance"})).text,
            "hemiola: unknown command `dance`; the commands are run, join, status, logs, "
            "leave, train, sim, options, data, export, predict, inspect, report, compare, runs\n");
}

TEST(CommandLine, Help_and_version_are_not_errors) {
  EXPECT_EQ(std::get<EarlyExit>(parse({"--help"})).status, 0);
  EXPECT_EQ(std::get<EarlyExit>(parse({"--version"})).text.substr(0, 8), "hemiola ");
  const std::string help = std::get<EarlyExit>(parse({"train", "--help"})).text;
  EXPECT_NE(help.find("--nodes"), std::string::npos);
  EXPECT_EQ(std::get<EarlyExit>(parse({"--help"})).text.find("node "), std::string::npos);
}

TEST(CommandLine, A_duration_without_a_unit_is_rejected) {
  EXPECT_THROW(parse({"sim", "a.toml", "--latency", "5"}), Error);
}

}  // namespace
}  // namespace hemiola
