// Chooses a run's folder and the checkpoint from which it resumes. The launcher decides, or a node
// that is alone.
#pragma once

#include <optional>
#include <string>

#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::runtime {

// Begins or resumes the run that Config::folder and Config::resume ask for, by default in
// runs/NAME/N (runs/NAME/sim/N if `simulated`), and describes it in setup.flags. Resuming into
// another folder, or from a single checkpoint or model, begins a new run. Returns nullopt if the
// job writes no files. Throws Error.
std::optional<RunFolder> choose_run(NodeSetup& setup, bool simulated = false);
// Calls Config::fetch_checkpoint unless the run has a checkpoint already. The one node that
// `decides` resumes from the result; the others learn the founder's choice in adopt_checkpoint().
// Returns what this node would choose, or nothing if it cannot reach the checkpoints.
std::optional<ResumeFlags> fetch_checkpoint(NodeSetup& setup, bool decides);
// Calls Frontend::on_folder.
void announce_folder(const NodeSetup& setup);

// The saved model or newest complete checkpoint in `from` (if empty, in this run). Logs why newer
// ones are passed over. Throws Error if there is none, or if Frontend::check_resume refuses it.
ResumeFlags checkpoint_to_resume(const NodeSetup& setup, const std::string& from,
                                 EventStream& events);

// Links `checkpoints` in the run's folder to checkpoint.dir, if that is elsewhere.
void link_checkpoints(const EngineConfig& config, const Flags& flags);

// The launcher does not know of a checkpoint that the founder has fetched. Takes that from
// `choice` (Membership::run), and returns whether there was one. Another machine says only which
// checkpoint it is, and this node looks for it in its own folders. Throws Error.
bool adopt_checkpoint(const EngineConfig& config, const std::string& choice, bool spans_machines,
                      Flags& flags);
// Throws Error if this node has a checkpoint, but the job is about to begin without one.
void require_founders_checkpoint(const std::string& choice, const Flags& flags);

}  // namespace hemiola::runtime
