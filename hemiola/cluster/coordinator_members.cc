// How the coordinator decides who joins and who leaves.
#include <algorithm>
#include <utility>

#include "hemiola/cluster/admission.h"
#include "hemiola/cluster/coordinator.h"
#include "hemiola/cluster/verdict.h"
#include "hemiola/cluster/why.h"

namespace hemiola {
namespace {

// Nodes that are asked to leave within this time leave together.
constexpr Duration kGather = milliseconds(200);
// If a node fails before all have met, the others have this long to come and hear of it.
constexpr Duration kTellAll = seconds(5);

}  // namespace

void Coordinator::refuse(NodeId from, const Join& join, const std::string& why, Outbox& out) const {
  out.say(Level::warning, "refused: " + why);
  out.send(from, Kind::end,
           End{false, join.instance, why, false, ErrorCode::invalid_input}.encode());
}

void Coordinator::on_join(NodeId from, const Join& join, Instant now, Outbox& out) {
  if (membership_.has(from, join.instance) && phase_ != Phase::ending) return;  // said twice
  const bool started = phase_ != Phase::gathering;
  // The process that waits may have died behind a link that this node closed itself.
  if (started && options_.goes_on) joined_.erase(from);
  std::optional<std::string> why = refusal(options_, from, join, joined_);
  if (!why && phase_ == Phase::ending) return out.send(from, Kind::end, end_);
  if (!why && started && !options_.goes_on) {
    why = name_of(from) + " came too late: the job has started without that process";
  }
  const auto own = ready_.find(options_.self);
  if (!why && own != ready_.end()) {
    const std::string other = judge_data(from, join.data, options_.self, own->second);
    if (!other.empty()) why = other;
  }
  if (why) return refuse(from, join, *why, out);
  const bool again = !joined_.insert_or_assign(from, join).second;
  if (started) {
    out.say(Level::info, name_of(from) + " is here with " + std::to_string(join.workers) +
                             (join.workers == 1 ? " worker" : " workers") +
                             (join.reads ? " and reads its data" : " and wants to join"));
    return change_membership(now, out);
  }
  if (doom_) return end_if_doomed(now, out);
  if (again) return;
  if (from != options_.self) {
    out.say(Level::info, name_of(from) + " is here with " + std::to_string(join.workers) +
                             (join.workers == 1 ? " worker (" : " workers (") +
                             std::to_string(joined_.size()) + " of " +
                             std::to_string(options_.nodes) + " nodes)");
  }
  if (joined_.size() == options_.nodes) change_membership(now, out);
}

// The next view; it has the same members if nothing is to change. Nodes join and leave only while
// the members work, so that a flood of them cannot stop the job. If all others are gone, leaving
// nodes stay: they have all there is.
Membership Coordinator::next_membership() const {
  const bool at_work = phase_ == Phase::gathering || phase_ == Phase::running;
  Membership next;
  next.generation = Generation{membership_.generation.value + 1};
  next.begun = membership_.begun || phase_ == Phase::running;
  next.run = membership_.generation == Generation{0} ? options_.run : membership_.run;
  for (size_t seat = 0; seat < membership_.parties(); ++seat) {
    const Member& m = membership_.party(seat);
    if (gone_.contains(m.node)) continue;
    const bool leaves = membership_.leaves(m.node) || (at_work && let_go_.contains(m.node));
    (leaves ? next.leaving : next.members).push_back(m);
  }
  if (next.members.empty()) next.members.swap(next.leaving);
  for (const auto& [node, join] : joined_) {
    const bool too_early = join.reads && phase_ != Phase::gathering;
    if (!at_work || too_early || next.has(node)) continue;
    next.members.push_back({node, join.address, join.workers, {}, join.instance});
  }
  uint32_t workers = 0;
  for (Member& m : next.members) {
    m.first_worker = WorkerId{workers};
    workers += m.workers;
  }
  return next;
}

// Forgets the wishes that the new view has fulfilled, and logs them.
void Coordinator::note_change(Outbox& out) {
  const auto gone =
      std::erase_if(gone_, [this](const auto& at) { return !membership_.has(at.first); });
  std::vector<NodeId> came;
  std::erase_if(joined_, [&](const auto& at) {
    const bool here = membership_.has(at.first, at.second.instance);
    if (here) came.push_back(at.first);
    return here;
  });
  if (membership_.generation <= Generation{1} || (gone == 0 && came.empty())) return;
  const std::string joined = names_of(came) + (came.size() == 1 ? " has" : " have") + " joined: ";
  out.say(Level::warning, (came.empty() ? "" : joined) + "going on with " +
                              std::to_string(membership_.nodes()) +
                              (membership_.nodes() == 1 ? " node" : " nodes"));
}

void Coordinator::change_membership(Instant now, Outbox& out) {
  if (wants_membership_ || held_ || is_ending()) return;
  Membership next = next_membership();
  const auto same = [](const std::vector<Member>& a, const std::vector<Member>& b) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Member& x, const Member& y) {
      return x.node == y.node && x.instance == y.instance;
    });
  };
  const bool restarts =
      std::ranges::any_of(interrupted_, [&](NodeId n) { return membership_.has(n); });
  if (!restarts && same(next.members, membership_.members) &&
      same(next.leaving, membership_.leaving))
    return;
  wants_membership_ = true;
  asked_for_membership_ = now;
  if (options_.sabotage == ClusterSabotage::leaves_at_once) next.leaving.clear();
  if (options_.keeper == MembershipStorage::store) {
    out.proposals.push_back({membership_.generation, next});
    return;
  }
  const Bytes body = encode_membership(next);
  for (size_t seat = 0; seat < next.parties(); ++seat) {
    out.send(next.party(seat).node, Kind::membership, body);
  }
  for (size_t seat = 0; seat < membership_.parties(); ++seat) {
    const NodeId node = membership_.party(seat).node;
    if (!next.has(node)) out.send(node, Kind::membership, body);
  }
}

