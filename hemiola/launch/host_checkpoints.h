// The supervisor, the process that starts and restarts the nodes of a job on several hosts, may not
// *see* the checkpoints, that is, find them in the file system of its own machine. They are written
// on the host of the leader (the node that coordinates the job), and the hosts need not share a
// folder. The supervisor would then restart the job from an outdated checkpoint or from the
// beginning, and so would a later `--resume`.
//
// The leader therefore reports each checkpoint to the supervisor, which keeps the latest reports in
// a HostCheckpoints object. If the supervisor does not see the newest checkpoint, a note in the
// run's output folder on its own machine names the host (note_checkpoint_host() in
// storage/run_files.h).
//
// The supervisor cannot check that a checkpoint which it does not see is still intact. So at a
// restart it starts node 0 on the host that has the checkpoint, and that node verifies it. If the
// checkpoint is damaged or missing, its report is discarded, and the job restarts once more from
// the previous checkpoint.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/config/flags.h"

namespace hemiola {

class HostCheckpoints {
 public:
  // `run_folder` and `checkpoint_folder` are the run's folders on the supervisor's machine.
  HostCheckpoints(std::string run_folder, std::string checkpoint_folder);

  // The leader, which runs on `host`, has completed a checkpoint. `checkpoint` has its path, its
  // number and all else that a node needs to resume from it.
  void on_report(const std::string& host, const ResumeFlags& checkpoint);
  bool has_report() const { return !reports_.empty(); }

  // For a restart of all nodes. `flags.resume` is the checkpoint that the supervisor has found
  // itself, and is replaced if a newer one was reported. The other nodes get the checkpoint from
  // node 0, so the host that has it moves to the front of `hosts`. If `may_reorder` is false, only
  // the reports of the first host count. REQUIRES: `hosts` has all hosts that have reported.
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
