#include "hemiola/storage/checkpoint.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/storage/checkpoint_for_test.h"
#include "hemiola/storage/checkpoint_reader.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;
using test::Fault;
using test::FaultyDisk;
using test::TempFolder;

std::optional<GoodCheckpoint> newest(const std::string& folder) {
  return newest_good(folder, [](const std::string&) {});
}

std::vector<uint32_t> sequences(const std::string& folder) {
  std::vector<uint32_t> found;
  for (const CheckpointPlace& place : checkpoints_in(folder)) found.push_back(place.sequence);
  return found;
}

// Expects that the checkpoint has every row, with the values of the manifest's epoch.
void expect_rows_of_one_epoch(const GoodCheckpoint& good) {
  const CheckpointReader reader(good);
  const Manifest& m = good.manifest;
  EXPECT_EQ(m.progress_log->pass(), 2 * m.epoch());
  for (uint32_t t = 0; t < m.tables.size(); ++t) {
    std::vector<float> row(m.tables[t].row_length());
    for (uint32_t k = 0; k < m.tables[t].rows; ++k) {
      reader.row(TableId{t}, Key{k}, row);
      const std::vector<float> expected(row.size(), CheckpointedJob::value(k, m.epoch()));
      ASSERT_EQ(row, expected) << t << " " << k;
    }
  }
}

TEST(Checkpoint, Every_epoch_writes_a_checkpoint_and_the_last_two_are_kept) {
  for (const uint32_t nodes : {1U, 2U, 5U}) {
    const TempFolder folder;
    const std::string place = folder.path("run/checkpoints");
    CheckpointedJob job(place, nodes, disk(), {}, /*separate_disks=*/nodes == 5);
    for (uint32_t e = 1; e <= 4; ++e) {
      job.epoch();
      const auto good = newest(place);
      ASSERT_TRUE(good);
      EXPECT_EQ(good->manifest.epoch(), e);
      EXPECT_EQ(good->manifest.nodes, nodes);
      EXPECT_EQ(good->manifest.examples, 10U);
      expect_rows_of_one_epoch(*good);
    }
    EXPECT_EQ(sequences(place), (std::vector<uint32_t>{3, 4}));
    EXPECT_TRUE(names_in(place + "1").empty());
    EXPECT_EQ(names_in(place + "/ckpt-000004").size(), 2 * nodes + 1);
    EXPECT_EQ(job.checkpoints[0]->state().totals.written, 4U);
    EXPECT_GT(job.checkpoints[0]->state().totals.bytes, 4U * 4 * (23 * 6 + 5 * 2));
    EXPECT_TRUE(job.logged.empty()) << job.logged[0];
  }
}

// After each of these crashes the job must be able to resume from a whole epoch, and not from an
// earlier one than before the crash.
class Crash : public testing::TestWithParam<uint32_t> {};

uint64_t disk_calls_per_checkpoint(uint32_t nodes) {
  const TempFolder folder;
  const FaultyDisk faulty({});
  CheckpointedJob job(folder.path("c"), nodes, faulty);
  job.epoch();
  return faulty.calls();
}

TEST_P(Crash, A_good_checkpoint_loads_after_a_crash_at_any_disk_call) {
  const uint32_t nodes = GetParam();
  const uint64_t calls = disk_calls_per_checkpoint(nodes) + 12;  // includes the removal of old ones
  bool loaded_old = false, loaded_new = false;
  for (uint64_t at = 0; at < calls; ++at) {
    for (uint64_t seed = 0; seed < 2; ++seed) {
      const TempFolder folder;
      const FaultyDisk fault_free({});
      CheckpointedJob job(folder.path("c"), nodes, fault_free);
      job.epoch();
      job.epoch();
      const FaultyDisk faulty({.at = at, .fault = Fault::crash, .seed = seed});
      CheckpointedJob faulty_job(folder.path("c"), nodes, faulty);
      faulty_job.progress_log = job.progress_log;
      faulty_job.epoch();
      if (seed > 0) faulty.lose_power();
      const auto good = newest(folder.path("c"));
      ASSERT_TRUE(good) << at;
      expect_rows_of_one_epoch(*good);
      ASSERT_GE(good->manifest.epoch(), 2U) << at;
      (good->manifest.epoch() == 2 ? loaded_old : loaded_new) = true;
      // The next run writes its checkpoints beside what the crash left, and removes that.
      CheckpointedJob next(folder.path("c"), nodes, fault_free);
      next.progress_log = *good->manifest.progress_log;
      next.epoch();
      next.epoch();
      ASSERT_TRUE(next.logged.empty()) << next.logged[0];
      ASSERT_EQ(newest(folder.path("c"))->manifest.epoch(), good->manifest.epoch() + 2);
      ASSERT_EQ(sequences(folder.path("c")).size(), 2U) << at;
    }
  }
  EXPECT_TRUE(loaded_old && loaded_new);
}

