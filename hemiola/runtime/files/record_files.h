// Writes two files into the output folder of a *run*, which is one execution of a training job.
// record.json is the run's *record*: its settings, and measurements over time such as how long the
// workers have computed and waited. report.html is a performance report, which is made from the
// record when the run ends.
//
// The leader, the node that coordinates the job, writes both with the measurements that it has
// collected from all nodes (record/state_machine.h). While the job runs, a background thread
// replaces record.json about once a second (as rarely as every 10 s if it is slow to serialise), so
// that a run can be watched and a killed one leaves its record. A run never fails because these
// files cannot be written.
//
// A leader that the other nodes have declared failed may merely have been suspended, and wake up.
// The record therefore contains the *generation*, a number that grows whenever the set of nodes
// changes, and a leader does not overwrite a record with a higher one that has appeared meanwhile.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "hemiola/events.h"
#include "hemiola/events/summary.h"
#include "hemiola/record/node_recorder.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/storage/background.h"

namespace hemiola::runtime {

// Thread-safe.
class RecordFiles {
 public:
  // `setup` has the job's configuration, `flags` the run's folder and id, and `declared` the
  // training program's description of its model. `recorder` holds the measurements. If the folder
  // has a record of the same run, as after resuming from a checkpoint, its measurements are added
  // to `recorder`. `recorder` and `setup` must outlive this object. `unix_time` is now, in seconds
  // since 1970; 0 in a simulation.
  RecordFiles(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
              record::NodeRecorder& recorder, double unix_time);

  void set_generation(Generation generation) { generation_ = generation.value; }
  // While `keeps` is true, nothing is written if the folder already had a report, and a record that
  // shows this run as finished, when this object was created.
  void keep_finished_record(bool keeps) { keeps_record_ = keeps && has_finished_record_; }
  // Starts to write the record if the next periodic write is due. It does not block.
  void write_soon();
  // Writes the record in the calling thread.
  void write_now();
  // Call one of these when the run has ended, with its final results or with the reason for its
  // failure. They write both files, emit the event ReportWritten, and disable further writes.
  // write_failure() does nothing if training has not begun.
  void write_result(const Summary& summary);
  void write_failure(const std::string& reason);
  // Call this instead if only the leader has failed, and expects the other nodes to continue. The
  // record stays in the state `running`, and the next leader replaces it. But if the others fail
  // too before they have written anything, as with a bug in the program, the files give this
  // reason.
  void write_leaders_failure(const std::string& reason);
  // Disables further writes. Afterwards the background thread no longer calls `recorder.now()`,
  // which reads the clock of the node's event loop.
  void close();

 private:
  // Writes the record and returns it. Returns nullopt if keep_finished_record() prevents that, or
  // if the file has a higher generation. Throws Error.
  // REQUIRES: mutex_ is held.
  std::optional<record::RunRecord> write_record();
  // Writes both files for the last time. `describe_end` stores how the run or this node has ended.
  void write_last(const std::function<void(record::RunFacts&)>& describe_end);
  // A number that changes whenever record.json is replaced.
  uint64_t fingerprint_of_file() const;

  EventStream& events_;
  record::NodeRecorder& recorder_;
  const std::string folder_;
  std::atomic<uint32_t> generation_ = 0;
  bool has_finished_record_ = false;  // set only by the constructor
  std::atomic<bool> keeps_record_ = false;
  const Instant created_at_;            // of this object, by the clock of `recorder_`
  std::atomic<int64_t> next_write_ns_;  // write_soon() does nothing before this time on that clock

  std::mutex mutex_;                // guards the files, and the following
  record::RunFacts facts_;          // the part of the record that is about the run as a whole
  uint64_t known_fingerprint_ = 0;  // of record.json, when this node last read or wrote it
  bool has_written_ = false;
  bool has_ended_ = false;

  // The background thread. It is the last member, so that its work ends before the others are
  // destroyed. Its tasks need no buffers, so the arguments ask for one buffer of 0 bytes.
  Background background_{1, 0};
};

}  // namespace hemiola::runtime
