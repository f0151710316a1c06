// Keeps record.json in the run's folder up to date, and writes report.html when the run ends.
//
// The leader, the node that coordinates the job, does this with what it has collected from all
// nodes (record/state_machine.h). While the job runs, a background thread replaces record.json
// about once a second, so that a run can be watched and a killed one leaves its record. A run never
// fails because these files cannot be written.
//
// A leader that was considered failed may only have been suspended. The record therefore contains
// the *generation*, a number that grows whenever the set of nodes changes, and a leader that finds
// a higher one in the file does not write.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "hemiola/events.h"
#include "hemiola/record/node_recorder.h"
#include "hemiola/report/summary.h"
#include "hemiola/runtime/declarations.h"
#include "hemiola/runtime/node_setup.h"
#include "hemiola/storage/background.h"

namespace hemiola::runtime {

// Thread-safe.
class RecordFiles {
 public:
  // If the folder has a record of the same run, as after a resume, this adds it to `recorder`. That
  // and `setup` must outlive this. `unix_time` is now, in seconds since 1970; 0 in a simulation.
  RecordFiles(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
              record::NodeRecorder& recorder, double unix_time);

  void set_generation(Generation generation) { generation_ = generation.value; }
  // Starts to write the record if it is due. It does not block.
  void write_soon();
  // These write both files, emit ReportWritten, and disable further writes.
  void write_result(const Summary& summary);
  void write_failure(const std::string& reason);
  // Disables further writes. Afterwards this no longer uses the recorder's clock.
  void close();

 private:
  // Writes the record and returns it, or returns nullopt if a later leader has taken over. Throws
  // Error. REQUIRES: mutex_ is held.
  std::optional<record::RunRecord> write_record();
  void write_last(const std::function<void(record::RunFacts&)>& describe_end);
  // A number that changes whenever record.json is replaced.
  uint64_t fingerprint_of_file() const;

  EventStream& events_;
  record::NodeRecorder& recorder_;
  const std::string folder_;
  std::atomic<uint32_t> generation_ = 0;
  const Instant created_at_;
  std::atomic<int64_t> next_write_ns_;

  std::mutex mutex_;  // guards the files, and the following
  record::RunFacts facts_;
  uint64_t known_fingerprint_ = 0;  // of record.json, when this node last read or wrote it
  bool has_written_ = false;
  bool has_ended_ = false;

  Background background_{1, 0};  // last, so that its work ends first
};

}  // namespace hemiola::runtime
