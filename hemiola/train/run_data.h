// The data of one real node: reads them while the node joins its job, or gets them from a node that
// sees them.
#pragma once

#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>

#include "data/files/received_copies.h"
#include "hemiola/config/flags.h"
#include "hemiola/net/node.h"
#include "hemiola/report/progress.h"
#include "job/job.h"

namespace hemiola {

// Outlives the run if the job ends while it loads.
class RunData {
 public:
  RunData(const Job& job, const Flags& f, Progress& progress)
      : flags(f), job_(job), progress_(&progress) {}

  // Other nodes get the data from this node, or it from them. `later`: the job may have begun, and
  // then this node knows only one of them at first.
  void share(net::Node& node, NodeId self, bool later);
  void load();
  // As FilePlaces, for others that ask for the data. REQUIRES: share() was called.
  std::string place(const std::string& name) { return copies_->place(name); }
  // The node is over: from now on load() neither says nor asks anything.
  void hush();

  Flags flags;  // which run this is

 private:
  void ask(Call& call);
  void stop(const std::string& why);

  const Job job_;  // the task may refer to it
  std::mutex mutex_;
  Progress* progress_;            // guarded by mutex_
  std::shared_mutex node_mutex_;  // held while the node is used
  net::Node* node_ = nullptr;     // guarded by node_mutex_
  OwnCopies* own_ = nullptr;      // if this node sees the data
  std::unique_ptr<JobCopies> copies_;

 public:
  LoadedTask loaded;  // goes before `copies_`, which it may be mapped from
  double seconds = 0;
};

}  // namespace hemiola
