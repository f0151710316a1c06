// Runs a loop of your own on tables and replicas: for real, or in the simulator. docs/guides/own-programs.md
// shows how. Public.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "hemiola/core/check.h"
#include "hemiola/guest/worker.h"

namespace hemiola {

// A mistake, or a job that cannot go on. The text is one sentence for the user.
// Options::stop has ended the job.
class Interrupted : public Error {
 public:
  Interrupted() : Error("interrupted") {}
};

struct News {
  enum class Kind : uint8_t { epoch, warning };
  Kind kind{};
  std::string text;    // "epoch 3/10  1.2 s", "going on with 3 nodes"
  int epochs = 0;      // of Kind::epoch: how many are done,
  double seconds = 0;  // and how long the job has run
};

// A listener that writes each text to standard error.
void terminal(const News& news);

// The machines of simulate(). Times are virtual seconds.
struct Simulation {
  struct Kill {
    int node = 0;
    double at = 0;
    double back_after = 0;  // 0: it stays away
  };

  double ns_per_example = 100;  // what Worker::tick() costs
  double latency = 50e-6;
  double bytes_per_second = 1.25e9;
  std::vector<double> speeds = {};  // by node; 0.5: half as fast
  std::vector<Kill> kills = {};
};

struct Options {
  int nodes = 1;            // processes; under a launcher, that decides
  int workers = 1;          // threads in each
  std::string scheme = {};  // empty: "shared" on one node, "ssp(3)" on more
  uint64_t seed = 1;        // of initial values and of the order of blocks
  // "key=value" for sync.*, cluster.* and job.*, as `hemiola options` lists them. They overrule
  // what stands above, so a program may pass its arguments on.
  std::vector<std::string> settings = {};
  // Called from any thread, one call at a time. It must neither throw nor use a Worker.
  std::function<void(const News&)> listener = {};
  std::stop_token stop = {};  // ends all waits in this process
  Simulation simulation = {};
};

struct Result {
  double seconds = 0;  // from the start of all nodes
  uint32_t nodes_lost = 0, nodes_joined = 0;
  // False only under a launcher, in a process that replaced a dead one: the job ended without it.
  bool took_part = true;
};

// Calls `work` once for each worker, and returns when all have returned. If one throws, the job
// ends: run() throws the same in that process, and Error in the others.
//
// Without a launcher the other nodes are copies of this process (fork). They see its data, and end
// with the job, so only the caller returns. One that is killed is replaced.
Result run(const Options& options, const std::function<void(Worker&)>& work);

// The same with all nodes in this process, one worker at a time, in virtual time. Equal options
// give equal runs.
Result simulate(const Options& options, const std::function<void(Worker&)>& work);

}  // namespace hemiola
