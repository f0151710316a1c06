// What travels between nodes that do not see the same folders: the job's data, and the run.
#pragma once

#include "data/options.h"
#include "hemiola/config/flags.h"
#include "hemiola/transfer/file_transfer.h"
#include "job/job.h"

namespace hemiola {

// Whether all files of the data are here. True also for data that need none.
bool sees_files(const DataOptions& data);

// Node 0 offers its run to the others as long as this exists: what it tells about it (run_text) and
// the checkpoint that it resumes from.
class RunOffer {
 public:
  explicit RunOffer(const Flags& flags);
  ~RunOffer();
  RunOffer(const RunOffer&) = delete;
  RunOffer& operator=(const RunOffer&) = delete;

  // `data`: for all other names.
  FilePlaces fetched(FilePlaces data) const;

 private:
  const std::string out_, resumed_;
};

// What a node that does not see node 0's folders needs to know of the run.
struct FarRun {
  Flags flags;        // as node 0 has told them, with a checkpoint that can be read here
  std::string there;  // the run's folder on node 0; empty: this node sees it
};
// Asks node 0. If that is another process by now, which offers nothing, `flags` are as before.
FarRun ask_for_run(const Job& job, const Flags& flags, const Ask& ask);

}  // namespace hemiola
