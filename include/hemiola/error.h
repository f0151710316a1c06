// The exception that Hemiola throws. It has a sentence for people, which may be reworded, and a
// code for programs. When an Error in a worker ends a job, its code reaches all nodes.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>

namespace hemiola {

enum class ErrorCode : uint8_t {
  invalid_input,     // a setting, a file or an API call is wrong, so a retry will not help
  incompatible,      // the checkpoint or saved model to resume from does not match the job's model
  interrupted,       // the job was asked to stop; the model as trained until then is saved
  diverged,          // the loss or a parameter is not a finite number
  disk_full,         // results cannot be written; a later attempt may find room
  unavailable,       // a required node or service does not answer; a later attempt may succeed
  other_job,         // the node that this one connected to belongs to another job
  cut_off,           // this node reaches fewer than half of the nodes that may still be running
  state_lost,        // the job must resume from a checkpoint, because the nodes have lost its model
  rows_lost,         // rows of a table were lost together with all their backups
  removed,           // the other nodes continue without this one, because it did not answer
  left,              // this node has left the job because it was asked to; the others continue
  job_over,          // this process joined too late: the job had finished
  job_failed,        // an error on another node or worker has ended the job
  out_of_memory,     // the model does not fit into the nodes' memory; the job needs more nodes
  differs,           // this node has other code, data or results than the job; the others continue
  faulty,            // the other nodes have found that this one computes wrongly, and continue
  disputed,          // nodes differ in these ways, and no majority says which are right
  too_many_at_once,  // several micro-batches have failed, as for lack of memory; the next process
                     // takes fewer
};
inline constexpr ErrorCode kLastErrorCode = ErrorCode::too_many_at_once;

// The enumerator's name, such as "disk_full", as the events file and the Python API use it.
std::string_view to_string(ErrorCode code);

// The exit status of a process whose job has ended for this reason:
//   75   for disk_full, unavailable, cut_off, state_lost, rows_lost, removed and
//        too_many_at_once, after which a retry may help (EX_TEMPFAIL);
//   130  for interrupted and left: the job is unfinished because somebody asked it to stop;
//   0    only for job_over, because the job's work is complete;
//   1    for everything else, where another attempt cannot help.
int exit_code(ErrorCode code);

class Error : public std::runtime_error {
 public:
  explicit Error(const std::string& text, ErrorCode code = ErrorCode::invalid_input)
      : std::runtime_error(text), code_(code) {}

  ErrorCode code() const { return code_; }

 private:
  ErrorCode code_;
};

// The code of an Error, and job_failed for any other exception.
ErrorCode code_of(const std::exception& error);

}  // namespace hemiola
