#include "hemiola/control/startup_message.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

StartupMessage example() {
  StartupMessage startup;
  startup.settings = {{"sync.scheme", "ssp(3)", "job.toml:3"}, {"cluster.nodes", "3", "--nodes"}};
  startup.nodes = 3;
  startup.user_program = true;
  startup.restarts = 5;
  startup.thread_count = "4";
  startup.flags.run_folder = "runs/x";
  startup.flags.run_id = "0a1b2c3d";
  startup.flags.quiet = true;
  startup.flags.events_file = "events.jsonl";
  startup.flags.faults.stall_chance = 0.25;
  startup.flags.faults.throwing_node = 3, startup.flags.faults.throwing_step = 40;
  startup.flags.resume = {"runs/x/checkpoints/ckpt-000007", 6, 8, 7, 9};
  startup.place = {NodeId{2}, "here", "unix:/tmp/b", "secret", "unix:/tmp/a"};
  startup.place.store_socket = "/tmp/store";
  startup.place.agent = "unix:/tmp/agent";
  startup.flags.next_checkpoint = 10;
  startup.place.joins_later = true;
  startup.place.instance = uint64_t{1} << 63 | 5;
  return startup;
}

TEST(StartupMessage, The_id_of_a_run_cannot_lead_out_of_the_folder_of_checkpoints) {
  StartupMessage startup = example();
  startup.flags.run_id = "0/../../";
  EXPECT_THROW(decode_startup_message(encode(startup)), Error);
}

TEST(StartupMessage, Decoding_restores_every_field) {
  const StartupMessage startup = example();
  const StartupMessage decoded = decode_startup_message(encode(startup));
  ASSERT_EQ(decoded.settings.size(), 2U);
  EXPECT_EQ(decoded.settings[0].key, "sync.scheme");
  EXPECT_EQ(decoded.settings[0].text, "ssp(3)");
  EXPECT_EQ(decoded.settings[0].where, "job.toml:3");
  EXPECT_EQ(decoded.nodes, 3U);
  EXPECT_TRUE(decoded.user_program);
  EXPECT_EQ(decoded.restarts, 5U);
  EXPECT_EQ(decoded.thread_count, "4");
  EXPECT_EQ(decoded.flags.run_folder, "runs/x");
  EXPECT_EQ(decoded.flags.run_id, "0a1b2c3d");
  EXPECT_TRUE(decoded.flags.quiet);
  EXPECT_EQ(decoded.flags.events_file, "events.jsonl");
  EXPECT_EQ(decoded.flags.faults.stall_chance, 0.25);
  EXPECT_EQ(decoded.flags.faults.throwing_node, 3u);
  EXPECT_EQ(decoded.flags.faults.throwing_step, 40u);
  EXPECT_EQ(decoded.flags.resume.path, "runs/x/checkpoints/ckpt-000007");
  EXPECT_EQ(decoded.flags.resume.epoch, 6U);
  EXPECT_EQ(decoded.flags.resume.planned_workers, 8U);
  EXPECT_EQ(decoded.flags.resume.number, 7U);
  EXPECT_EQ(decoded.flags.resume.last, 9U);
  EXPECT_EQ(decoded.place.self, NodeId{2});
  EXPECT_EQ(decoded.place.listen, "unix:/tmp/a");
  EXPECT_EQ(decoded.place.address, "here");
  EXPECT_EQ(decoded.place.rendezvous, "unix:/tmp/b");
  EXPECT_EQ(decoded.place.secret, "secret");
  EXPECT_EQ(decoded.place.store_socket, "/tmp/store");
  EXPECT_EQ(decoded.place.agent, "unix:/tmp/agent");
  EXPECT_EQ(decoded.flags.next_checkpoint, 10U);
  EXPECT_TRUE(decoded.place.joins_later);
  EXPECT_EQ(decoded.place.instance, uint64_t{1} << 63 | 5);
}

TEST(StartupMessage, A_truncated_message_is_rejected) {
  const Bytes whole = encode(example());
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_THROW(decode_startup_message(whole.slice(0, size)), Error) << size;
  }
}

}  // namespace
}  // namespace hemiola
