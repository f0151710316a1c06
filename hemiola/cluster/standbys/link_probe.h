// Measures the link to another node, which sends back whatever it gets. Both directions are thus
// busy at once, as in an all-reduce, and the echoes arrive at the rate of the slower one.
//
// A few small messages give the round trip. Bursts then grow until one lasts long enough for TCP's
// slow start not to matter.
#pragma once

#include <optional>

#include "hemiola/cluster/messages.h"
#include "hemiola/core/state_machine.h"

namespace hemiola::standbys {

class LinkProbe {
 public:
  // It gives up after this time, and reports the rate so far.
  static constexpr Duration kPatience = seconds(10);

  // Abandons any earlier measurement.
  void begin(NodeId peer, Instant now, Outbox& out);
  // These two return the result when there is one.
  std::optional<LinkMeasured> on_echo(const Envelope& echo, Instant now, Outbox& out);
  std::optional<LinkMeasured> on_tick(Instant now);

 private:
  void send_burst(uint32_t pieces, Instant now, Outbox& out);

  std::optional<LinkMeasured> result_;  // while it measures
  uint32_t pings_ = 0;
  uint32_t burst_ = 0;  // its number, with which its messages begin
  uint32_t pieces_ = 0, echoes_ = 0;
  Instant begun_at_, sent_at_, first_echo_at_;
};

}  // namespace hemiola::standbys
