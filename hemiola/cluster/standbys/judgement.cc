#include "hemiola/cluster/standbys/judgement.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <ranges>

namespace hemiola::standbys {
namespace {

using Role = Machine::Role;
using Outcome = Verdict::Outcome;
using Cause = Verdict::Cause;
// Indices of machines, in ascending order.
using Set = std::vector<size_t>;
using StepOf = std::function<double(const Set&)>;

// A change that has not been tried must promise to shorten a step by this factor.
constexpr double kClearGain = 1.1;
// A trial ends after the fewest samples if they agree, and otherwise after the most.
constexpr size_t kFewestSamples = 3, kMostSamples = 15;
constexpr double kNoise = 1.05, kHiccup = 1.5;
// A newcomer that cannot be a late member may stop the job for that long without more ado.
constexpr double kHarmlessPauseSeconds = 30;
// Beyond those for its micro-batches.
constexpr double kRoundTripsPerStep = 2;

Set without(Set set, size_t machine) {
  std::erase(set, machine);
  return set;
}

Set with(Set set, size_t machine) {
  set.insert(std::ranges::upper_bound(set, machine), machine);
  return set;
}

double update_of(const Machine& machine) {
  double longest = 0;
  for (const NodeSpeed& node : machine.speeds) longest = std::max(longest, node.update_seconds);
  return longest;
}

bool is_idle(const Machine& machine) {
  const auto has_worked = [](const NodeSpeed& node) { return node.micro_batches > 0; };
  return !machine.speeds.empty() && std::ranges::none_of(machine.speeds, has_worked);
}

// As far as probes can tell.
bool is_as_good(const Link& link, const Link& other) {
  constexpr double kFactor = 1.25, kJitter = 0.001;
  return link.bytes_per_second * kFactor >= other.bytes_per_second &&
         link.round_trip <= other.round_trip * kFactor + kJitter;
}

class Judge {
 public:
  explicit Judge(const Fleet& fleet) : fleet_(fleet), verdicts_(fleet.machines.size()) {
    for (size_t m = 0; m < fleet.machines.size() && machine(m).role != Role::standby; ++m)
      present_.push_back(m);
    on_trial_ = those([&](size_t m) { return is_on_trial(m); });
    elders_ = those([&](size_t m) { return machine(m).step_without == 0; });
    for (const size_t m : present_) step_before_ = std::max(step_before_, machine(m).step_without);
    unexplained_ = std::max(fleet.step - model(present_), 0.0);
  }

  std::vector<Verdict> verdicts() && {
    if (judge_transfers()) return std::move(verdicts_);
    const bool has_trial = !on_trial_.empty(), has_step = fleet_.step > 0;
    if (has_trial && !judge_replays() && has_step && can_judge_trial() && !thin_out())
      judge_trial();
    const bool is_settled = !has_trial && has_step && judge_members();
    judge_standbys(is_settled && !fleet_.is_overdue, !has_trial && !fleet_.is_overdue);
    return std::move(verdicts_);
  }

 private:
  const Machine& machine(size_t m) const { return fleet_.machines[m]; }

  Set those(const std::function<bool(size_t)>& holds) const {
    return present_ | std::views::filter(holds) | std::ranges::to<Set>();
  }

  Set absent_from(const Set& set) const {
    return those([&](size_t m) { return !std::ranges::binary_search(set, m); });
  }

  bool is_on_trial(size_t m) const { return machine(m).role == Role::on_trial; }
  bool is_exact() const { return fleet_.work.kind == StepWork::Kind::exact; }
  bool is_pass() const { return fleet_.work.kind == StepWork::Kind::pass; }

  uint32_t nodes_in(const Set& set) const {
    uint32_t nodes = 0;
    for (const size_t m : set) nodes += machine(m).nodes;
    return nodes;
  }

  // Why machine `m` takes part, given that it must.
  Override override_of(size_t m) const {
    return machine(m).override == Override::none ? fleet_.reason_for_min_nodes
                                                 : machine(m).override;
  }

