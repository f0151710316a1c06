// Tracks checkpoints that the supervisor cannot see, because the leader writes them on its own host
// and the hosts need not share a folder. Otherwise a restart or `--resume` would miss them.
//
// The leader reports each checkpoint. If the newest is not visible here, a note in the run's folder
// names its host. At a restart, node 0 runs on that host and verifies the checkpoint. If it is
// damaged or missing, the job restarts once more from the previous one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/config/flags.h"

namespace hemiola {

class HostCheckpoints {
 public:
  // Both folders are on the supervisor's machine.
  HostCheckpoints(std::string run_folder, std::string checkpoint_folder);

  void on_report(const std::string& host, const ResumeFlags& checkpoint);
  bool has_report() const { return !reports_.empty(); }

  // Replaces `flags.resume` if a newer checkpoint was reported, and moves its host to the front of
  // `hosts`, because the other nodes get it from node 0. Without `may_reorder`, only the reports of
  // the first host count. REQUIRES: `hosts` has all hosts that have reported.
  void prepare_restart(Flags& flags, std::vector<std::string>& hosts, bool may_reorder) const;
  // Node 0, on `host`, has found this checkpoint to be damaged or missing.
  void discard(const std::string& host, const ResumeFlags& checkpoint);

  // Tells the user where the results are, unless the supervisor sees them. Call it at the end.
  void print_location() const;

 private:
  struct Report {
    std::string host;
    ResumeFlags checkpoint;
    bool was_visible = false;  // on the supervisor's machine, when it was reported
  };

  bool is_visible(const ResumeFlags& checkpoint) const;

  const std::string run_folder_, checkpoint_folder_;
  uint32_t highest_number_;      // of the checkpoints that were reported, or were here at the start
  std::vector<Report> reports_;  // the last few of each host, the newest first
};

}  // namespace hemiola