TEST_P(Crash, A_full_disk_at_any_call_causes_only_a_warning_and_leaves_a_good_checkpoint) {
  const uint32_t nodes = GetParam();
  const uint64_t calls = disk_calls_per_checkpoint(nodes);
  for (const Fault fault : {Fault::full, Fault::stays_full}) {
    for (uint64_t at = 0; at < calls; ++at) {
      const TempFolder folder;
      const FaultyDisk fault_free({});
      CheckpointedJob job(folder.path("c"), nodes, fault_free);
      job.epoch();
      const FaultyDisk faulty({.at = at, .fault = fault});
      CheckpointedJob faulty_job(folder.path("c"), nodes, faulty);
      faulty_job.progress_log = job.progress_log;
      faulty_job.epoch();
      const CheckpointTotals totals = faulty_job.checkpoints[0]->state().totals;
      const auto good = newest(folder.path("c"));
      ASSERT_TRUE(good) << at;
      expect_rows_of_one_epoch(*good);
      // If every call fails from now on, the failed checkpoint cannot be removed either.
      if (totals.written == 1 || fault == Fault::full) {
        EXPECT_EQ(good->manifest.epoch(), totals.written + 1) << at;
      }
      EXPECT_EQ(totals.written + totals.failed, 1U) << at;
      // No node may consider a complete checkpoint failed, because the job would then write its
      // last one again and again.
      EXPECT_EQ(faulty_job.logged.empty(), totals.failed == 0) << at;
      for (const std::string& line : faulty_job.logged) {
        EXPECT_TRUE(
            line.starts_with("the checkpoint of epoch 2 was not written, but training continues: "))
            << line;
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Nodes, Crash, testing::Values(1U, 3U));

TEST(Checkpoint, A_damaged_checkpoint_is_reported_once_and_the_previous_one_is_used) {
  const TempFolder folder;
  const std::string place = folder.path("c");
  CheckpointedJob job(place, 2);
  job.epoch();
  job.epoch();
  const std::string last = place + "/ckpt-000002";
  for (const std::string& name : names_in(last)) {
    const std::string path = last + "/" + name;
    const std::string intact = folder.read("c/ckpt-000002/" + name);
    const auto warning = [&] {
      std::vector<std::string> lines;
      const auto good = newest_good(place, [&](const std::string& why) { lines.push_back(why); });
      EXPECT_TRUE(good && good->manifest.epoch() == 1) << name;
      EXPECT_EQ(lines.size(), 1U);
      return lines.empty() ? "" : lines[0];
    };
    for (const size_t at : {size_t{0}, intact.size() / 2, intact.size() - 1}) {
      std::string flipped = intact;
      flipped[at] = static_cast<char>(flipped[at] ^ 4);
      folder.write("c/ckpt-000002/" + name, flipped);
      EXPECT_NE(warning().find(path), std::string::npos) << warning();
      folder.write("c/ckpt-000002/" + name, intact.substr(0, at));
      EXPECT_NE(warning().find(path), std::string::npos) << warning();
    }
    fs::remove(path);
    EXPECT_NE(warning().find(name), std::string::npos) << warning();
    folder.write("c/ckpt-000002/" + name, intact);
    EXPECT_EQ(newest(place)->manifest.epoch(), 2U);
  }
}

// A frozen node may wake, and write its part under the abandoned checkpoint's number.
TEST(Checkpoint, The_number_of_an_abandoned_checkpoint_is_not_reused) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("c"), 2);
  job.epoch();
  remove_checkpoint(newest(folder.path("c"))->path, disk());
  job.epoch();
  EXPECT_EQ(newest(folder.path("c"))->manifest.sequence, 2U);
}

TEST(Checkpoint, A_late_node_gets_its_report_although_the_leader_has_since_written_one_alone) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("c"), 2);
  test::TransferNodes nodes(2);
  const std::vector<Member>& members = nodes.membership.members;
  nodes.run([&](uint32_t rank, WorkerPort& port) {
    const auto write = [&](Checkpoints::Plan plan) {
      Manifest manifest;
      manifest.progress_log = ProgressLog();
      job.checkpoints[rank]->begin(std::move(plan), manifest, {}, port);
      port.sleep(seconds(1));
    };
    if (rank == 1) port.sleep(seconds(3));
    write({.number = 1, .generation = Generation{1}, .members = members, .rank = rank});
    if (rank == 0) write({.number = 2, .members = {members[0]}});
    EXPECT_FALSE(job.checkpoints[rank]->is_busy());
  });
}

TEST(Checkpoint, A_node_that_cannot_write_its_rows_is_named_and_the_previous_checkpoint_stays) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("c"), 3, disk(), {.keep = 1}, /*separate_disks=*/true);
  job.epoch();
  fs::remove(folder.path("c2"));
  folder.write("c2", "no folder");
  job.epoch();
  ASSERT_EQ(job.logged.size(), 1U);
  EXPECT_NE(job.logged[0].find("node 2 on "), std::string::npos) << job.logged[0];
  EXPECT_FALSE(job.checkpoints[0]->state().needs_other_collector);
  EXPECT_EQ(sequences(folder.path("c")), std::vector<uint32_t>{1});
  EXPECT_TRUE(names_in(folder.path("c1")).empty());
}

}  // namespace
}  // namespace hemiola
