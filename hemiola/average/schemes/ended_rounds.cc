#include "hemiola/average/schemes/ended_rounds.h"

#include <algorithm>

namespace hemiola {

EndedRounds::EndedRounds(const Graph& tree, uint32_t worker) {
  for (const uint32_t other : tree.neighbours[worker]) sides_.push_back({.other = other});
}

void EndedRounds::reached(uint32_t round) {
  round_ = round;
  answer();
}

void EndedRounds::ask(uint32_t round) {
  for (Side& side : sides_) {
    if (std::max(side.query_sent, side.ended) >= round) continue;
    side.query_sent = round;
    outgoing_.push_back({side.other, Kind::ask_ended, round, 0});
  }
}

bool EndedRounds::all(uint32_t round) const {
  return round_ >= round &&
         std::all_of(sides_.begin(), sides_.end(), [&](const Side& s) { return s.ended >= round; });
}

bool EndedRounds::on_tree_message(uint32_t from, Kind kind, uint32_t round) {
  const auto side =
      std::find_if(sides_.begin(), sides_.end(), [&](const Side& s) { return s.other == from; });
  if (side == sides_.end()) return false;
  if (kind == Kind::ask_ended) {
    side->query_received = std::max(side->query_received, round);
  } else {
    side->ended = std::max(side->ended, round);
  }
  answer();
  return true;
}

void EndedRounds::answer() {
  for (Side& side : sides_) {
    if (side.query_received <= side.answered) continue;
    uint32_t ended = round_;
    for (Side& other_side : sides_) {
      if (other_side.other == side.other) continue;
      ended = std::min(ended, other_side.ended);
      if (std::max(other_side.query_sent, other_side.ended) >= side.query_received) continue;
      other_side.query_sent = side.query_received;
      outgoing_.push_back({other_side.other, Kind::ask_ended, side.query_received, 0});
    }
    if (ended < side.query_received) continue;
    side.answered = ended;
    outgoing_.push_back({side.other, Kind::ended, ended, 0});
  }
}

}  // namespace hemiola