void Coordinator::exclude(const std::map<NodeId, std::string>& nodes, Instant now, Outbox& out) {
  std::erase_if(excluded_, [&](NodeId node) { return !nodes.contains(node) && gone_.erase(node); });
  held_ = true;  // so that all of them go in one change
  for (const auto& [node, reason] : nodes) {
    if (gone_.contains(node) || is_ending()) continue;
    excluded_.insert(node);
    interrupted_.insert(node);
    remove(node, reason, now, out);
  }
  held_ = false;
  change_membership(now, out);
}

// Continues without the node if the job may; otherwise ends the job.
void Coordinator::remove(NodeId node, const std::string& reason, Instant now, Outbox& out,
                         How otherwise, ErrorCode code) {
  if (phase_ == Phase::ending) return acknowledged(node, out);
  if (phase_ == Phase::over || gone_.contains(node) || !membership_.has(node)) return;
  const bool works = membership_.rank_of(node).has_value();
  size_t left = 0;
  for (const Member& m : membership_.members)
    left += m.node == node || gone_.contains(m.node) ? 0 : 1;
  for (const Member& m : membership_.leaving) left += left == 0 && !gone_.contains(m.node) ? 1 : 0;
  const bool needs_node = node == options_.self && !excluded_.contains(node);
  if (!options_.goes_on || (works && left < options_.min_nodes) || needs_node) {
    std::string why = reason;
    if (options_.goes_on && left > 0 && left < options_.min_nodes) {
      why += "; " + std::to_string(left) + (left == 1 ? " node is" : " nodes are") +
             " left and the job wants at least " + std::to_string(options_.min_nodes);
    }
    return end(otherwise, why, now, out, code);
  }
  gone_[node] = reason;
  wish_to_leave_.erase(node);
  let_go_.erase(node);
  out.say(Level::warning, reason);
  change_membership(now, out);
}

// If too few nodes would stay, or the others cannot continue without it, the job ends too.
void Coordinator::on_ask_leave(NodeId from, const AskLeave& ask, Instant now, Outbox& out) {
  if (phase_ == Phase::ending || membership_.leaves(from)) return;
  if (phase_ == Phase::gathering || (phase_ == Phase::connecting && !membership_.begun)) {
    const size_t left = membership_.nodes() - gone_.size();  // with this one
    const bool alone = options_.goes_on && !ask.whole_job && from != options_.self;
    if (alone && left > std::max(options_.min_nodes, 1u)) {
      return remove(from, name_of(from) + " leaves before the training begins", now, out);
    }
    if (!ask.may_wait) {
      winds_up_ = "interrupted before the training began";
      return end(How::well, winds_up_, now, out);
    }
  }
  if (ask.whole_job) return wind_up("ended early, as it was asked to", now, out);
  if (!membership_.rank_of(from)) return;
  const auto [wish, first] = wish_to_leave_.try_emplace(from, WishToLeave{now});
  wish->second.may_wait = ask.may_wait && options_.goes_on;
  if (first && options_.goes_on) out.say(Level::info, name_of(from) + " wants to leave");
}

