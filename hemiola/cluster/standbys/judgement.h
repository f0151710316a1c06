// Decides which machines take part in a job, and which wait as standbys. No I/O and no clock.
//
// A model gives the time of a step on any set of machines, from their speeds and links. It only has
// to recognise clear cases, because a newcomer that it does not refuse gets a *trial*, and stays
// only if the measured steps have become shorter. A replacement needs none if its link is as good
// as that of a machine which has passed one. A member goes if the model explains why the job would
// be clearly faster without it. See docs/protocols/standbys.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/step_sample.h"

namespace hemiola::standbys {

struct Link {
  double round_trip = 0;        // in seconds
  double bytes_per_second = 0;  // in the slower direction
};

// Why a machine takes part whether it helps or not.
enum class Override : uint8_t { none, setting, launcher, min_nodes, memory };

struct Machine {
  enum class Role : uint8_t { member, on_trial, standby };

  std::string name;
  Role role = Role::standby;
  uint32_t nodes = 1;  // without those that ask to leave
  Override override = Override::none;
  std::vector<NodeSpeed> speeds = {};  // of its nodes; empty if they are not known
  // To the first and to the second machine of the fleet, if they are known.
  std::optional<Link> link = {}, link_to_second = {};
  // The measured step when it last took part, and that before it joined the present members. Each
  // is 0 if it is not known.
  double step_with = 0, step_without = 0;
  bool is_predicted = false;  // `step_without` is, because a member had just been lost
  // It takes part only because the job needs that many nodes, so a newcomer may replace it.
  bool is_stopgap = false;
  bool has_failed_trial = false;  // or was dismissed later, and has not passed one since
  // If all of its nodes are late members that lack the state: its link, as last measured.
  std::optional<Link> fetches_over = {};
  double replay_seconds = 0;  // see CatchUp
  // The most time that this standby could have saved the job since it last looked useless.
  double missed_seconds = 0;
};

// A trial that was passed.
struct Precedent {
  size_t machines = 0;  // in the job
  Link link;
};

// All times are in seconds.
struct Fleet {
  StepWork work;
  std::vector<Machine> machines;  // in order of seniority, so the standbys are last
  uint32_t min_nodes = 1;
  Override reason_for_min_nodes = Override::min_nodes;
  double state_bytes = 0;          // that the job sends a newcomer while it stands still
  std::vector<double> steps = {};  // recent samples; empty until there are enough
  // What all of the latest steps have taken at least. That may be a step which has not ended.
  double step = 0;
  bool is_overdue = false;
  bool has_long_steps = false;  // so that one of them is enough to go by
  std::vector<Precedent> precedents = {};
};

struct Verdict {
  enum class Outcome : uint8_t { undecided, needs_link, needs_link_to_second, takes_part, waits };
  // Why it does not help.
  enum class Cause : uint8_t {
    none,
    bandwidth,
    latency,
    few_micro_batches,
    slow_compute,
    slow_update,
    transfer,
    no_gain
  };

  Outcome outcome = Outcome::undecided;
  Cause cause = Cause::none;
  Override override = Override::none;  // why it takes part all the same
  double step_with = 0, step_without = 0;
  // Both times are measured. Otherwise one of them comes from the model.
  bool is_measured = false;
  bool needs_trial = true;  // if a standby is to take part
  bool gives_way = false;   // it waits for the sake of others, and nothing has been measured
};

// The lower quartile, because a compilation only ever makes a step longer. 0 if there are none.
double usual_of(std::vector<double> values);

// For how long the job would stand still if the machine joined. REQUIRES: its link is known.
double pause_for(const Fleet& fleet, const Machine& newcomer);

// Returns a verdict for each machine.
std::vector<Verdict> judge(const Fleet& fleet);

// The machine that has the only copy of the model after the verdicts, if there is one.
const Machine* only_holder(const Fleet& fleet, const std::vector<Verdict>& verdicts);
// One line for the user. REQUIRES: the machine takes part or waits.
std::string explain(const Fleet& fleet, const std::vector<Verdict>& verdicts, size_t machine);
const char* name_of(Verdict::Cause cause);

}  // namespace hemiola::standbys
