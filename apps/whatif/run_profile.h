// What a replay needs from a run's record: step times, model size, links and throughput.
//
// A run's beginning and end are not typical, because of cold caches, warm starts and the final
// mean. So the figures come from the *steady part*, about the middle three quarters of the
// examples. With two or more epochs it spans a whole number of them, to include their ends.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/exact_steps.h"
#include "hemiola/unstable/record/record.h"

namespace hemiola::whatif {

// The scheme name that stands for exact steps.
inline constexpr std::string_view kExact = "exact";

// Bounds the running time of a replay, which simulates every micro-batch of a batch.
inline constexpr uint32_t kMaxMicroBatches = 4096;

// A scheme with its further [sync] settings, as "key=value".
struct Scheme {
  std::string name;
  std::vector<std::string> settings = {};

  bool operator==(const Scheme&) const = default;
  // A worker's steps between two exchanges, such as 8 for "local(8)", or 1 if the name gives none.
  uint32_t period() const;
};

// The speed of one worker of a node. As in the record, a micro-batch counts as a step.
struct NodeSpeed {
  double step_seconds = 0;       // the mean, including outliers
  double optimizer_seconds = 0;  // the optimizer's update after the last micro-batch of a batch
  // Samples of the duration of a step, divided by their mean. There is at least one.
  std::vector<double> variation = {1};
};

struct Link {
  double bytes_per_second = 0;  // of each node, in each direction; 0: no limit
  double latency = 0;           // one way, in seconds
};

// The throughput of the whole job, without the time for evaluations and checkpoints.
struct Throughput {
  double examples_per_second = 0;
  double computing_share = 0;    // the fraction of all workers' time that they compute
  double bytes_per_example = 0;  // sent over the network
};

// All tables, taken as one.
struct TableTraffic {
  double rows = 0;
  double dim = 0;            // the mean number of floats in a row
  double rows_per_step = 0;  // rows that a worker reads in a step; 0 if the job has no such tables
};

struct RunProfile {
  Scheme scheme;
  // False for "rotate" and "merge", whose messages depend on the data.
  bool scheme_is_replayable = true;
  // The job ends if a node fails (cluster.on_loss = "end"), so rows have no backups on other nodes.
  bool ends_on_failure = false;
  bool had_fixed_nodes = true;  // no node has failed, left or joined
  // Either `had_fixed_nodes` is true, or the nodes were in the job for at least 95 % of the steady
  // part on average.
  bool had_all_nodes = true;

  uint32_t workers = 1;        // in each node
  uint32_t micro_batches = 0;  // in a batch; 0 if the program has no loop over micro-batches
  double examples_per_step = 0;
  // This is 0 if the program does not use blocks.
  double steps_per_block = 0;
  uint32_t epochs = 0;  // that the run has completed
  // The mean number of steps that all workers together made in an epoch; 0 if none was completed.
  double steps_per_epoch = 0;
  // The number of parameters that are averaged or summed as one vector, not kept in tables.
  uint64_t dense_values = 0;
  SumPrecision precision = SumPrecision::fixed64;
  TableTraffic tables;

  std::vector<NodeSpeed> nodes;  // at least one
  // Unknown if the run had a single node. It has no bandwidth limit if the nodes were connected by
  // Unix sockets on one machine.
  std::optional<Link> link;
  Throughput measured;
  // The processor time of all processes for each byte that they have sent or received, which is an
  // upper bound on the cost of a byte.
  std::optional<double> max_ns_per_byte;

  // Whether the steady part includes the end of an epoch, which it does not in a run of one epoch.
  bool has_measured_epoch_ends() const { return epochs >= 2; }
  // The node with the median speed, or the faster of the middle two.
  const NodeSpeed& typical_node() const;
  // Whether it is known how much a step sends, which a replay requires.
  bool has_traffic() const { return dense_values > 0 || tables.rows_per_step > 0; }
};

// Throws Error if the record has fewer than four steps, no step times, or more than
// kMaxMicroBatches micro-batches in a batch.
RunProfile profile_of(const record::RunRecord& record);

}  // namespace hemiola::whatif
