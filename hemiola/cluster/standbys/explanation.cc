// The sentences that tell the user of a verdict.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "hemiola/cluster/standbys/judgement.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::standbys {
namespace {

using Cause = Verdict::Cause;

const char* unit_of(const StepWork& work) {
  return work.kind == StepWork::Kind::pass ? "a pass over the data" : "a step";
}

std::string few_micro_batches(const StepWork& work) {
  return fmt::format("a step has only {} micro-batch{}", work.micro_batches,
                     work.micro_batches == 1 ? "" : "es");
}

constexpr const char* kMoreMicroBatches =
    "divide a batch into more micro-batches (with a framework: smaller batches, and more gradient "
    "accumulation)";

std::string less_traffic(const StepWork& work) {
  if (work.is_warm_start)
    return "diloco sends far less after its warm start, which sync.warm_start=0 would skip";
  if (work.kind == StepWork::Kind::exact && !work.is_compressed)
    return "sync.compress=\"quantise(8)\" sends a sixth of the bytes, and the scheme diloco far "
           "less";
  if (work.kind == StepWork::Kind::exact) return "the scheme diloco sends far less";
  return work.overlaps ? "longer rounds, as in diloco(120), send less"
                       : "sync.compress or the scheme diloco would send less";
}

// A link belongs to the junior of its two ends.
Link link_of(const Fleet& fleet, size_t m) {
  return fleet.machines[std::max<size_t>(m, 1)].link.value_or(Link{});
}

std::string bottleneck_of(const Fleet& fleet, size_t m, const Verdict& verdict) {
  const auto is_there = [](const Machine& machine) {
    return machine.role != Machine::Role::standby;
  };
  const auto count = static_cast<size_t>(std::ranges::count_if(fleet.machines, is_there));
  const auto rate_of = [&](size_t machine) { return link_of(fleet, machine).bytes_per_second; };
  if (m < count) {
    // A probe gets nothing through a link that the steps keep full.
    const double sent =
        fleet.work.bytes * static_cast<double>(count - 1) / static_cast<double>(count);
    return human_bandwidth(std::max(rate_of(m), sent / verdict.step_with));
  }
  // Each newcomer adds to the traffic of the members.
  size_t slowest = m;
  for (size_t other = 1; other < count; ++other) {
    if (fleet.machines[other].link && 2 * rate_of(other) < rate_of(slowest)) slowest = other;
  }
  return slowest == m ? human_bandwidth(rate_of(m))
                      : fmt::format("the {} of {}", human_bandwidth(rate_of(slowest)),
                                    fleet.machines[slowest].name);
}

std::string problem_of(const Fleet& fleet, size_t m, const Verdict& verdict) {
  const Machine& machine = fleet.machines[m];
  if (verdict.gives_way)
    return "it gives way to machines with faster links, which could not join while it gets the "
           "model";
  const Link link = link_of(fleet, m);
  const char* const unit = unit_of(fleet.work);
  const bool is_there = machine.role != Machine::Role::standby;
  const std::string with = human_seconds(verdict.step_with),
                    without = human_seconds(verdict.step_without);
  const std::string steps =
      verdict.is_measured ? fmt::format("{} took {} instead of {}", unit, with, without)
      : is_there
          ? fmt::format("{} takes {}, and would take about {} without it", unit, with, without)
          : fmt::format("{} would take at least {} instead of {}", unit, with, without);
  const NodeSpeed node = machine.speeds.empty() ? NodeSpeed{} : machine.speeds[0];
  switch (verdict.cause) {
    case Cause::bandwidth:
      return fmt::format("at {} {}; {}", bottleneck_of(fleet, m, verdict), steps,
                         less_traffic(fleet.work));
    case Cause::latency:
      return fmt::format(
          "with a round trip of {} {}; a larger batch or the scheme diloco would hide that",
          human_seconds(link.round_trip), steps);
    case Cause::few_micro_batches:
      return fmt::format("{}, so another node is idle; {}", few_micro_batches(fleet.work),
                         kMoreMicroBatches);
    case Cause::slow_compute:
      return fmt::format(
          "it needs {} for a micro-batch and the others {} for a whole step, so it is idle; {}",
          human_seconds(node.micro_batch_seconds), without, kMoreMicroBatches);
    case Cause::slow_update:
      return fmt::format(
          "it needs {} between two steps, as for the optimizer, so {}; under the scheme diloco "
          "nobody would wait for that",
          human_seconds(std::max(node.update_seconds, machine.replay_seconds)), steps);
    case Cause::transfer:
      return fmt::format(
          "at {} the job would stop for up to {} to send it the model, so it is tried only once "
          "it could have saved that much time",
          human_bandwidth(link.bytes_per_second), human_seconds(pause_for(fleet, machine)));
    default:
      return fleet.work.kind == StepWork::Kind::pass
                 ? fmt::format("{}; its link has {} and a round trip of {}", steps,
                               human_bandwidth(link.bytes_per_second),
                               human_seconds(link.round_trip))
                 : steps + "; a larger batch would give it more to do";
  }
}

const char* override_text(Override override) {
  return override == Override::setting ? "of cluster.admit=all"
         : override == Override::launcher
             ? "it is the launcher's (with --listen, -n 0 would leave it out)"
         : override == Override::memory ? "the tables need its memory"
                                        : "of --min-nodes";
}

// What else a standby's user should know.
std::string remarks_on(const Fleet& fleet, const std::vector<Verdict>& verdicts, size_t m) {
  const Machine* holder = only_holder(fleet, verdicts);
  if (!holder) return "";
  const auto cut_off = std::ranges::count(verdicts, Cause::bandwidth, &Verdict::cause);
  std::string text;
  if (holder->override == Override::launcher && verdicts[m].cause == Cause::bandwidth &&
      cut_off > 1)
    text =
        fmt::format(". If the slow link is that of {}, -n 0 would let the others train without it",
                    holder->name);
  return text +
         fmt::format(
             ". Only {} holds the model; --min-nodes {} would keep a copy on another machine",
             holder->name, holder->nodes + 1);
}

}  // namespace

