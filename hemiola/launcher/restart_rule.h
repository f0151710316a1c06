// When a node whose process has ended is started again.
//
// A process outside the job costs the others nothing. So a former member is started at once, and
// its account decides when it is admitted (cluster/accounts.h). The delays here only keep a node
// that never gets that far from using up its machine.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/core/types.h"

namespace hemiola {

// Of a node, since one of its processes was last a member.
struct FailedStarts {
  static constexpr uint32_t kMany = 3;  // so many are no accident

  uint32_t all = 0;
  uint32_t by_error = 0;  // the others were killed, or lost with their machine

  bool are_many() const { return all >= kMany; }
  bool may_be_accidents() const { return by_error == 0 && !are_many(); }
};

struct NextStart {
  enum class When : uint8_t { now, later, never };
  When when;
  std::string text;
};

// `works_elsewhere`: another process runs that has got past where a mistake in the program would
// have ended it.
NextStart decide_restart(FailedStarts failed, Duration since_last_start, bool has_job_begun,
                         bool works_elsewhere);

}  // namespace hemiola
