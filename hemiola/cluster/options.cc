#include "hemiola/cluster/options.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {

std::string TimeLimit::name() const {
  if (seconds == 0) return "none";
  if (std::fmod(seconds, 3600) == 0) return number_text(seconds / 3600) + " h";
  if (std::fmod(seconds, 60) == 0) return number_text(seconds / 60) + " min";
  return number_text(seconds) + " s";
}

TimeLimit parse_time_limit(std::string_view text) {
  if (text == "none") return {};
  double number = 0;
  const char* end = text.data() + text.size();
  std::string_view unit(std::from_chars(text.data(), end, number).ptr, end);
  while (unit.starts_with(' ')) unit.remove_prefix(1);
  number *= unit == "s" ? 1 : unit == "min" || unit == "m" ? 60 : unit == "h" ? 3600 : 0;
  if (number > 0 && number <= 1e9) return {number};
  throw Error("train.time = \"" + std::string(text) +
              "\" is not a valid duration; use \"none\", \"30 s\", \"10 min\" or \"8 h\"");
}

void validate(const ClusterOptions& o) {
  const auto refuse = [](const std::string& text) { throw Error(text); };
  if (o.nodes == 0) refuse("cluster.nodes is 0: a job has at least one node");
  if (o.self.value >= max_nodes(o)) {
    refuse(fmt::format("rank {} does not exist in a job of {} nodes: ranks count from 0",
                       o.self.value, max_nodes(o)));
  }
  if (o.min_nodes > o.nodes || max_nodes(o) < o.nodes) {
    refuse(
        fmt::format("cluster.nodes is {}, but must be between cluster.min_nodes ({}) and "
                    "cluster.max_nodes ({})",
                    o.nodes, o.min_nodes, max_nodes(o)));
  }
  if (o.workers == 0) refuse("cluster.workers is 0: a node has at least one worker");
  if (o.nodes > 1 && o.address.empty()) refuse("this node has no address for its peers");
  if (o.self.value > 0 && o.rendezvous.empty()) {
    refuse("the address of node 0 is missing");
  }
  if (o.instance == 0) refuse("instance 0 is reserved to mean all nodes: use a nonzero number");
  if (o.heartbeat <= Duration{}) refuse("the time between heartbeats must be more than 0");
  if (o.silence_warn < o.heartbeat + o.heartbeat) {
    refuse(
        "the time before a warning about a silent peer must be at least two heartbeat intervals");
  }
  if (o.on_silence == OnSilence::end && o.silence_limit < o.silence_warn) {
    refuse(
        "cluster.silence_limit_s must be at least the time before a warning about a silent peer");
  }
}

void declare(Settings& s, ClusterOptions& o) {
  const char* const if_fault_tolerant = "cluster.on_loss=continue";
  s.add("train.time", o.time_limit, parse_time_limit,
        "time limit for training: none, N s, N min, N h; --resume continues the run afterwards");
  s.add("cluster.nodes", o.nodes, "number of nodes (processes)").from(1, 4096);
  s.add("cluster.workers", o.workers, "worker threads per node").from(1, 1024);
  s.add("cluster.memory_mb", o.memory_mb,
        "memory that each node may use; 0: its share of the machine or of its control group")
      .from(0, 1e9);
  s.add("cluster.join_timeout_s", o.join_timeout,
        "how long a start waits for hosts, and for further nodes if the job has tables")
      .from(0.1, 1e6)
      .unit("s");
  s.add("cluster.say_wait_s", o.log_wait,
        "how long the job waits before the leader logs what it is waiting for")
      .from(0.1, 1e6)
      .unit("s");
  s.add("cluster.patience_s", o.patience,
        "how long a blocked job waits for its launcher or membership store, for half of its nodes, "
        "or for free disk space")
      .from(0, 1e6)
      .unit("s");
  s.add("cluster.on_silence", o.on_silence, {{"wait", OnSilence::wait}, {"end", OnSilence::end}},
        "what to do when a node is connected but silent: keep waiting, or end the job")
      .only("cluster.on_loss=end");
  s.add("cluster.silence_limit_s", o.silence_limit,
        "the longest wait for a silent node; one that is quick to replace is removed sooner")
      .from(2, 1e6)
      .unit("s");
  s.add("cluster.hang_limit_s", o.hang_limit,
        "the longest that the others wait for a program without progress, such as the writer's")
      .from(1, 1e6)
      .unit("s");
  s.add("cluster.on_loss", o.survives_failures, {{"continue", true}, {"end", false}},
        "what to do when a node is lost: continue without it, or end the job");
  s.add("cluster.min_nodes", o.min_nodes, "minimum number of nodes; the job ends if fewer remain")
      .from(1, 4096)
      .only(if_fault_tolerant);
  s.add("cluster.admit", o.admits_all, {{"helpful", false}, {"all", true}},
        "which machines take part: those that make the job faster, or all");
  s.add("cluster.on_mismatch", o.warns_of_mismatch, {{"exclude", false}, {"warn", true}},
        "what to do when a node has other code, examples or results: leave it out, or warn");
  s.add("cluster.allow_row_reset", o.allow_row_reset,
        "continue after all copies of some rows are lost, although these rows go back to the "
        "last checkpoint or to their initial values")
      .only(if_fault_tolerant);
  s.add("cluster.max_nodes", o.max_nodes,
        "maximum number of nodes at a time, including those that join later; 0: cluster.nodes, or "
        "32 with --listen")
      .from(0, 4096)
      .only(if_fault_tolerant);
}

}  // namespace hemiola
