#include "hemiola/control/messages.h"

#include <gtest/gtest.h>

namespace hemiola::fleet {
namespace {

TEST(FleetMessages, Only_a_whole_message_of_this_version_is_decoded) {
  const Membership membership{Generation{3}, {{NodeId{1}, "a/1", 2}}};
  const Message examples[] = {
      Welcome{"id", "runs/a", "/home", "mark", seconds(1), true},
      Status{.machine = 1, .probes = {{2, true}}, .processes = {{.instance = 3}}},
      Orders{1, membership, 2, {{2, 3, {"tcp:a:1"}}}, {{4, "startup", 'e', 15, true}}},
      Dismissal{1, "why"},
      Proposal{1, Generation{2}, membership},
      Printed{"a", "b", "c"},
      LinkRequest{1, 2, 3},
      Segment{1, 2, 3, 4, "bytes", true},
      Offer{1, "model", {{"a", 2}}, "{}"},
      Chunk{"bytes"},
      Answer{1, true, "error"},
      SavedAttempt{1, "startup", 2, membership, {{3, "host"}}},
      HostSetup{"token", "key", "name"},
      Listing{{{"a/b", 1, 2, 0644}}},
      Fetch{{{1, 2}}},
      Departure{},
      JobProgress{{.loss = 0.5, .step = 3}, true, {{1, 0.5, 1e6, "why"}}}};
  static_assert(std::extent_v<decltype(examples)> == std::variant_size_v<Message>);
  for (const Message& message : examples) {
    SCOPED_TRACE(message.index());
    const Bytes bytes = encode_message(message);
    std::string text = as_text(bytes);
    EXPECT_EQ(as_text(encode_message(decode_message(bytes).value())), text);
    for (size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(decode_message(bytes.slice(0, size)));
    EXPECT_FALSE(decode_message(Bytes::copy_of(text + "x")));
    ++text[0];
    EXPECT_FALSE(decode_message(Bytes::copy_of(text)));
  }
}

TEST(FleetMessages, A_status_carries_what_the_policy_needs_to_judge_an_end) {
  const NodeReport report{.advanced = true,
                          .outcome = NodeOutcome{kRetryStatus, ErrorCode::state_lost, "why"},
                          .last_work = {{{"block 3", "detail"}}, 7}};
  const std::string text =
      as_text(encode_message(Status{.processes = {{.report = report, .exit_code = 9}}}));
  const ProcessState state = decode_as<Status>(text).value().processes.at(0);
  EXPECT_EQ(state.ending(), Ending::unavailable);
  EXPECT_TRUE(state.report.advanced && state.reported(ErrorCode::state_lost));
  EXPECT_EQ(state.exit_code, 9);
  EXPECT_EQ(state.report.last_work.items.at(0).detail, report.last_work.items.at(0).detail);
  EXPECT_EQ(state.report.last_work.loop_end, report.last_work.loop_end);
  EXPECT_EQ(state.report.last_work.in_collective, report.last_work.in_collective);
  EXPECT_FALSE(decode_as<Orders>(text));
}

}  // namespace
}  // namespace hemiola::fleet
