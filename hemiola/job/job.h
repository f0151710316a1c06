// A job: all settings of a run, as values. make_job() makes it from what somebody wrote
// (job_text.h); it does not change afterwards.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/core/text/settings.h"
#include "hemiola/data/options.h"
#include "hemiola/job/sync.h"
#include "hemiola/models/model.h"
#include "hemiola/net/tls.h"
#include "hemiola/net/views/etcd_access.h"
#include "hemiola/storage/checkpoint_options.h"

namespace hemiola {

class JobText;

struct TrainOptions {
  uint32_t epochs = 0;          // 0: until the model predicts held-out data no better
  uint32_t evaluate_every = 1;  // epochs; 0: only the last
  bool save = true;
  bool scaling = true;  // of steps, by the number of workers
};

// How the processes of a job reach each other.
struct MeetingOptions {
  bool tcp = false;        // also between nodes on one machine, instead of Unix sockets
  std::string rendezvous;  // tcp:HOST:PORT, where node 0 of a launched job listens
  std::string secret_file;
  net::EtcdAccess etcd;  // no endpoints: the launcher stores the membership
  net::TlsSettings tls;
};

struct Job {
  // A setting from the job file or the command line.
  struct Named {
    std::string key, text, where;
  };

  std::string name = "job";
  uint64_t seed = 1;
  DataOptions data;
  std::string model_name = "mf";
  std::shared_ptr<const Model> model;
  TrainOptions train;
  SyncOptions sync;
  ClusterOptions cluster{.goes_on = true};
  MeetingOptions meeting;
  CheckpointOptions checkpoint;

  std::vector<Named> named;
  // All settings of this job as key and text, and for people a text with those that have an effect.
  std::vector<std::pair<std::string, std::string>> values;
  std::string in_force;
  std::string unusual;  // those of in_force that somebody has set to another value than the default

  bool has_named(std::string_view key) const;
  // The text of a setting, such as "ssp(3)"; empty: this job has no such setting.
  std::string text(std::string_view key) const;
  // The largest number of nodes at any time, with those that join later.
  uint32_t most_nodes() const { return std::max(cluster.nodes, cluster.most_nodes); }
  // The job continues when it loses nodes.
  bool survives() const { return cluster.goes_on && most_nodes() > 1; }
  // etcd stores the membership, not the launcher.
  bool in_etcd() const { return survives() && !meeting.etcd.endpoints.empty(); }
};

// Throws UserError for an unknown key, an impossible value, or settings that contradict each other.
// The message says where the setting was written and what would be right.
Job make_job(const JobText& text);

// The settings that decide what is read, as lines "key = value".
std::string data_settings(const Job& job);

// Reads or makes the data and sets up the task. `packed`: what the job does not say itself;
// `learnt`: as in RunShape. Throws UserError.
LoadedTask load_task(const Job& job, const Runner& run, PackedOptions packed = {},
                     Learnt learnt = {});

// All settings that a job with this model has. They point into `job` and `model`, which must
// outlive them. REQUIRES: data.kind and data.generator are set.
Settings settings_of(Job& job, Model& model);

}  // namespace hemiola
