#include "hemiola/launch/node_order.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

NodeOrder example() {
  NodeOrder order;
  order.settings = {{"sync.scheme", "ssp(3)", "job.toml:3"}, {"cluster.nodes", "3", "--nodes"}};
  order.name = "ratings";
  order.nodes = 3;
  order.user_program = true;
  order.environment = {{"RANK", "2"}, {"WORLD_SIZE", "3"}};
  order.flags.run_folder = "runs/x";
  order.flags.run_id = "0a1b2c3d";
  order.flags.quiet = true;
  order.flags.events_file = "events.jsonl";
  order.flags.faults.stall_chance = 0.25;
  order.flags.faults.throwing_node = 3, order.flags.faults.throwing_step = 40;
  order.flags.resume = {"runs/x/checkpoints/ckpt-000007", 6, 8, 7, 9};
  order.place = {NodeId{2}, "unix:/tmp/a", "here", "unix:/tmp/b", "secret"};
  order.place.store_socket = "/tmp/store";
  order.place.joins_later = true;
  order.place.instance = uint64_t{1} << 63 | 5;
  return order;
}

TEST(NodeOrder, Decoding_restores_every_field) {
  const NodeOrder order = example();
  const NodeOrder decoded = decode_order(encode(order));
  ASSERT_EQ(decoded.settings.size(), 2U);
  EXPECT_EQ(decoded.settings[0].key, "sync.scheme");
  EXPECT_EQ(decoded.settings[0].text, "ssp(3)");
  EXPECT_EQ(decoded.settings[0].where, "job.toml:3");
  EXPECT_EQ(decoded.name, "ratings");
  EXPECT_EQ(decoded.nodes, 3U);
  EXPECT_TRUE(decoded.user_program);
  EXPECT_EQ(decoded.environment, order.environment);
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
  EXPECT_EQ(decoded.place.host, "here");
  EXPECT_EQ(decoded.place.rendezvous, "unix:/tmp/b");
  EXPECT_EQ(decoded.place.secret, "secret");
  EXPECT_EQ(decoded.place.store_socket, "/tmp/store");
  EXPECT_TRUE(decoded.place.joins_later);
  EXPECT_EQ(decoded.place.instance, uint64_t{1} << 63 | 5);
}

TEST(NodeOrder, A_truncated_order_is_rejected) {
  const Bytes whole = encode(example());
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_THROW(decode_order(whole.slice(0, size)), Error) << size;
  }
}

}  // namespace
}  // namespace hemiola