  // ---- The model. It takes whatever it does not know to be infinitely fast.

  // The micro-batches flow to the nodes as these become ready, and the step needs all of them.
  double computing(const Set& set) const {
    double speed = 0, work = fleet_.work.micro_batches, latest = 0, soonest = INFINITY;
    bool is_known = true;
    for (const size_t m : set) {
      is_known = is_known && !machine(m).speeds.empty();
      for (const auto& [each, update, done] : machine(m).speeds) {
        latest = std::max(latest, update);
        if (each == 0) continue;
        speed += 1 / each;
        work += update / each;
        soonest = std::min(soonest, update + each);
      }
    }
    if (!is_known || is_pass()) return latest;
    return speed == 0 ? INFINITY : std::max({work / speed, latest, is_exact() ? soonest : 0});
  }

  struct LinkTime {
    double bandwidth = 0, latency = 0;
    double total() const { return bandwidth + latency; }
  };
  // Of machine `m` in a step of `set`.
  LinkTime link_time(const Set& set, size_t m) const {
    const auto& to_first = machine(m).link ? machine(m).link : machine(m).fetches_over;
    const auto& link = set[0] == 0 ? to_first : machine(m).link_to_second;
    if (m == set[0] || !link) return {};
    const auto count = static_cast<double>(set.size());
    const StepWork& work = fleet_.work;
    return {work.bytes * (count - 1) / count / link->bytes_per_second,
            work.overlaps ? 0 : kRoundTripsPerStep * link->round_trip / work.steps_per_round};
  }

  double model(const Set& set) const {
    if (set.empty() || (set[0] > 1 && set.size() > 1))
      return INFINITY;  // nothing says how they are linked
    double sending = 0;
    for (const size_t m : set) sending = std::max(sending, link_time(set, m).total());
    return fleet_.work.overlaps ? std::max(computing(set), sending) : computing(set) + sending;
  }

  // For a part of the present machines. What the model cannot explain is assumed to stay. The step
  // that was measured before the newest ones joined outweighs the model, for a set that has none.
  double estimate(const Set& set) const {
    if (is_pass()) return set == elders_ ? step_before_ : fleet_.step;
    return std::max(model(set) + unexplained_,
                    std::ranges::includes(elders_, set) ? step_before_ : 0);
  }

  // Whether the link of `m` would be hopeless beside the `others`, if they shared evenly the `work`
  // of a step, in seconds of one node.
  bool is_outrun(size_t m, const Set& others, double work) const {
    return link_time(with(others, m), m).total() * nodes_in(others) >= work;
  }

  // ---- The search for a better set

  // Leaves out the machines that are worst in one respect, for as long as that helps. Removing one
  // at a time would not do, because each of two slow links hides the cost of the other.
  Set shrink(Set best, const std::function<bool(size_t)>& may_go, uint32_t min_nodes,
             const StepOf& step_of) const {
    const std::function<double(size_t)> costs[] = {
        [&](size_t m) { return link_time(best, m).total(); },
        [&](size_t m) { return update_of(machine(m)); },
        [&](size_t m) { return -summed_speed(machine(m).speeds); }};
    for (Set start; start != best;) {
      start = best;
      double shortest = step_of(best);
      for (const auto& cost : costs) {
        Set order(start.begin() + 1, start.end()), rest = start;
        std::erase_if(order, std::not_fn(may_go));
        std::ranges::stable_sort(order, std::greater(), cost);
        for (const size_t m : order) {
          if (nodes_in(rest) - machine(m).nodes < min_nodes) continue;
          std::erase(rest, m);
          if (const double step = step_of(rest); step < shortest) best = rest, shortest = step;
        }
      }
    }
    return best;
  }

