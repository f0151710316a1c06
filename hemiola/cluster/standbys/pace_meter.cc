#include "hemiola/cluster/standbys/pace_meter.h"

#include <algorithm>
#include <utility>

namespace hemiola::standbys {
namespace {

constexpr Duration kShortestSample = milliseconds(500);
constexpr size_t kKeptSamples = 15;
// A step is overdue after this time, if it has also taken twice as long as usual.
constexpr double kShortestOverdueSeconds = 10;

}  // namespace

void PaceMeter::on_step(const StepSample& step, Instant now) {
  if (latest_ && latest_->work.kind != step.work.kind) *this = {};
  latest_ = step;
  latest_at_ = now;
  if (!step.has_ended) return;
  last_step_ended_ = now;
  if (step.is_untypical || !open_since_) {
    open_ = {};
    open_steps_ = 0;
    open_since_ = now;
    return;
  }
  // The last step of an epoch may be smaller than the others.
  if (step.work.micro_batches >= open_.work.micro_batches) open_.work = step.work;
  open_steps_ += step.fraction;
  open_.nodes.resize(step.nodes.size());
  for (size_t n = 0; n < step.nodes.size(); ++n) {
    open_.nodes[n].micro_batch_seconds = step.nodes[n].micro_batch_seconds;
    open_.nodes[n].update_seconds += step.nodes[n].update_seconds;
    open_.nodes[n].micro_batches += step.nodes[n].micro_batches;
  }
  if (++open_.steps % step.work.steps_per_round != 0 || now - *open_since_ < kShortestSample)
    return;
  open_.seconds = (now - *std::exchange(open_since_, now)).seconds() / open_steps_;
  for (NodeSpeed& node : open_.nodes) {
    node.update_seconds /= open_steps_;
    node.micro_batches /= open_steps_;
  }
  samples_.push_back(std::exchange(open_, {}));
  open_steps_ = 0;
  if (samples_.size() > kKeptSamples) samples_.pop_front();
}

std::vector<double> PaceMeter::samples() const {
  std::vector<double> seconds;
  uint32_t steps = 0;
  for (const Pace& sample : samples_) {
    seconds.push_back(sample.seconds);
    steps += sample.steps;
  }
  return steps >= 3 ? seconds : std::vector<double>();
}

std::optional<Pace> PaceMeter::pace(Instant now) const {
  if (!latest_) return std::nullopt;
  std::optional<Pace> usual;
  for (size_t age = 1; age <= std::min<size_t>(samples_.size(), 3); ++age) {
    const Pace& sample = samples_[samples_.size() - age];
    if (!usual || sample.seconds < usual->seconds) usual = sample;
  }
  // Without a sample, only an all-reduce can be overdue, because nodes may still be compiling.
  if (usual || !latest_->has_ended) {
    const double waited = (now - (usual ? last_step_ended_ : latest_at_)).seconds();
    const double least = waited / latest_->work.steps_per_round;
    if (waited > kShortestOverdueSeconds && (!usual || least > 2 * usual->seconds))
      return Pace{latest_->work, usual ? usual->nodes : latest_->nodes, least};
  }
  return samples().empty() ? std::nullopt : usual;
}

bool PaceMeter::is_early_in_step(Duration tolerance, Instant now) const {
  const double step = samples_.empty() ? 0 : samples_.back().seconds;
  if (latest_ && latest_->work.kind == StepWork::Kind::pass) return true;  // it has no all-reduce
  return now - last_step_ended_ <= std::max(tolerance, seconds(step / 4));
}

}  // namespace hemiola::standbys
