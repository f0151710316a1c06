#include "hemiola/runtime/position/position_tracker.h"

#include <fmt/format.h>

#include <utility>

namespace hemiola::runtime {
namespace {

constexpr uint64_t kMaxKeptBytes = 64 << 20;

uint64_t bytes_to_keep(const std::vector<double>& values) {
  constexpr uint64_t kOverhead = 96;
  return kOverhead + values.size() * sizeof(double);
}

}  // namespace

void PositionTracker::start(const ProgressLog& log, const Bytes& target, bool joins) {
  pass_ = log.pass();
  seconds_ = log.last_pass_ended();
  joins_ = joins;
  if (!target.empty()) target_ = decode_position(target);
}

Bytes PositionTracker::encode() const {
  Position position = here_;
  position.records.assign(records_.all().begin(), records_.all().end());
  position.pending = records_.pending();
  return encode_position(position);
}

void PositionTracker::mark_epoch(Position::Epoch epoch) {
  obstacle_ = epoch.has_ended ? "its loop over epochs has ended; train inside that loop" : "";
  if (epoch.has_ended && here_.epoch) at_previous_epoch_ = std::move(here_.epoch->variables);
  epoch.variables = variables_.save();
  here_.epoch = std::move(epoch);
  here_.loop.reset();
  here_.in_epoch.clear();
  kept_bytes_ = 0;
}

void PositionTracker::take_back_epoch() {
  if (!variables_.differ_only_in_counters(at_previous_epoch_, here_.epoch->variables)) return;
  --here_.epoch->index;
  here_.epoch->variables = std::move(at_previous_epoch_);
  records_.drop_last(false);
}

void PositionTracker::mark_loop(Position::InnerLoop loop) {
  loop.variables = variables_.save();
  here_.loop = std::move(loop);
}

void PositionTracker::mark_blocks(std::vector<double> result) {
  here_.loop->result = std::move(result);
  variables_.save_counters(here_.loop->variables);
}

void PositionTracker::close_loop() {
  const auto loop = std::exchange(here_.loop, std::nullopt);
  if (loop && loop->has_ended()) keep_result(loop->name, loop->result);
}

void PositionTracker::keep_result(const std::string& name, const std::vector<double>& values) {
  if (here_.loop || !obstacle_.empty()) return;  // no way leads through this call
  kept_bytes_ += bytes_to_keep(values);
  if (kept_bytes_ <= kMaxKeptBytes) {
    results_of(here_)[name].push_back(std::make_shared<const std::vector<double>>(values));
  } else {
    results_of(here_).clear();
    obstacle_ =
        "a new process would need more than 64 MB of earlier results of sum(); keep large arrays "
        "in a table or a replica";
  }
}

const std::vector<double>* PositionTracker::note(const std::string& name) const {
  const auto found = here_.before_epochs.find(name);
  return found == here_.before_epochs.end() ? nullptr : found->second.at(0).get();
}

void PositionTracker::set_note(const std::string& name, std::vector<double> values) {
  here_.before_epochs[name] = {std::make_shared<const std::vector<double>>(std::move(values))};
}

void PositionTracker::note_write() {
  if (!obstacle_.empty()) return;
  obstacle_ =
      "a new process would repeat an earlier push or step; move that into once() or blocks(), or "
      "into a loop of short epochs()";
}

size_t PositionTracker::results_left(const std::string& name) {
  return results_of(*target_)[name].size() - recalled_[name];
}

bool PositionTracker::is_target_loop(const std::string& name) {
  return target_->epoch.has_value() == here_.epoch.has_value() && target_->loop &&
         target_->loop->name == name && results_left(name) == 0;
}

std::vector<double> PositionTracker::recall(const std::string& name) {
  if (results_left(name) == 0)
    throw deviation("has an additional evaluation, loop or sum: " + name);
  return *results_of(*target_)[name][recalled_[name]++];
}

std::vector<double> PositionTracker::replace(const std::string& name, std::vector<double> values) {
  auto& all = results_of(*target_)[name];
  if (results_left(name) == 0) all.push_back(std::make_shared<const std::vector<double>>());
  return *std::exchange(all[recalled_[name]++],
                        std::make_shared<const std::vector<double>>(std::move(values)));
}

void PositionTracker::enter_target_epoch(uint32_t count) {
  target_->epoch->count = count;
  here_.epoch = target_->epoch;
  recalled_.clear();
  variables_.load(here_.epoch->variables);
  records_.restore(*target_);
}

void PositionTracker::arrive() {
  here_ = *std::exchange(target_, std::nullopt);
  if (here_.loop) variables_.load(here_.loop->variables);
  records_.restore(here_);
  here_.records.clear();
  here_.pending.reset();
  for (const auto& [name, all] : results_of(here_)) {
    for (const auto& values : all) kept_bytes_ += bytes_to_keep(*values);
  }
}

Error PositionTracker::deviation(std::string_view has_done) const {
  if (joins_) {
    return Error(
        fmt::format("on its way to the job's position, this new process {}; all nodes must run the "
                    "same program with the same data and options",
                    has_done));
  }
  return Error(fmt::format("on its way to the checkpoint's position, the program {}; resume with "
                           "the program that wrote it, or start from its saved model",
                           has_done),
               ErrorCode::incompatible);
}

}  // namespace hemiola::runtime
