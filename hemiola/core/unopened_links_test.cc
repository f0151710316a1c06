#include "hemiola/core/unopened_links.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

using Sent = std::vector<std::pair<uint32_t, Kind>>;

Sent receivers_and_kinds(const Outbox& out) {
  Sent all;
  for (const Outbox::Send& send : out.sends) all.emplace_back(send.to.value, send.kind);
  return all;
}

TEST(UnopenedLinks, Messages_wait_in_order_until_their_link_is_up) {
  UnopenedLinks links;
  links.reset({NodeId{2}});
  Outbox out;
  out.send(NodeId{2}, Kind::ready, {});
  out.send(NodeId{1}, Kind::start, {});
  out.send(NodeId{2}, Kind::finished, {});
  EXPECT_EQ(links.hold_back(out.sends, 0), std::vector{NodeId{2}});
  EXPECT_EQ(receivers_and_kinds(out), (Sent{{1, Kind::start}}));

  out.clear();
  links.release(NodeId{2}, out.sends);
  out.send(NodeId{2}, Kind::end, {});
  EXPECT_TRUE(links.hold_back(out.sends, 2).empty());
  EXPECT_EQ(receivers_and_kinds(out),
            (Sent{{2, Kind::ready}, {2, Kind::finished}, {2, Kind::end}}));
}

TEST(UnopenedLinks, Messages_of_an_earlier_membership_are_dropped) {
  UnopenedLinks links;
  links.reset({NodeId{2}});
  Outbox out;
  out.send(NodeId{2}, Kind::ready, {});
  EXPECT_EQ(links.hold_back(out.sends, 0).size(), 1u);
  links.reset({NodeId{2}});
  links.release(NodeId{2}, out.sends);
  EXPECT_TRUE(out.sends.empty());
}

}  // namespace
}  // namespace hemiola