const Machine* only_holder(const Fleet& fleet, const std::vector<Verdict>& verdicts) {
  std::vector<const Machine*> holders;
  for (size_t m = 0; m < verdicts.size(); ++m) {
    const Verdict::Outcome outcome = verdicts[m].outcome;
    const bool is_there = fleet.machines[m].role != Machine::Role::standby;
    if (is_there ? outcome != Verdict::Outcome::waits : outcome == Verdict::Outcome::takes_part)
      holders.push_back(&fleet.machines[m]);
  }
  return holders.size() == 1 ? holders[0] : nullptr;
}

std::string explain(const Fleet& fleet, const std::vector<Verdict>& verdicts, size_t m) {
  const Verdict& verdict = verdicts[m];
  const std::string& name = fleet.machines[m].name;
  if (verdict.outcome == Verdict::Outcome::waits)
    return fmt::format("{} waits as a standby: {}{}", name, problem_of(fleet, m, verdict),
                       remarks_on(fleet, verdicts, m));
  if (verdict.cause != Cause::none)
    return fmt::format("{} takes part because {}, but does not help: {}", name,
                       override_text(verdict.override), problem_of(fleet, m, verdict));
  uint32_t nodes = 0;
  for (const Machine& machine : fleet.machines)
    nodes += machine.role == Machine::Role::standby ? 0 : machine.nodes;
  const bool leaves_idle =
      fleet.work.kind == StepWork::Kind::exact && fleet.work.micro_batches < nodes;
  return fmt::format(
      "{} takes part: {} takes {} instead of {}{}{}", name, unit_of(fleet.work),
      human_seconds(verdict.step_with), verdict.is_measured ? "" : "about ",
      human_seconds(verdict.step_without),
      leaves_idle ? "; " + few_micro_batches(fleet.work) + ", so some nodes are idle" : "");
}

const char* name_of(Cause cause) {
  constexpr const char* kNames[] = {
      "",         "bandwidth", "latency", "few_micro_batches", "slow_compute", "slow_update",
      "transfer", "no_gain"};
  return kNames[static_cast<size_t>(cause)];
}

}  // namespace hemiola::standbys
