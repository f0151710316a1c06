#include "hemiola/launcher/restart_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/text/human.h"

namespace hemiola {

NextStart decide_restart(FailedStarts failed, Duration since_last_start, bool has_job_begun,
                         bool works_elsewhere) {
  using enum NextStart::When;
  constexpr Duration kShortestInterval = milliseconds(250), kLongestInterval = seconds(60);
  if (!works_elsewhere && has_job_begun)
    return {later, "it will be started again when the job advances"};
  if (!works_elsewhere && !failed.may_be_accidents())
    return {later, "it will be started again when another node is ready"};
  if (failed.by_error >= FailedStarts::kMany)
    return {never, fmt::format("it is set aside after {} failed starts", failed.by_error)};
  const Duration interval =
      std::min(Duration{kShortestInterval.ns << std::min(failed.all, 16u)}, kLongestInterval);
  if (since_last_start >= interval) return {now, "started again"};
  const double seconds = std::ceil((interval - since_last_start).seconds());
  return {later, "it will be started again in " + human_seconds(seconds)};
}

}  // namespace hemiola
