// What the command line tells a run and the job file does not: where output goes, how much is
// printed, and how the simulated world behaves.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

// The checkpoint that a run resumes from.
struct ResumeFlags {
  std::string path;  // empty: nothing to resume
  uint32_t epoch = 0;
  uint32_t planned_workers = 0;  // the training data were cut for this many workers
  // Sequence numbers in this run's checkpoint folder: the checkpoint to resume from, and the newest
  // one. If they differ, the newer ones are damaged. Both are 0 when resuming from another folder.
  uint32_t number = 0, last = 0;

  explicit operator bool() const { return !path.empty(); }
};

struct Flags {
  // Which run this is. One process decides it for all nodes of the job (train/run_choice.h).
  std::string out;         // the run's folder
  bool named_out = false;  // by --out: this node writes there, wherever the others do
  std::string mark;        // in the folder's lock file; empty: nobody else knows the folder
  std::string refusal;     // why the run cannot begin; nodes that join a running job ignore it
  ResumeFlags resume;

  bool json = false;      // standard output has the summary as JSON and nothing else
  bool quiet = false;     // only warnings and errors
  bool verbose = false;   // also the log
  bool terminal = false;  // output goes to a terminal
  bool colour = false;
  std::string events_file;  // gets every event as a line of JSON; empty for none

  // Disturbances, in real runs and in simulated ones.
  double stall_chance = 0;  // probability that a step stalls
  Duration stall = milliseconds(50);
  uint32_t throwing_node = 0;  // its workers throw an exception
  uint64_t throwing_step = 0;  // in this step, counted from 1; 0: never

  // For the simulator only.
  Duration latency = microseconds(50);
  Duration jitter = microseconds(10);
  double bandwidth_bytes_per_second = 1.25e9;  // of each node and direction
  double ns_per_example = 0;                   // time to compute an example; 0: as calibrated
  std::vector<std::pair<uint32_t, double>> slow_nodes;  // {3, 6}: node 3 is 6 times slower
  double spread = 0;  // 0.1: a step takes up to 10 % longer or shorter
  std::vector<std::pair<uint32_t, Duration>> kills, restarts;  // which node, and when
};

Output output_of(const Flags& flags);

// "50us", "1.5ms", "2s", "40ns". Throws Error that names the flag.
Duration parse_duration(const std::string& text, const std::string& flag);
// What people wait for: "30s", "10m", "2h".
Duration parse_wait(const std::string& text, const std::string& flag);
// As nanoseconds with a fraction: "0.4ns".
double parse_nanoseconds(const std::string& text, const std::string& flag);
// Returns bytes per second. Reads bits ("10Gbit", "100Mbit") and bytes ("1.25GB").
double parse_bandwidth(const std::string& text, const std::string& flag);
// "2:100": node 2, step 100, counted from 1.
std::pair<uint32_t, uint64_t> parse_throw(const std::string& text, const std::string& flag);
// "3:2s": node 3, after 2 seconds.
std::pair<uint32_t, Duration> parse_node_time(const std::string& text, const std::string& flag);
// "3:6x" or "3:6": node 3 is 6 times slower.
std::pair<uint32_t, double> parse_slow_node(const std::string& text, const std::string& flag);

}  // namespace hemiola
