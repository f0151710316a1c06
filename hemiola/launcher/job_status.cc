#include "hemiola/launcher/job_status.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "hemiola/events/text_lines.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

const char* state_name(MachineState state) {
  constexpr std::array kNames = {"training", "starting", "joining", "standby", "waiting", "silent",
                                 "frozen",   "leaving",  "left",    "lost",    "refused"};
  static_assert(kNames.size() == static_cast<size_t>(MachineState::refused) + 1);
  return kNames.at(static_cast<size_t>(state));
}

std::string headline(const JobStatus& status) {
  std::vector<std::string> parts = {status.job};
  if (status.state != "training" || !status.live) parts.push_back(status.state);
  if (const auto& live = status.live) {
    parts.push_back(position_text(*live));
    if (live->loss != 0) parts.push_back(fmt::format("loss {:.4g}", live->loss));
    const bool stands_still = status.live_age > std::max(30.0, 5 * live->step_seconds);
    if (status.state == "training" && stands_still) {
      parts.push_back("no step for " + human_seconds(std::floor(status.live_age)));
    } else if (status.state == "training") {
      parts.push_back(live->step_seconds > 0
                          ? human_seconds(live->step_seconds) + " a step"
                          : human_count(live->samples_per_second) + " samples/s");
      if (live->seconds_left > 0) parts.push_back(human_seconds(live->seconds_left) + " left");
    }
  }
  std::vector<std::string> awaited;
  for (const MachineStatus& m : status.machines) {
    if (m.awaited_seconds) awaited.push_back(m.name);
  }
  if (!awaited.empty()) parts.push_back(fmt::format("waiting for {}", fmt::join(awaited, ", ")));
  const auto& age = status.checkpoint_age;
  parts.push_back(age ? "checkpoint " + human_seconds(std::ceil(*age)) + " ago" : "no checkpoint");
  return fmt::format("{}\n", fmt::join(parts, "  "));
}

void add_hold_up(MachineStatus& machine, const JobProgress::HoldUp& hold_up) {
  if (hold_up.is_silent) std::erase(machine.training_nodes, hold_up.node);
  if (machine.state == MachineState::training && machine.training_nodes.empty())
    machine.state = MachineState::silent;
  if (machine.awaited_seconds >= hold_up.seconds) return;
  machine.awaited_seconds = hold_up.seconds;
  machine.reason = fmt::format("the job has waited {} for node {}", human_seconds(hold_up.seconds),
                               hold_up.node);
}

std::string nodes_text(const MachineStatus& m) {
  const size_t all = m.nodes.size(), training = m.training_nodes.size();
  return training > 0 && training < all ? fmt::format("{} of {}", training, all)
                                        : std::to_string(all);
}

Json or_null(std::optional<double> number) { return number ? Json(*number) : Json(); }
Json unless_zero(auto number) { return number != 0 ? Json(number) : Json(); }

}  // namespace

std::string reason_in(const std::string& verdict) {
  const size_t colon = verdict.find(": ");
  return colon == verdict.npos ? verdict : verdict.substr(colon + 2);
}

// The leader's shares are those of its last steps, which may have had other machines.
void JobStatus::add(const JobProgress& progress) {
  constexpr double kOutdatedSeconds = 5;  // the leader would have repeated a hold-up by then
  for (const JobProgress::HoldUp& hold_up : progress.hold_ups) {
    const auto machine = std::ranges::find_if(machines, [&](const MachineStatus& m) {
      return m.domain == hold_up.machine && std::ranges::contains(m.nodes, hold_up.node);
    });
    if (machine != machines.end() && live_age < kOutdatedSeconds) add_hold_up(*machine, hold_up);
  }
  if (progress.live_age) live = progress.live;
  live_age += progress.live_age.value_or(0);
  const auto members = std::ranges::count(machines, MachineState::training, &MachineStatus::state);
  for (MachineStatus& machine : machines) {
    const bool trains = machine.state == MachineState::training;
    if (trains && members == 1) machine.share = 1;
    const auto known =
        std::ranges::find(progress.machines, machine.domain, &JobProgress::Machine::id);
    if (known == progress.machines.end()) continue;
    if (known->bytes_per_second > 0) machine.bytes_per_second = known->bytes_per_second;
    if (machine.state == MachineState::standby && machine.reason.empty())
      machine.reason = reason_in(known->verdict);
    if (!trains || members == 1) continue;
    machine.share = known->share;
    if (machine.reason.empty()) machine.reason = reason_in(known->verdict);
  }
}

std::string status_text(const JobStatus& status) {
  using Row = std::array<std::string, 6>;
  std::vector<Row> rows = {{"machine", "nodes", "state", "share", "link", ""}};
  for (const MachineStatus& m : status.machines) {
    rows.push_back({m.name, nodes_text(m), state_name(m.state),
                    m.share ? fmt::format("{:3.0f} %", 100 * *m.share) : "",
                    m.bytes_per_second ? human_bandwidth(*m.bytes_per_second) : "",
                    m.reason.substr(0, m.reason.find('\n'))});
  }
  std::array<size_t, Row().size()> widths{};
  for (const Row& row : rows) {
    for (size_t c = 0; c < row.size(); ++c) widths[c] = std::max(widths[c], row[c].size());
  }
  std::string text = headline(status);
  for (const Row& row : rows) {
    for (size_t c = 0; c < row.size(); ++c) text += fmt::format("{:<{}}  ", row[c], widths[c]);
    text.erase(text.find_last_not_of(' ') + 1) += '\n';
  }
  return replace_control_characters(text);
}

std::string status_json(const JobStatus& status) {
  Json::Array machines;
  for (const MachineStatus& m : status.machines) {
    machines.emplace_back(Json::Object{
        {"name", m.name},
        {"nodes", Json::Array(m.nodes.begin(), m.nodes.end())},
        {"training_nodes", Json::Array(m.training_nodes.begin(), m.training_nodes.end())},
        {"state", state_name(m.state)},
        {"awaited_seconds", or_null(m.awaited_seconds)},
        {"share", or_null(m.share)},
        {"bytes_per_second", or_null(m.bytes_per_second)},
        {"reason", m.reason}});
  }
  const LiveState live = status.live.value_or(LiveState());
  return to_text(Json::Object{{"job", status.job},
                              {"folder", status.folder},
                              {"state", status.state},
                              {"epoch", unless_zero(live.epoch)},
                              {"epochs", unless_zero(live.epochs)},
                              {"step", unless_zero(live.step)},
                              {"steps", unless_zero(live.steps)},
                              {"loss", unless_zero(live.loss)},
                              {"step_seconds", unless_zero(live.step_seconds)},
                              {"seconds_left", unless_zero(live.seconds_left)},
                              {"checkpoint_age_seconds", or_null(status.checkpoint_age)},
                              {"machines", std::move(machines)}}) +
         "\n";
}

}  // namespace hemiola::fleet