  Set best_members(bool obeys_overrides, const StepOf& step_of) const {
    const auto may_go = [&](size_t m) {
      return !obeys_overrides || machine(m).override == Override::none;
    };
    const uint32_t min_nodes = obeys_overrides ? fleet_.min_nodes : 1;
    const Set best = shrink(present_, may_go, min_nodes, step_of), others = without(present_, 0);
    if (!may_go(0) || nodes_in(others) < min_nodes) return best;
    const Set without_leader = shrink(others, may_go, min_nodes, step_of);
    return step_of(without_leader) * kNoise < step_of(best) ? without_leader : best;
  }

  // Why machine `m` does not help the `others`.
  Cause cause_of(size_t m, const Set& others) const {
    if (is_pass()) return Cause::no_gain;
    const Set all = with(others, m);
    // A link belongs to the junior of its two ends.
    const LinkTime link = link_time(all, m == all[0] && all.size() > 1 ? all[1] : m);
    const Cause of_link = link.bandwidth >= link.latency ? Cause::bandwidth : Cause::latency;
    if (machine(m).speeds.empty() || link.total() >= computing(others)) return of_link;
    if (is_exact() && fleet_.work.micro_batches <= nodes_in(others))
      return Cause::few_micro_batches;
    if (update_of(machine(m)) >= computing(others)) return Cause::slow_update;
    if (is_idle(machine(m)) && summed_speed(machine(m).speeds) > 0) return Cause::slow_compute;
    return 2 * link.total() >= computing(others) - computing(all) ? of_link : Cause::no_gain;
  }

  // ---- The verdicts

  Set staying() const {
    return those([&](size_t m) { return verdicts_[m].outcome != Outcome::waits; });
  }

  bool can_go(size_t m) const {
    return machine(m).override == Override::none &&
           nodes_in(without(staying(), m)) >= fleet_.min_nodes;
  }

  bool asks_for_link(const Set& set) {  // if one of theirs is not known
    const auto unknown = std::ranges::find_if(set, [&](size_t m) { return !machine(m).link; });
    if (unknown != set.end()) verdicts_[*unknown] = {Outcome::needs_link};
    return unknown != set.end();
  }

  // It stays all the same if the job cannot do without it.
  void reject(size_t m, const Set& better) {
    verdicts_[m].cause = cause_of(m, better);
    verdicts_[m].override = can_go(m) ? Override::none : override_of(m);
    verdicts_[m].outcome = can_go(m) ? Outcome::waits : Outcome::takes_part;
  }

  // Nobody can join while a late member fetches the state, which may take many steps. It therefore
  // gives way to standbys that would have been tried before it, had they come together. Returns
  // true if there is such a member.
  bool judge_transfers() {
    const Set members = those([&](size_t m) { return !machine(m).fetches_over; });
    if (members.empty()) return false;
    for (const size_t m : absent_from(members)) {
      if (!can_go(m)) continue;
      const double work = std::max(machine(m).step_without, model(members)) * nodes_in(members);
      Set invited = members, standbys;
      for (size_t other = present_.size(); other < fleet_.machines.size(); ++other) {
        if (machine(other).has_failed_trial || is_outrun(other, with(invited, m), work)) continue;
        invited = with(invited, other);
        standbys.push_back(other);
        if (!is_outrun(m, invited, work)) continue;
        if (asks_for_link(standbys)) return true;
        verdicts_[m].gives_way = true;
        reject(m, members);
        return true;
      }
    }
    return false;
  }

  // A late member that replays a step more slowly than the others take one can never catch up.
  // Returns true if there is one.
  bool judge_replays() {
    for (const size_t m : on_trial_) {
      if (const double replay = machine(m).replay_seconds; replay > step_before_ && can_go(m))
        verdicts_[m] = {Outcome::waits, Cause::slow_update, Override::none, replay, step_before_};
    }
    return staying() != present_;
  }

  // Whether there are enough steps to go by, or one that is so long that its end is not awaited.
  bool can_judge_trial() {
    // A hiccup only makes a step slower, and other newcomers are waiting for this trial to end.
    const bool has_gained = fleet_.has_long_steps && step_in_trial_ * kClearGain < step_before_;
    if (!fleet_.is_overdue) return fleet_.steps.size() >= (has_gained ? 1 : kFewestSamples);
    if (fleet_.step < 2 * step_before_ || asks_for_link(on_trial_)) return false;
    // Local steps are also overdue while the program evaluates.
    return fleet_.work.kind != StepWork::Kind::local || model(present_) >= 2 * step_before_;
  }

