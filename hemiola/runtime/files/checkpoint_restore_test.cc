#include "hemiola/runtime/files/checkpoint_restore.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "hemiola/io/files_for_test.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/storage/checkpoint_for_test.h"

namespace hemiola::runtime {
namespace {

using test::TempFolder;

GoodCheckpoint newest(const std::string& folder) {
  return *newest_good(folder, [](const std::string&) {});
}

TEST(CheckpointRestore, A_checkpoint_can_be_restored_on_any_number_of_nodes) {
  for (const uint32_t writers : {1U, 3U, 4U}) {
    const TempFolder folder;
    CheckpointedJob job(folder.path("c"), writers);
    job.epoch();
    const CheckpointReader checkpoint(newest(folder.path("c")));
    for (const uint32_t readers : {1U, 2U, 6U}) {
      uint32_t rows_read = 0;
      for (uint32_t n = 0; n < readers; ++n) {
        const auto set = test_tables(CheckpointedJob::shapes(), n, readers);
        restore_tables(checkpoint, *set);
        for (uint32_t t = 0; t < set->size(); ++t) {
          for_each_owned_row(*set, t, [&](Key key, std::span<const float> row) {
            ++rows_read;
            for (const float value : row) ASSERT_EQ(value, CheckpointedJob::value(key.value, 1));
          });
        }
      }
      EXPECT_EQ(rows_read, 28U);
    }
  }
}

// Returns the part that node `self` holds of a table in which each row has one backup.
std::unique_ptr<TableSet> table_with_backup(uint32_t self, uint32_t nodes,
                                            const std::string& placement) {
  TableOptions options;
  options.spec.name = "t";
  options.spec.rows = 50;
  options.spec.row_length = 3;
  options.spec.init = {Initialiser::Kind::uniform, -1, 1, 0, 5};
  options.placement = parse_placement(placement);
  return std::make_unique<TableSet>(TableSetup{.tables = {options}, .copies = 2},
                                    Place{NodeId{self}, nodes, 1});
}

TEST(CheckpointRestore, Rows_are_restored_to_their_owners_and_backups_whichever_shard_holds_them) {
  const TempFolder folder;
  const std::string path = folder.path("c/ckpt-000001");
  std::filesystem::create_directories(path);
  GoodCheckpoint good{path, {}};
  good.manifest.nodes = 2;
  good.manifest.tables = {{"t", 50, 3, 0, {}, {}, {}}};
  // Node 0 owns rows 0 .. 9 and 30 .. 49, node 1 the others.
  for (uint32_t n = 0; n < 2; ++n) {
    std::vector<uint32_t> keys;
    std::vector<float> rows;
    for (uint32_t k = 0; k < 50; ++k) {
      if ((k < 10 || k >= 30) != (n == 0)) continue;
      keys.push_back(k);
      rows.insert(rows.end(), 3, static_cast<float>(k));
    }
    SafetensorsWriter file(
        path + "/" + shard_name("t", n),
        {{"keys", DType::u32, {keys.size()}}, {"values", DType::f32, {keys.size(), 3}}});
    file.write(std::span<const uint32_t>(keys));
    file.write(std::span<const float>(rows));
    file.commit();
    good.manifest.tables[0].shards.push_back(
        {{shard_name("t", n), file.bytes(), file.crc32()}, static_cast<uint32_t>(keys.size())});
  }
  const CheckpointReader checkpoint(good);
  for (const char* placement : {"static", "relocate", "replicate"}) {
    std::vector<int> copies(50);
    for (uint32_t n = 0; n < 3; ++n) {
      const auto set = table_with_backup(n, 3, placement);
      restore_tables(checkpoint, *set);
      for (const auto& [id, version, view] : set->partition_copies(TableId{0})) {
        for (uint32_t i = 0; i < view.rows; ++i) {
          ++copies.at(view.key(i).value);
          EXPECT_EQ(view.row(i)[2], static_cast<float>(view.key(i).value));
        }
      }
    }
    EXPECT_EQ(copies, std::vector<int>(50, 2));
  }
}

// The resumed run must give exactly the same values as an uninterrupted one, which shows that the
// optimizer's state was restored.
TEST(CheckpointRestore, Tables_resume_with_their_optimizers_state_on_another_number_of_nodes) {
  for (const size_t rows : {0, 3000}) {
    SCOPED_TRACE(rows);
    RowOptimizer optimizer = adagrad(0.5F);
    int epochs = 4;
    std::vector<uint64_t> ids;
    for (uint64_t i = 0; i < 200; ++i) ids.push_back(rows > 0 ? 15 * i : mix(i));
    const auto trained = [&](const Config& config) {
      std::vector<float> values(2 * ids.size());
      simulate(config, [&](hemiola::Run& run) {
        const Table table = run.table("t", {.rows = rows, .dim = 2, .optimizer = optimizer});
        for (const int epoch : run.epochs(epochs)) {
          if (run.id() == 0) table.push(ids, std::vector<float>(values.size(), 1.0F + epoch));
          run.barrier();
        }
        run.once([&] {
          const Pulled pulled = table.pull(ids);
          for (size_t i = 0; i < ids.size(); ++i) std::ranges::copy(pulled[i], &values[2 * i]);
        });
      });
      return values;
    };
    const std::vector<float> expected = trained(silent());
    const TempFolder folder;
    epochs = 2;
    trained(in_folder(folder, {.nodes = 3, .scheme = "bsp"}));
    epochs = 4;
    const Config later = resuming(in_folder(folder, {.nodes = 2, .scheme = "bsp"}));
    EXPECT_EQ(trained(later), expected);
    optimizer = sgd(0.5F);
    expect_error(ErrorCode::incompatible, [&] { trained(later); });
  }
}

TEST(CheckpointRestore, A_saved_model_restores_only_its_values_when_the_optimizer_differs) {
  const TempFolder folder;
  TestTable items = example_sparse_table(20);
  hemiola::save_model(folder.path("model"), {}, {items}, 2);
  items.optimizer = {};
  const CheckpointReader model({folder.path("model"), read_manifest(folder.path("model"))},
                               test_data({items}));
  const auto set = initial_tables({items}, 0, 1);
  restore_tables(model, *set);
  size_t rows = 0;
  for_each_owned_row(*set, 0, [&](Key key, std::span<const float> row) {
    ++rows;
    EXPECT_EQ(key.value, items.ids.at(static_cast<size_t>(row[0])));
    EXPECT_EQ(row[3], 0);
  });
  EXPECT_EQ(rows, 20U);
}

TEST(CheckpointRestore, A_different_optimizer_is_named_in_the_error) {
  Manifest m;
  m.sequence = 1;
  m.tables = {{"items", 0, 2, 2, {}, {}, {}, "adam"}};
  EXPECT_EQ(
      test::error_of([&] { require_fits(m, test_data({example_sparse_table(1)})); }),
      "table `items` has the optimizer `adam` in the checkpoint, but the optimizer `adagrad` "
      "here; declare the same optimizer, or start from the values of a saved model with --resume "
      "RUN/model");
}

TEST(CheckpointRestore, A_checkpoint_with_a_duplicate_row_is_rejected) {
  const TempFolder folder;
  const std::vector<uint32_t> keys = {1, 1};
  const std::vector<float> rows = {0, 0};
  SafetensorsWriter file(folder.path("t.0.safetensors"),
                         {{"keys", DType::u32, {2}}, {"values", DType::f32, {2, 1}}});
  file.write(std::span<const uint32_t>(keys));
  file.write(std::span<const float>(rows));
  file.commit();
  GoodCheckpoint good{folder.path(""), {}};
  good.manifest.tables = {
      {"t", 2, 1, 0, {}, {}, {{{"t.0.safetensors", file.bytes(), file.crc32()}, 2}}}};
  EXPECT_NE(
      test::error_of([&] { CheckpointReader reader(good); }).find("the row 1, which occurs twice"),
      std::string::npos);
}

TEST(CheckpointRestore, Table_shapes_must_match_except_for_data_dependent_rows_and_warm_starts) {
  Manifest m;
  m.sequence = 1;
  m.tables = {{"users", 5, 4, 4, {}, {}, {}}};
  const auto error_for_shape = [&](uint32_t rows, uint32_t floats) {
    return test::error_of([&] { require_fits(m, {{{{"users", rows, floats, 4, {}}, {}, {}}}}); });
  };
  EXPECT_EQ(error_for_shape(5, 8), "no error");
  EXPECT_EQ(error_for_shape(6, 8),
            "the checkpoint belongs to another model or other data: in the checkpoint "
            "table `users` has 5 rows of 4 + 4 floats, but in this job "
            "table `users` has 6 rows of 4 + 4 floats");
  m.tables[0].kinds = {{"user", 5}};  // these rows depend on the data, so there may be more
  const JobTable more{{"users", 6, 8, 4, {}}, {{"user", 6}}, {}},
      longer{{"users", 5, 9, 4, {}}, {{"user", 5}}, {}};
  EXPECT_EQ(test::error_of([&] { require_fits(m, {{more}}); }), "no error");
  EXPECT_NE(test::error_of([&] { require_fits(m, {{longer}}); }), "no error");
  m.sequence = 0;  // a saved model, from which a warm start needs only the values
  EXPECT_EQ(test::error_of([&] { require_fits(m, {{longer}}); }), "no error");
}

TEST(CheckpointRestore, The_resume_plan_says_how_much_is_restored_and_why) {
  const auto plan = [](const std::vector<std::string>& then, const std::vector<std::string>& now) {
    const EngineSettings writer = settings_of({.settings = then});
    Manifest manifest{
        .nodes = writer.nodes(), .workers = writer.workers(), .averages = writer.averages()};
    manifest.sequence = 1;
    manifest.tables.resize(1);
    for (const auto& [key, value] : writer.values()) manifest.settings[key] = value;
    return resume_plan(manifest, settings_of({.settings = now}).config());
  };
  const std::string allreduce = "sync.scheme=allreduce";
  EXPECT_EQ(plan({}, {}).text, "");
  const Manifest saved_model{.nodes = 1};
  EXPECT_EQ(resume_plan(saved_model, settings_of({.settings = {"cluster.nodes=3"}}).config()).text,
            "");
  EXPECT_EQ(plan({"cluster.nodes=4"}, {"cluster.nodes=3"}).text,
            "4 nodes wrote the checkpoint, 3 nodes read it");
  EXPECT_EQ(plan({allreduce, "cluster.nodes=2"}, {allreduce, "cluster.nodes=2"}).scope,
            RestoreScope::all);
  const ResumePlan fewer = plan({allreduce, "cluster.nodes=4"}, {allreduce, "cluster.nodes=3"});
  EXPECT_EQ(fewer.scope, RestoreScope::model);
  EXPECT_EQ(fewer.text,
            "the checkpoint has the replicas of 4 workers, but now there are 3: every replica "
            "starts from their mean");
  const ResumePlan same_workers =
      plan({allreduce, "cluster.nodes=2", "cluster.workers=2"}, {allreduce, "cluster.nodes=4"});
  EXPECT_EQ(same_workers.scope, RestoreScope::replicas);
  const ResumePlan other =
      plan({allreduce, "cluster.nodes=2"}, {"sync.scheme=gossip", "cluster.nodes=2"});
  EXPECT_EQ(other.scope, RestoreScope::model);
  EXPECT_EQ(other.text,
            "sync.scheme has changed: every replica starts from the mean of the saved replicas");
  EXPECT_EQ(plan({"cluster.nodes=2"}, {allreduce, "cluster.nodes=2"}).scope, RestoreScope::model);
  EXPECT_EQ(plan({allreduce}, {}).scope, RestoreScope::all);
}

TEST(CheckpointRestore, Resuming_with_a_replica_of_another_size_is_refused) {
  const test::TempFolder folder;
  const auto with_size = [](size_t size) {
    return [size](hemiola::Run& run) {
      std::vector<float> replica(size);
      run.replica("replica", replica);
      for ([[maybe_unused]] const int epoch : run.epochs(1)) run.step();
      run.finish();
    };
  };
  const Config job = in_folder(folder, {.nodes = 2});
  simulate(job, with_size(300));
  // Both sizes take two rows of the replica's table.
  expect_error(ErrorCode::incompatible, [&] { simulate(resuming(job), with_size(500)); });
}

TEST(CheckpointRestore, A_program_is_told_that_its_replicas_restart_from_their_mean) {
  const test::TempFolder folder;
  const auto work = [](hemiola::Run& run) {
    run.table("t", {.rows = 4});
    for ([[maybe_unused]] const int epoch : run.epochs(5 - run.workers())) run.step();
  };
  simulate(in_folder(folder, {.nodes = 3, .scheme = "local(2)"}), work);
  Config config = resuming(in_folder(folder, {.nodes = 2, .scheme = "local(2)"}));
  std::vector<TextOutput> printed;
  collect(config, printed);
  simulate(config, work);
  EXPECT_TRUE(std::ranges::any_of(printed, [](const TextOutput& output) {
    return output.text.contains("starts from their mean");
  }));
}

TEST(CheckpointRestore, A_checkpoint_of_a_program_with_other_state_is_refused) {
  const test::TempFolder folder;
  const auto with = [](const std::string& name, auto initial) {
    return [=](hemiola::Run& run) {
      auto variable = initial;
      run.state(name, variable);
      for ([[maybe_unused]] const int epoch : run.epochs(1)) ++variable;
    };
  };
  simulate(in_folder(folder), with("a", 0));
  expect_error("no state `b`", [&] { simulate(resuming(in_folder(folder)), with("b", 0)); });
  expect_error("8 bytes", [&] { simulate(resuming(in_folder(folder)), with("a", 0.0)); });
}

TEST(CheckpointRestore,
     A_checkpoint_from_before_0_5_is_refused_with_the_advice_to_start_from_the_model) {
  const TempFolder folder, next;
  simulate(in_folder(folder), Counting{.epochs = 1});
  GoodCheckpoint checkpoint = newest(folder.path("run/checkpoints"));
  checkpoint.manifest.position_file = {};
  std::ofstream(checkpoint.path + "/manifest.json") << to_json(checkpoint.manifest);

  const auto resume = [&] { simulate(resuming(in_folder(folder)), Counting()); };
  expect_error(ErrorCode::incompatible, resume);
  expect_error("/model", resume);
  simulate(in_folder(next, {.resume = folder.path("run/model")}), Counting{.epochs = 1});
  EXPECT_EQ(saved_values(next, "exact").at(0), 16);
}

}  // namespace
}  // namespace hemiola::runtime