// Nodes that were asked to leave do so together, if enough nodes stay.
void Coordinator::let_leave(Instant all_heard, Instant now, Outbox& out) {
  if (wish_to_leave_.empty() || phase_ != Phase::running || wants_membership_ || held_ ||
      !winds_up_.empty())
    return;
  Instant first = now;
  for (const auto& [node, wish] : wish_to_leave_) first = std::min(first, wish.since);
  if (now - first < kGather) return;
  size_t left = 0;
  std::vector<NodeId> leaving;
  for (const Member& m : membership_.members) {
    if (gone_.contains(m.node)) continue;
    const auto wish = wish_to_leave_.find(m.node);
    if (wish != wish_to_leave_.end() && !wish->second.may_wait) {
      leaving.push_back(m.node);
    } else {
      ++left;
    }
  }
  for (auto& [node, wish] : wish_to_leave_) {
    if (!wish.may_wait) continue;
    if (left > std::max(options_.min_nodes, 1u)) {
      leaving.push_back(node);
      --left;
    } else if (!std::exchange(wish.postponed, true)) {
      out.say(Level::warning,
              name_of(node) + " stays until another node joins, because too few would be left");
    }
  }
  if (leaving.empty()) return;
  const std::string who = names_of(leaving);
  if (!options_.goes_on || left < std::max(options_.min_nodes, 1u)) {
    std::string why = "ended early: " + who + (leaving.size() == 1 ? " was" : " were");
    return wind_up(why + " asked to leave, and the job cannot continue with " +
                       std::to_string(left) + (left == 1 ? " node" : " nodes"),
                   now, out);
  }
  // A node that is about to be found silent must not be the one that takes over.
  if (all_heard < first) return;
  let_go_.insert(leaving.begin(), leaving.end());
  out.say(Level::warning, who + (leaving.size() == 1 ? " leaves" : " leave") + ": going on with " +
                              std::to_string(left) + (left == 1 ? " node" : " nodes"));
  change_membership(now, out);
}

void Coordinator::end_if_doomed(Instant now, Outbox& out) {
  std::vector<NodeId> missing = absent();
  std::erase_if(missing, [&](NodeId n) { return n == doom_->from || n == options_.self; });
  if (missing.empty() || now - doom_->since >= kTellAll)
    end(How::failed, doom_->reason, now, out, doom_->code);
}

void Coordinator::wind_up(const std::string& reason, Instant now, Outbox& out) {
  if (!winds_up_.empty()) return;
  winds_up_ = reason;
  out.say(Level::info, "the job is ending: each worker finishes its current block");
  for (const WantBlock& want : std::exchange(early_, {})) on_want_block(want, now, out);
}

void Coordinator::say_absent(Instant now, Outbox& out) {
  const Duration passed = now - phase_since_;
  if (passed < said_absent_ + options_.say_wait) return;
  said_absent_ = passed;
  out.say(Level::warning, "waiting " + text_of(passed) + " for " + names_of(absent()) + "; " +
                              std::to_string(joined_.size()) + " of " +
                              std::to_string(options_.nodes) + " nodes are here");
}

void Coordinator::say_unready(const std::set<NodeId>& reading, Instant now, Outbox& out) {
  const Duration passed = now - phase_since_;
  if (passed < said_absent_ + options_.say_wait) return;
  said_absent_ = passed;
  auto late = unready();
  if (late.empty()) return;
  const auto others = std::stable_partition(late.begin(), late.end(),
                                            [&](NodeId n) { return reading.contains(n); });
  if (others != late.begin()) {
    late.erase(others, late.end());
    if (late.size() == membership_.parties()) return;  // nobody waits for another
    return out.say(Level::warning, "waiting " + text_of(passed) + " for " + names_of(late) +
                                       (late.size() == 1 ? ", which still reads its data"
                                                         : ", which still read their data"));
  }
  out.say(Level::warning, "waiting " + text_of(passed) + " for " + names_of(late) +
                              " to connect to all other nodes and to get its rows");
}

std::vector<NodeId> Coordinator::absent() const {
  std::vector<NodeId> nodes;
  for (uint32_t n = 0; n < options_.nodes; ++n) {
    if (!joined_.contains(NodeId{n})) nodes.push_back(NodeId{n});
  }
  return nodes;
}

std::vector<NodeId> Coordinator::unready() const {
  std::vector<NodeId> nodes;
  for (size_t seat = 0; seat < membership_.parties(); ++seat) {
    const NodeId node = membership_.party(seat).node;
    if (!ready_.contains(node)) nodes.push_back(node);
  }
  return nodes;
}

}  // namespace hemiola
