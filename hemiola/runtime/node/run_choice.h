// A *run* is one execution of a training job, and has a folder for its checkpoints and results.
// These functions choose that folder, and the checkpoint from which the run resumes. Hemiola's
// launcher decides this for all nodes that it starts. Under an external launcher such as srun, node
// 0 decides, and the others are told the decision when they join the job, so they do not need a
// common file system.
//
// A NodeSetup holds the Config that the user's program passes in, the parsed settings
// (EngineConfig) and the Flags, which describe the chosen run to a node.
#pragma once

#include <optional>
#include <string>

#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola::runtime {

// Begins a run in Config::folder, or else in runs/NAME/N, where NAME is the job's name and N the
// next free number (runs/NAME/sim/N if `simulated` is true). Writes what it has decided into
// setup.flags, which the nodes are given. Returns nullopt if Config::writes_files is false. Throws
// Error if the run cannot begin or resume.
//
// If Config::resume names the folder of a run, that run continues in its own folder, unless
// Config::folder names another one. In that case, or if Config::resume names a single checkpoint or
// a model that a run has saved as its result, a new run begins with the state that Config::resume
// names. If Config::resume is unset, nothing is resumed. An empty string stands for the run in
// Config::folder, or else for the job's newest run with a checkpoint. kResumeIfAny does the same,
// but starts afresh if there is no checkpoint.
std::optional<RunFolder> choose_run(NodeSetup& setup, bool simulated = false);
// Calls Config::fetch_checkpoint, the user's function that copies a checkpoint from external
// storage, unless the run has a checkpoint to resume from already. `decides` is true on the one
// node that chooses for all. That node resumes from the checkpoint that it has fetched; the others
// learn its choice in join_run().
void fetch_checkpoint(NodeSetup& setup, bool decides);
// Tells the *frontend* which folder was chosen, by calling Frontend::on_folder. A frontend is an
// application with configuration files or a command line of its own, such as `hemiola train`.
void announce_folder(const NodeSetup& setup);

// Finds the newest complete checkpoint in the folder `from`, or in this run's folder if `from` is
// an empty string. `from` may also name a saved model. The result has the checkpoint's path and its
// number of complete epochs. Logs to `events` which checkpoint it is, and why newer ones are not
// used. Throws Error if there is none, or if the frontend's callback Frontend::check_resume refuses
// it.
ResumeFlags checkpoint_to_resume(const NodeSetup& setup, const std::string& from,
                                 EventStream& events);

// The flags with which the run would resume from the checkpoint that it has just written into this
// folder. Returns nothing if the checkpoint cannot be read.
std::optional<ResumeFlags> describe_new_checkpoint(const std::string& checkpoint);

// Node 0 calls this if Hemiola's launcher has chosen a checkpoint from a node's report, without
// being able to see the checkpoint's files. Throws Error with ErrorCode::state_lost if the
// checkpoint is damaged or missing, which makes the launcher choose another.
void verify_reported_checkpoint(const ResumeFlags& resume);

// Whether `resume.path` leads, on this machine, to the checkpoint that was chosen for the run.
bool sees_checkpoint(const ResumeFlags& resume);

// If the setting checkpoint.dir puts the checkpoints elsewhere, creates a symbolic link to them in
// the run's folder, with the name `checkpoints`.
void link_checkpoints(const EngineConfig& config, const Flags& flags);

// Called when this node joins a job. Updates `flags` from `text`, the description of the chosen run
// that comes with the list of the job's nodes (Membership::run). Returns false if `flags` already
// described that run. Throws Error with the reason if the run cannot begin.
bool join_run(const EngineConfig& config, const std::string& text, Flags& flags);

}  // namespace hemiola::runtime
