#include "hemiola/table/owner/row_expiry.h"

#include <cmath>

namespace hemiola::table {

ExpiryCheck check_expiry(Partition& partition, const TableOptions& options, uint64_t step) {
  // A float cannot hold every step beyond 2^24, so the date is rounded up and no row expires early.
  auto now = static_cast<float>(step);
  if (static_cast<uint64_t>(now) < step) now = std::nextafter(now, INFINITY);
  const double last_expired =
      static_cast<double>(step) - static_cast<double>(options.growth.expire_after);
  ExpiryCheck check;
  for (uint32_t slot = 0; slot < partition.size(); ++slot) {
    float& date = partition.row(slot)[options.spec.row_length - 1];
    // A date can lie in the future if resuming has set the count of steps back.
    if (date <= 0 || date > now) {
      date = now;
      check.has_dated_rows = true;
    } else if (date <= last_expired) {
      check.expired.push_back(slot);
    }
  }
  return check;
}

}  // namespace hemiola::table
