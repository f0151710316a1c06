#include "hemiola/steps/sum_download.h"

#include <algorithm>

#include "hemiola/device_sum.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::steps {

void SumDownload::begin(Instant now, Outbox& out) {
  HEMIOLA_CHECK(steps_.device && !steps_.added.empty());
  const Sabotage sabotage = steps_.options.tuning.sabotage;
  const bool reuses = sabotage == Sabotage::reuses_download && steps_.device->is_downloading();
  phase_ = reuses ? Phase::downloading : Phase::awaiting_earlier;
  began_ = now;
  steps_.waits_for_device = sabotage != Sabotage::hides_hung_device;
  out.wake_at(StateMachineId::steps, now, kTimerTag);
}

bool SumDownload::on_timer(Instant now, Outbox& out) {
  if (phase_ == Phase::idle) return false;
  const Sabotage sabotage = steps_.options.tuning.sabotage;
  DeviceSum& device = *steps_.device;
  if (phase_ == Phase::awaiting_earlier) {
    if (!device.is_downloading() || sabotage == Sabotage::overlaps_downloads) {
      device.begin_download(steps_.accumulator.sums());
      phase_ = Phase::downloading;
    }
  } else if (!device.is_downloading() || sabotage == Sabotage::sums_before_download) {
    phase_ = Phase::idle;
    steps_.waits_for_device = false;
    return true;
  }
  // Polling prolongs a long download by at most a sixteenth.
  const Duration interval = std::max(microseconds(100), Duration{(now - began_).ns / 16});
  out.wake_at(StateMachineId::steps, now + interval, kTimerTag);
  return false;
}

}  // namespace hemiola::steps
