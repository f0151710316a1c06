#include "hemiola/launch/node_order.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

NodeOrder example() {
  NodeOrder order;
  order.job = make_job({"sync.scheme=ssp(3)", "sync.tables.factors=bsp", "cluster.nodes=3"});
  order.flags.out = "runs/x";
  order.flags.mark = "0a1b2c3d";
  order.flags.quiet = true;
  order.flags.stall_chance = 0.25;
  order.place.instance = uint64_t{1} << 63 | 5;
  order.flags.throwing_node = 3, order.flags.throwing_step = 40;
  order.flags.resume = {"runs/x/checkpoints/ckpt-000007", 6, 8, 7, 9};
  order.place = {NodeId{2}, "unix:/tmp/a", "here", "unix:/tmp/b", "secret"};
  return order;
}

TEST(NodeOrder, What_was_told_is_what_is_heard) {
  const NodeOrder order = example();
  const NodeOrder heard = decode_order(encode(order));
  EXPECT_EQ(heard.job.values, order.job.values);
  EXPECT_EQ(heard.flags.out, "runs/x");
  EXPECT_EQ(heard.flags.mark, "0a1b2c3d");
  EXPECT_TRUE(heard.flags.quiet);
  EXPECT_EQ(heard.flags.stall_chance, 0.25);
  EXPECT_EQ(heard.place.instance, order.place.instance);
  EXPECT_EQ(heard.flags.throwing_node, 3u);
  EXPECT_EQ(heard.flags.throwing_step, 40u);
  EXPECT_EQ(heard.flags.resume.path, "runs/x/checkpoints/ckpt-000007");
  EXPECT_EQ(heard.flags.resume.epoch, 6U);
  EXPECT_EQ(heard.flags.resume.planned_workers, 8U);
  EXPECT_EQ(heard.flags.resume.number, 7U);
  EXPECT_EQ(heard.flags.resume.last, 9U);
  EXPECT_EQ(heard.place.self, NodeId{2});
  EXPECT_EQ(heard.place.listen, "unix:/tmp/a");
  EXPECT_EQ(heard.place.host, "here");
  EXPECT_EQ(heard.place.rendezvous, "unix:/tmp/b");
  EXPECT_EQ(heard.place.secret, "secret");
}

TEST(NodeOrder, A_cut_off_order_is_refused) {
  const Bytes whole = encode(example());
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_THROW(decode_order(whole.slice(0, size)), Error) << size;
  }
}

}  // namespace
}  // namespace hemiola
