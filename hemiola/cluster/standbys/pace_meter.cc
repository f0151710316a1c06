#include "hemiola/cluster/standbys/pace_meter.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace hemiola::standbys {
namespace {

constexpr Duration kShortestSample = milliseconds(500);
constexpr size_t kKeptSamples = 15;
// A step is overdue after this time, if it has also taken twice as long as usual.
constexpr double kShortestOverdueSeconds = 10;

}  // namespace

bool is_long(const std::vector<NodeSpeed>& nodes) {
  constexpr double kLongSeconds = 5;
  return std::ranges::any_of(nodes, [](const NodeSpeed& node) {
    return node.micro_batches * node.micro_batch_seconds >= kLongSeconds;
  });
}

void PaceMeter::on_step(const StepSample& step, Instant now) {
  if (latest_ && latest_->work.kind != step.work.kind) *this = {};
  if (step.has_ended) last_overdue_step_ = samples_.empty() ? 0 : overdue_step(now);
  latest_ = step;
  latest_at_ = now;
  if (!step.has_ended) return;
  const Duration whole = now - std::exchange(last_step_ended_, now);
  const double pause = pause_before(step, whole);
  const uint32_t size_before = std::exchange(last_step_size_, step.work.micro_batches);
  if (step.is_untypical || !open_since_) {
    open_ = {};
    open_steps_ = 0;
    open_since_ = now;
    return;
  }
  // The last step of an epoch may be smaller than the others. A round of local steps stays whole.
  if (step.work.kind == StepWork::Kind::exact && step.work.micro_batches < size_before) {
    open_since_ = *open_since_ + whole;
    return;
  }
  if (step.work.micro_batches >= open_.work.micro_batches) open_.work = step.work;
  open_steps_ += step.fraction;
  open_since_ = *open_since_ + seconds(pause);
  open_.nodes.resize(step.nodes.size());
  for (size_t n = 0; n < step.nodes.size(); ++n) {
    open_.nodes[n].micro_batch_seconds = step.nodes[n].micro_batch_seconds;
    open_.nodes[n].update_seconds += step.nodes[n].update_seconds - pause;
    open_.nodes[n].micro_batches += step.nodes[n].micro_batches;
  }
  const uint32_t round = step.nodes.size() == 1 ? 1 : step.work.steps_per_round;
  if (++open_.steps % round != 0 || now - *open_since_ < kShortestSample) return;
  open_.seconds = (now - *std::exchange(open_since_, now)).seconds() / open_steps_;
  for (NodeSpeed& node : open_.nodes) {
    node.update_seconds /= open_steps_;
    node.micro_batches /= open_steps_;
  }
  if (std::exchange(is_predicted_, false)) samples_.clear();
  samples_.push_back(std::exchange(open_, {}));
  open_steps_ = 0;
  if (samples_.size() > kKeptSamples) samples_.pop_front();
}

// The survivors compute the others' micro-batches, and all else takes as long as before.
PaceMeter PaceMeter::for_survivors(const std::vector<size_t>& ranks) const {
  if (!has_long_steps() || usual()->work.kind != StepWork::Kind::exact) return {};
  Pace pace = *usual();
  pace.nodes.clear();
  for (const size_t rank : ranks) pace.nodes.push_back(usual()->nodes.at(rank));
  const double before = summed_speed(usual()->nodes), after = summed_speed(pace.nodes);
  if (after == 0) return {};
  pace.seconds += pace.work.micro_batches * (1 / after - 1 / before);
  for (NodeSpeed& node : pace.nodes) node.micro_batches *= before / after;
  PaceMeter meter;
  meter.samples_ = {pace};
  meter.is_predicted_ = true;
  return meter;
}

double PaceMeter::pause_before(const StepSample& step, Duration whole) {
  const double update = std::ranges::min(step.nodes, {}, &NodeSpeed::update_seconds).update_seconds;
  if (update == 0) return 0;
  shortest_update_ = std::min(shortest_update_, update);
  const double pause = update - shortest_update_;
  return pause > whole.seconds() / 10 ? pause : 0;
}

std::vector<double> PaceMeter::samples() const {
  std::vector<double> seconds;
  uint32_t steps = 0;
  for (const Pace& sample : samples_) {
    seconds.push_back(sample.seconds);
    steps += sample.steps;
  }
  return steps >= 3 || has_long_steps() ? seconds : std::vector<double>();
}

bool PaceMeter::has_long_steps() const {
  return std::ranges::any_of(samples_, is_long, &Pace::nodes);
}

const Pace* PaceMeter::usual() const {
  const auto latest = samples_.end() - std::min<ptrdiff_t>(std::ssize(samples_), 3);
  return samples_.empty() ? nullptr
                          : &*std::ranges::min_element(latest, samples_.end(), {}, &Pace::seconds);
}

double PaceMeter::overdue_step(Instant now) const {
  const Pace* const pace = usual();
  // Before an all-reduce the program may be evaluating, and before the first sample compiling.
  if (latest_->has_ended && (!pace || latest_->work.kind == StepWork::Kind::exact)) return 0;
  const double waited = (now - latest_at_).seconds();
  const double least = waited / latest_->work.steps_per_round;
  return waited > kShortestOverdueSeconds && (!pace || least > 2 * pace->seconds) ? least : 0;
}

std::optional<Pace> PaceMeter::pace(Instant now) const {
  if (!latest_) return std::nullopt;
  if (const double least = std::max(overdue_step(now), last_overdue_step_); least > 0)
    return Pace{latest_->work, usual() ? usual()->nodes : latest_->nodes, least};
  if (samples().empty()) return std::nullopt;
  Pace pace = *usual();
  // In one sample a node may have had a hiccup, or no work only because it was late.
  for (size_t n = 0; n < pace.nodes.size(); ++n) {
    double& update = pace.nodes[n].update_seconds;
    for (const Pace& sample : samples_ | std::views::reverse | std::views::take(3))
      update = std::min(update, sample.nodes[n].update_seconds);
    double sum = 0;
    for (const Pace& sample : samples_) sum += sample.nodes[n].micro_batches;
    pace.nodes[n].micro_batches = sum / static_cast<double>(samples_.size());
  }
  return pace;
}

bool PaceMeter::is_early_in_step(Duration tolerance, Instant now) const {
  const double step = samples_.empty() ? 0 : samples_.back().seconds;
  if (latest_ && latest_->work.kind == StepWork::Kind::pass) return true;  // it has no all-reduce
  return now - last_step_ended_ <= std::max(tolerance, seconds(step / (has_long_steps() ? 2 : 4)));
}

}  // namespace hemiola::standbys
