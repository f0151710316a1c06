// The leader's writer of record.json and report.html. A failed write never fails the run.
//
// The record is replaced in the background every 1 to 10 s, so that a run can be watched and a
// killed one leaves its record. A deposed leader may wake up, so a record of a higher generation is
// never overwritten.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <string>

#include "hemiola/events.h"
#include "hemiola/events/summary.h"
#include "hemiola/record/live_diagnosis.h"
#include "hemiola/record/node_recorder.h"
#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/worker/declarations.h"

namespace hemiola::runtime {

// Thread-safe.
class RecordFiles {
 public:
  using Refusals = std::function<std::vector<record::RefusedMachine>()>;

  // Adds the folder's record of the same run, if any, to `recorder`. `recorder` and `setup` must
  // outlive this. `unix_time` is in seconds, and 0 in a simulation.
  RecordFiles(const NodeSetup& setup, const Flags& flags, const Declarations& declared,
              record::NodeRecorder& recorder, double unix_time, Refusals refusals);

  void set_generation(Generation generation) { generation_ = generation.value; }
  // While `keeps` is true, the files of an earlier attempt that finished are not replaced.
  void keep_finished_record(bool keeps) { keeps_record_ = keeps && has_finished_record_; }
  // Starts to write the record if the next periodic write is due. It does not block.
  void write_soon();
  // It may emit BottleneckFound.
  void write_now();
  // These write both files, emit ReportWritten and disable further writes. write_failure() does
  // nothing before training has begun.
  void write_result(const Summary& summary);
  void write_failure(const std::string& reason);
  // For a leader that expects the others to continue. The record stays `running`, but gives this
  // reason in case they fail too before they have written anything.
  void write_leaders_failure(const std::string& reason);
  // Disables further writes. Afterwards the event loop's clock is no longer read.
  void close();

 private:
  // Writes the record and returns it. Returns nullopt if keep_finished_record() prevents that, or
  // if the file has a higher generation. Throws Error.
  // REQUIRES: mutex_ is held.
  std::optional<record::RunRecord> write_record();
  void write_last(const std::function<void(record::RunFacts&)>& describe_end);
  // A number that changes whenever record.json is replaced.
  uint64_t fingerprint_of_file() const;

  EventStream& events_;
  record::NodeRecorder& recorder_;
  const Refusals refusals_;
  const std::string folder_;
  std::atomic<uint32_t> generation_ = 0;
  bool has_finished_record_ = false;  // set only by the constructor
  std::atomic<bool> keeps_record_ = false;
  const Instant created_at_;            // of this object, by the clock of `recorder_`
  std::atomic<int64_t> next_write_ns_;  // write_soon() does nothing before this time on that clock

  std::mutex mutex_;  // guards the files, and the following
  record::RunFacts facts_;
  record::LiveDiagnosis live_diagnosis_;
  uint64_t known_fingerprint_ = 0;  // of record.json, when this node last read or wrote it
  bool has_written_ = false;
  bool has_ended_ = false;

  // Last, so that its work ends before the other members are destroyed.
  std::future<void> background_;
};

}  // namespace hemiola::runtime
