#include "hemiola/cluster/membership/history.h"

#include <algorithm>
#include <span>

namespace hemiola {

void History::begun(const Membership& membership, double paused, uint64_t blocks_reassigned,
                    const RowsRecovered& rows) {
  const bool is_first_start = working_.empty();
  const auto is_among = [](const std::vector<Member>& members, const Process& p) {
    return std::any_of(members.begin(), members.end(), [&](const Member& m) {
      return m.node == p.node && m.instance == p.instance;
    });
  };
  uint32_t stayed = 0;
  for (const Process& p : working_) {
    const bool is_member = is_among(membership.members, p);
    stayed += is_member ? 1 : 0;
    if (!is_member) ++(is_among(membership.leaving, p) ? counts_.left : counts_.lost);
  }
  working_.clear();
  for (const Member& m : membership.members) working_.push_back({m.node, 0, m.instance});
  if (is_first_start) return;
  ++counts_.changes;
  counts_.joined += static_cast<uint32_t>(membership.nodes()) - stayed;
  counts_.paused += paused;
  counts_.longest_pause = std::max(counts_.longest_pause, paused);
  counts_.blocks_reassigned += blocks_reassigned;
  counts_.rows += rows;
}

void History::add_departures_before_work(uint32_t lost, uint32_t left) {
  if (lost + left > 0) ++counts_.changes;
  counts_.lost += lost;
  counts_.left += left;
}

void History::merge(const History& other) {
  const bool later = other.counts_.changes > counts_.changes;
  const bool resumed_later =
      other.resumed_at > resumed_at || other.counts_.rows.lost() > counts_.rows.lost();
  if (later || (empty() && (!other.empty() || resumed_later))) *this = other;
}

void History::encode(Writer& out) const {
  out.put_all(std::span(working_)).put(counts_).put(first_pass_after_loss_).put(resumed_at);
}

History History::decode(Reader& in) {
  History history;
  history.working_ = in.get_all<Process>();
  history.counts_ = in.get<Counts>();
  history.first_pass_after_loss_ = in.get<uint32_t>();
  history.resumed_at = in.get<Duration>();
  return history;
}

}  // namespace hemiola