  // Idle machines go, and those that spoil the others' trial. Returns true if there are any.
  bool thin_out() {
    const auto may_go = [&](size_t m) {
      return (is_on_trial(m) || machine(m).is_stopgap) && machine(m).override == Override::none;
    };
    Set better = shrink(present_, may_go, fleet_.min_nodes, by_model_);
    const bool gains =
        (model(better) + unexplained_) * kNoise <= std::min(fleet_.step, step_before_);
    if (!gains || std::ranges::includes(absent_from(better), on_trial_)) better = present_;
    for (const size_t m : on_trial_) {
      if (is_idle(machine(m)) && can_go(m)) std::erase(better, m);
    }
    for (const size_t m : absent_from(better)) {
      verdicts_[m] = {.step_with = step_in_trial_, .step_without = model(better) + unexplained_};
      reject(m, better);
    }
    return better != present_;
  }

  // Machines that have come together pass or fail together.
  void judge_trial() {
    const Set members = absent_from(on_trial_);
    // With too few micro-batches a newcomer only takes another node's work.
    const bool replaces = is_exact() && fleet_.work.micro_batches <= nodes_in(members);
    const double goal = replaces ? step_before_ / kNoise : step_before_;
    const auto have_agreed = [&] {
      const auto [shortest, longest] = std::ranges::minmax(fleet_.steps);
      const bool are_longer = shortest > goal * (replaces ? 1 : kNoise);
      return longest < goal || (are_longer && longest < kHiccup * shortest);
    };
    if (!fleet_.is_overdue && fleet_.steps.size() < kMostSamples && !have_agreed()) return;
    const bool have_failed = step_in_trial_ >= goal;
    if (have_failed && asks_for_link(on_trial_)) return;  // for the cause
    for (const size_t m : on_trial_ | std::views::reverse) {
      verdicts_[m] = measured(m, step_in_trial_);
      if (have_failed) reject(m, members);
    }
  }

  Verdict measured(size_t m, double step) const {
    const double before = machine(m).step_without;
    const bool is_measured = before > 0 && !machine(m).is_predicted;
    return {Outcome::takes_part, Cause::none, Override::none, step, before, is_measured};
  }

  // Returns true if they all stay.
  bool judge_members() {
    for (const size_t m : present_) verdicts_[m] = measured(m, fleet_.step);
    for (const size_t m : is_pass() ? Set() : elders_) {
      const Set others = without(present_, m);
      // One machine sends nothing, so the model has less to miss.
      const double step = others.size() == 1 ? model(others) : estimate(others);
      if (std::isfinite(step)) verdicts_[m].step_without = step;
    }
    // The links matter only if some machines could be faster with perfect ones.
    const StepOf at_best = [&](const Set& set) {
      return set == present_ ? fleet_.step : is_pass() ? estimate(set) : computing(set);
    };
    if (at_best(best_members(false, at_best)) * kClearGain > fleet_.step) return true;
    for (size_t m = 1; m < present_.size() && !is_pass(); ++m) {
      if (machine(m).link && (m == 1 || machine(m).link_to_second)) continue;
      verdicts_[m] = {machine(m).link ? Outcome::needs_link_to_second : Outcome::needs_link};
      return false;
    }
    const StepOf step_of = [&](const Set& set) {
      return set == present_ ? fleet_.step : estimate(set);
    };
    for (const bool obeys_overrides : {true, false}) {
      const Set best = best_members(obeys_overrides, step_of);
      if (step_of(best) * kClearGain > fleet_.step) continue;
      for (const size_t m : absent_from(best)) {
        verdicts_[m] = {obeys_overrides ? Outcome::waits : Outcome::takes_part, cause_of(m, best),
                        obeys_overrides ? Override::none : override_of(m), fleet_.step,
                        step_of(best)};
      }
      return !obeys_overrides;
    }
    return true;
  }

