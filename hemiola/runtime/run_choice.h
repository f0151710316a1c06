// Chooses the run, that is, the execution of a job: the folder in which it writes, and the
// checkpoint from which it resumes. One process decides this for all nodes. Nodes that a launcher
// such as srun has started hear of it when they join, so they do not need a common file system.
#pragma once

#include <optional>
#include <string>

#include "hemiola/runtime/node_setup.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola::runtime {

// Begins a run in Config::folder, or else under the next number in runs/NAME, and writes what it
// has decided into setup.flags, which the nodes are given. Returns nothing if the run writes no
// files. Throws Error.
//
// If Config::resume names a run, that run continues in its own folder. If it names a single
// checkpoint or a model, or if Config::folder is a different folder, a new run begins from there.
std::optional<RunFolder> choose_run(NodeSetup& setup, bool simulated = false);
// Calls Config::fetch_checkpoint, the user's function that copies a checkpoint from external
// storage, unless the run has a checkpoint to resume from already. The node that `decides` resumes
// from that copy; the others learn its choice in join_run().
void fetch_checkpoint(NodeSetup& setup, bool decides);
// Tells the *frontend* which folder was chosen, by calling Frontend::on_folder. A frontend is an
// application with job files or a command line of its own, such as `hemiola train`.
void announce_folder(const NodeSetup& setup);

// Finds the newest complete checkpoint in `from`, or in this run's folder if that is empty. Tells
// `events` which one it is, and why newer ones are not used. Throws Error if there is none, or if
// Frontend::check_resume refuses it.
ResumeFlags checkpoint_to_resume(const NodeSetup& setup, const std::string& from,
                                 EventStream& events);

// If checkpoint.dir is set, makes `checkpoints` in the run's folder a link to where they are.
void link_checkpoints(const EngineConfig& config, const Flags& flags);

// This node enters a job whose first node has sent `text`, its description of the chosen run
// (Membership::run), and updates `flags` from it. Returns false if `flags` already described that
// run. Throws Error with the reason if the run cannot begin.
bool join_run(const EngineConfig& config, const std::string& text, Flags& flags);

}  // namespace hemiola::runtime
