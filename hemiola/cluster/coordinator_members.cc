// How the coordinator decides which nodes join, leave or are removed.

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/cluster/coordinator.h"
#include "hemiola/cluster/failures/verdict.h"
#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/membership/admission.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {
namespace {

// If a node fails before all nodes have arrived, the others have this long to arrive and learn why.
constexpr Duration kWaitAfterEarlyFailure = seconds(5);

// The last nodes with the model wait that long for a newcomer to get it, and then save it instead.
constexpr Duration kWaitForHandover = seconds(3);

std::string number_of(size_t count, const char* noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

}  // namespace

void Coordinator::on_join(NodeId from, const Join& join, Instant now, Outbox& out) {
  if (membership_.has(from, join.instance) && phase_ != Phase::ending) return;  // a duplicate
  const bool started = phase_ != Phase::gathering;
  // Forget any request of an earlier process of that node. If this node closed the connection
  // itself, it has not noticed that process's failure.
  const bool was_present = wants_to_join(from);
  if ((started && options_.survives_failures) || gate_.is_supervised()) planner_.drop_joining(from);
  std::optional<std::string> why = refusal(options_, from, join, planner_.joining());
  if (!why && phase_ == Phase::ending) return out.send(from, Kind::end, end_message_);
  if (!why && started && !options_.survives_failures) {
    why = name_of(from) + " cannot join: the job has already started without that process";
  }
  if (why) {
    out.log(Level::warning, "refused: " + *why);
    return out.send(from, Kind::end,
                    encode(End{false, join.instance, *why, false, ErrorCode::invalid_input}));
  }
  if (const std::optional<End> refused = refusal_of(join.as_member(), join.data, out)) {
    out.log(Level::info, "refused: " + refused->reason);  // the launcher reports it
    return out.send(from, Kind::end, encode(*refused));
  }
  planner_.add_joining(from, join);
  const std::string arrival =
      name_of(from) + " has connected with " + number_of(join.workers, "worker");
  if (started) {
    out.log(Level::info,
            arrival + (join.is_loading_data ? " and is loading its data" : " and asks to join"));
    if (!join.is_loading_data) standbys_.on_join(from, join, now, out);
    return propose_membership(now, out);
  }
  if (early_failure_) return end_after_early_failure(now, out);
  if (!was_present && from != options_.self) {
    const size_t all = gate_.expected().size();  // spare nodes do not count
    out.log(Level::info,
            fmt::format("{} ({} of {} nodes)", arrival, all - gate_.absent().size(), all));
  }
  propose_membership(now, out);
}

void Coordinator::propose_membership(Instant now, Outbox& out) {
  using Stage = MembershipPlanner::Stage;
  if (phase_ == Phase::gathering) propose_first_membership(now, out);
  if (phase_ == Phase::connecting) planner_.propose(Stage::connecting, now, out);
  if (phase_ == Phase::running) {
    planner_.propose(is_shutting_down() ? Stage::stopping : Stage::running, now, out);
  }
}

void Coordinator::propose_first_membership(Instant now, Outbox& out) {
  if (early_failure_ || !gate_.update(now)) return;
  const std::vector<NodeId> late = gate_.unready();
  if (!late.empty() && !std::exchange(has_logged_absence_, true)) {
    out.log(Level::warning, fmt::format("the job begins without {}, which may join later: the "
                                        "others have been ready for {}",
                                        names_of(late), text_of(now - *gate_.ready_since())));
  }
  planner_.propose(MembershipPlanner::Stage::gathering, now, out);
}

void Coordinator::admit(Instant now, Outbox& out) {
  planner_.request_admission();
  propose_membership(now, out);
}

void Coordinator::rebalance(Instant now, Outbox& out) {
  if (phase_ != Phase::running || is_shutting_down() || !membership_.leaving.empty()) return;
  planner_.propose_rebalancing(now, out);
}

void Coordinator::exclude(const std::map<NodeId, std::string>& nodes, Instant now, Outbox& out) {
  planner_.retract_exclusions_except(nodes);
  planner_.set_held(true);  // so that all of them are removed in one change
  for (const auto& [node, reason] : nodes) {
    if (planner_.removed().contains(node) || is_ending()) continue;
    planner_.mark_excluded(node);
    remove(node, reason, now, out);
  }
  planner_.set_held(false);
  propose_membership(now, out);
}

void Coordinator::remove(NodeId node, const std::string& reason, Instant now, Outbox& out,
                         Result otherwise, ErrorCode code) {
  if (phase_ == Phase::ending) return on_end_confirmed(node, out);
  if (phase_ == Phase::over || planner_.removed().contains(node) || !membership_.has(node)) return;
  const size_t remaining = planner_.members_without(node);
  // Once there is something to save, too few nodes still form a membership in order to save it.
  const size_t needed = membership_.begun || phase_ == Phase::running ? 1 : options_.min_nodes;
  const bool too_few = membership_.rank_of(node) && remaining < needed;
  // Only a roll call may remove the leader itself.
  const bool is_needed = node == options_.self && !planner_.is_excluded(node);
  last_removal_ = {reason, otherwise, code};
  if (!options_.survives_failures || too_few || is_needed)
    return end_after_removal(remaining, now, out);
  planner_.remove(node);
  out.log(is_exclusion(code) ? Level::info : Level::warning, reason);  // the launcher reports it
  propose_membership(now, out);
}

void Coordinator::end_after_removal(size_t remaining, Instant now, Outbox& out) {
  std::string why = last_removal_.reason;
  if (options_.survives_failures && remaining > 0 && remaining < options_.min_nodes) {
    why += fmt::format("; {} {} left, but the job needs at least {}", number_of(remaining, "node"),
                       remaining == 1 ? "is" : "are", options_.min_nodes);
  }
  end(last_removal_.result, why, now, out, last_removal_.code);
}

bool Coordinator::can_spare(std::span<const NodeId> nodes) const {
  for (NodeId rank{0}; rank.value < membership_.nodes(); ++rank.value) {
    const NodeId node = membership_.members[rank.value].node;
    const bool stays = std::ranges::count(nodes, node) == 0 && !planner_.removed().contains(node);
    if (stays && !catch_up_.without_model.contains(rank)) return true;
  }
  return catch_up_.without_model.empty();
}

// The node repeats its request with every heartbeat.
void Coordinator::let_hung_node_leave(NodeId node, Instant now, Outbox& out) {
  if (phase_ != Phase::running || !options_.survives_failures) return;
  if (!can_spare(std::span(&node, 1))) return;
  if (planner_.is_blocked() || membership_.nodes() == 1 || !membership_.rank_of(node)) return;
  last_removal_ = {"the program of " + name_of(node) + " hung"};
  planner_.approve({.leaving = {node}});
  propose_membership(now, out);
}

void Coordinator::on_ask_leave(NodeId from, const AskLeave& ask, Instant now, Outbox& out) {
  if (phase_ == Phase::ending || membership_.leaves(from)) return;
  if (ask.hangs) return let_hung_node_leave(from, now, out);
  if (phase_ == Phase::gathering || (phase_ == Phase::connecting && !membership_.begun)) {
    const size_t present = membership_.nodes() - planner_.removed().size();  // including `from`
    const bool leaves_alone = options_.survives_failures && !ask.whole_job && from != options_.self;
    if (leaves_alone && present > std::max(options_.min_nodes, 1u)) {
      work_.on_left_before_work(from);
      return remove(from, name_of(from) + " is leaving before training begins", now, out);
    }
    if (!ask.may_wait) {
      shutdown_reason_ = "interrupted before the training began";
      return end(Result::succeeded, shutdown_reason_, now, out);
    }
  }
  if (ask.whole_job) return shut_down_gracefully("ended early on request", out);
  if (!membership_.rank_of(from)) return;
  const bool is_first =
      planner_.request_leave(from, ask.may_wait && options_.survives_failures, now);
  if (is_first && options_.survives_failures)
    out.log(Level::info, name_of(from) + " has asked to leave");
}

// If the job cannot continue without the nodes that have to leave, it shuts down gracefully.
void Coordinator::let_nodes_leave(Instant all_heard, Instant now, Outbox& out) {
  if (phase_ != Phase::running || !shutdown_reason_.empty()) return;
  const auto departure = planner_.next_departure(now, out);
  if (!departure) return;
  const bool takes_model = !can_spare(departure->leaving);
  const bool must_save =
      can_spare({}) && !departure->may_wait && now - departure->first_request >= kWaitForHandover;
  if (takes_model && !must_save) return;
  const std::string names = names_of(departure->leaving);
  const bool is_singular = departure->leaving.size() == 1;
  const std::string staying = number_of(departure->staying, "node");
  const bool are_too_few =
      !options_.survives_failures || departure->staying < std::max(options_.min_nodes, 1u);
  const Drain rows = are_too_few || takes_model ? Drain::impossible : drain_(departure->leaving);
  if (rows == Drain::impossible && !are_too_few && departure->may_wait) {
    if (std::exchange(has_logged_full_, true)) return;
    return out.log(
        Level::warning,
        names +
            " must stay until another node joins, because the others lack the memory for the rows");
  }
  if (rows == Drain::impossible) {
    return shut_down_gracefully(
        fmt::format("ended early: {} {} asked to leave, and the job cannot continue with {}{}",
                    names, is_singular ? "was" : "were", staying,
                    takes_model ? " without the model" : ""),
        out);
  }
  // Wait for a heartbeat from every member, so that no state is handed to a node that has failed.
  if (rows == Drain::pending || all_heard < departure->first_request) return;
  planner_.approve(*departure);
  out.log(Level::warning, fmt::format("{} {}: continuing with {}", names,
                                      is_singular ? "is leaving" : "are leaving", staying));
  propose_membership(now, out);
}

std::vector<standbys::Standing> Coordinator::judge_machines(standbys::StateSize state,
                                                            bool will_rebalance, Instant now,
                                                            Outbox& out) {
  auto samples = work_.take_samples();
  if (!options_.has_steps) {  // otherwise its passes only evaluate
    for (auto& [sample, time] : samples) {
      sample.is_untypical = will_rebalance;
      standbys_.on_step(sample, time);
    }
    if (!work_.is_training()) standbys_.on_pause(now);
  }
  const bool may_change = options_.survives_failures && phase_ == Phase::running &&
                          !is_shutting_down() && !planner_.is_blocked() &&
                          membership_.leaving.empty();
  if (!may_change) return {};
  std::vector<standbys::Standing> standings;
  if (dismissed_.empty()) {
    auto changes = standbys_.update(planner_.joining(), planner_.asking_to_leave(), state,
                                    catch_up_, now, out);
    dismissed_ = std::move(changes.dismissed);
    standings = std::move(changes.standings);
  }
  if (dismissed_.empty() || !can_spare(dismissed_)) return standings;
  const Drain rows = drain_(dismissed_);
  if (rows == Drain::complete) {
    planner_.approve({.leaving = dismissed_});
    propose_membership(now, out);
  }
  if (rows != Drain::pending) dismissed_.clear();
  return standings;
}

void Coordinator::end_after_early_failure(Instant now, Outbox& out) {
  std::vector<NodeId> missing = gate_.absent();
  std::erase_if(missing, [&](NodeId n) { return n == early_failure_->from || n == options_.self; });
  if (missing.empty() || now - early_failure_->since >= kWaitAfterEarlyFailure) {
    end(Result::failed, early_failure_->reason, now, out, early_failure_->code);
  }
}

std::string Coordinator::awaited() const {
  if (phase_ == Phase::running) return work_.awaited();
  if (phase_ == Phase::connecting && !unready().empty())
    return names_of(unready()) + " to connect to all other nodes and to get the model";
  if (phase_ != Phase::gathering) return "";
  const size_t all = gate_.expected().size();
  if (const auto absent = gate_.absent(); !absent.empty())
    return fmt::format("{}; {} of {} nodes have connected", names_of(absent), all - absent.size(),
                       all);
  const std::vector<NodeId> loading = gate_.unready();
  if (loading.empty() || loading.size() == all) return "";  // none is waiting for another
  return names_of(loading) + (loading.size() == 1
                                  ? ", which is still loading its data or warming up"
                                  : ", which are still loading their data or warming up");
}

void Coordinator::log_long_wait(std::string awaited, Instant now, Outbox& out) {
  if (awaited != awaited_) awaited_since_ = now;
  awaited_ = std::move(awaited);
  if (awaited_.empty() || !awaited_since_ || now - *awaited_since_ < options_.log_wait) return;
  out.log(Level::warning,
          fmt::format("waiting {} for {}", text_of(now - *awaited_since_), awaited_));
  awaited_since_.reset();
}

std::vector<NodeId> Coordinator::unready() const {
  std::vector<NodeId> nodes;
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const NodeId node = membership_.participant(i).node;
    if (!ready_.contains(node)) nodes.push_back(node);
  }
  return nodes;
}

std::optional<NodeId> Coordinator::first_removed() const {
  if (planner_.removed().empty()) return std::nullopt;
  return *planner_.removed().begin();
}

bool Coordinator::has_removed(NodeId node) const {
  if (!options_.survives_failures || phase_ == Phase::gathering) return false;
  return planner_.removed().contains(node) || !membership_.has(node);
}

}  // namespace hemiola