  Set after_admitting(size_t newcomer) const {
    const auto is_stopgap = [&](size_t m) { return m != newcomer && machine(m).is_stopgap; };
    return shrink(with(present_, newcomer), is_stopgap, fleet_.min_nodes, by_model_);
  }

  // As in the ski-rental problem, a long pause is risked once waiting may have cost as much.
  bool is_worth_its_pause(const Machine& standby) const {
    return pause_for(fleet_, standby) <= kHarmlessPauseSeconds + standby.missed_seconds;
  }

  // Whether the job has had room for it beside that many machines. An unknown link may be any.
  bool has_precedent(const Machine& standby, size_t machines) const {
    return !standby.has_failed_trial && std::ranges::any_of(fleet_.precedents, [&](const auto& p) {
      return machines < p.machines && (!standby.link || is_as_good(*standby.link, p.link));
    });
  }

  void judge_standbys(bool may_try, bool may_replace) {
    Set standbys, invited = present_;
    for (size_t m = present_.size(); m < fleet_.machines.size(); ++m) standbys.push_back(m);
    std::ranges::stable_sort(standbys, std::greater(), [&](size_t m) {
      return machine(m).link ? machine(m).link->bytes_per_second : INFINITY;
    });
    uint32_t nodes = nodes_in(present_);
    for (const size_t m : standbys) {
      const Machine& standby = machine(m);
      const bool replaces = may_replace && has_precedent(standby, invited.size());
      if (standby.override != Override::none || nodes < fleet_.min_nodes) {
        nodes += standby.nodes;
        verdicts_[m] = {.outcome = Outcome::takes_part, .override = override_of(m)};
      } else if (!standby.link && (may_try || replaces || present_.size() == 1)) {
        verdicts_[m] = {Outcome::needs_link};
      } else if (replaces && is_worth_its_pause(standby)) {
        invited = with(invited, m);
        verdicts_[m] = {.outcome = Outcome::takes_part, .needs_trial = false};
      } else if (may_try) {
        // One that has been tried returns only if the job has become slower than it was with it.
        const double step = std::max(model(after_admitting(m)), standby.step_with);
        const bool may_help =
            standby.step_with > 0 ? step * kClearGain < fleet_.step : step < usual_of(fleet_.steps);
        const Cause cause = !may_help                     ? cause_of(m, present_)
                            : is_worth_its_pause(standby) ? Cause::none
                                                          : Cause::transfer;
        const bool is_tried = cause == Cause::none;
        // It is judged after those who may make it useless, because its trial would hold up theirs.
        const double work = fleet_.step * nodes_in(present_);
        if (is_tried && invited != present_ && is_outrun(m, invited, work)) continue;
        if (is_tried) invited = with(invited, m);
        verdicts_[m] = {is_tried ? Outcome::takes_part : Outcome::waits, cause, Override::none,
                        step, usual_of(fleet_.steps)};
      }
    }
  }

  const Fleet& fleet_;
  const double step_in_trial_ = fleet_.is_overdue ? fleet_.step : usual_of(fleet_.steps);
  const StepOf by_model_ = [this](const Set& set) { return model(set); };
  Set present_, on_trial_;
  Set elders_;  // without the newest machines, before which a step took `step_before_`
  double step_before_ = 0, unexplained_ = 0;
  std::vector<Verdict> verdicts_;
};

}  // namespace

double usual_of(std::vector<double> values) {
  std::ranges::sort(values);
  return values.empty() ? 0 : values[values.size() / 4];
}

double pause_for(const Fleet& fleet, const Machine& newcomer) {
  return fleet.state_bytes / newcomer.link->bytes_per_second;
}

std::vector<Verdict> judge(const Fleet& fleet) { return Judge(fleet).verdicts(); }

}  // namespace hemiola::standbys
