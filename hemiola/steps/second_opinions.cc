#include "hemiola/steps/second_opinions.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <ranges>
#include <utility>

namespace hemiola::steps {
namespace {

constexpr uint32_t kStrikesToConvict = 3;
// At most so many steps lie between two strikes. The scale recovers only after far more.
constexpr uint64_t kStepsBetweenStrikes = 8, kStepsBetweenOverflows = 100;

}  // namespace

// Another dropout mask may give a somewhat smaller value, and a NaN may show in other tensors.
bool SecondOpinions::Doubt::is_shared_by(const AuditAnswer& answer) const {
  const int margin = Range::kHeadroom / 2 + static_cast<int>(std::bit_width(of.count - 1));
  return std::ranges::count(answer.largest, kNotFinite) > 0 ||
         (tensor < answer.largest.size() && answer.largest[tensor] >= reported - margin);
}

bool SecondOpinions::confirm(const OpenStep& open, const std::map<uint32_t, SentReport>& reports,
                             const MicroBatchScheduler& speeds, Outbox& out) {
  if (jury_.nodes() == 1) return true;
  if (doubt_ && !doubt_->is_dispelled) return false;
  if (std::exchange(doubt_, std::nullopt)) return true;
  Doubt worst;
  int most = 0;
  for (const SentReport& report : std::views::values(reports)) {
    for (size_t tensor = 0; tensor < report.largest.size(); ++tensor) {
      const Exponent largest = report.largest[tensor];
      const int excess = largest == kNotFinite ? kNotFinite : largest - open.ranges[tensor].limit;
      if (excess <= most) continue;
      most = excess;
      worst = {open.step, report.of, report.of.first, tensor, largest, report.sender};
    }
  }
  const auto witness = most > 0 ? witness_for(worst.sender, speeds) : std::nullopt;
  if (!witness) return true;
  worst.witness = *witness;
  doubt_ = worst;
  out.send(*witness, Kind::audit_request, encode(AuditRequest{worst.index}));
  return false;
}

// The fastest node, if possible of another machine.
std::optional<NodeId> SecondOpinions::witness_for(NodeId sender,
                                                  const MicroBatchScheduler& speeds) const {
  std::vector<NodeId> others;
  for (NodeId node{0}; node.value < jury_.nodes(); ++node.value) {
    if (node != sender && !is_suspect(node) && !barrier_.is_late(node)) others.push_back(node);
  }
  // A suspect on another machine has had a bad value too, so it is the witness that is alone.
  const auto confirms = [&](NodeId suspect) {
    return jury_.machine_of(suspect) != jury_.machine_of(sender);
  };
  if (others.empty() || std::ranges::any_of(suspects_, confirms)) return std::nullopt;
  return std::ranges::min(others, {}, [&](NodeId node) {
    return std::pair(jury_.machine_of(node) == jury_.machine_of(sender),
                     speeds.speed_of(node).seconds());
  });
}

void SecondOpinions::on_answer(NodeId node, AuditAnswer answer, Outbox& out) {
  require_well_formed(doubt_ && node == (doubt_->of_witness ? doubt_->sender : doubt_->witness));
  if (!doubt_->is_shared_by(answer) && doubt_->index < doubt_->of.last())
    return out.send(node, Kind::audit_request, encode(AuditRequest{++doubt_->index}));
  if (doubt_->of_witness) return judge_sender(answer, out);
  doubt_->is_dispelled = doubt_->is_shared_by(answer);
  const bool was_scale_too_high =
      doubt_->is_dispelled && answer.expects_overflow && doubt_->reported == kNotFinite;
  if (was_scale_too_high) strikes_.clear();
  if (doubt_->is_dispelled) return;
  doubt_->of_witness = std::move(answer.digest);
  doubt_->index = doubt_->of.first;
  out.send(doubt_->sender, Kind::audit_request, encode(AuditRequest{doubt_->index}));
}

// The nodes of a machine share their strikes, unless the witness is one of them.
uint32_t SecondOpinions::add_strike(const Doubt& doubt, uint64_t steps_between) {
  const uint64_t machine = jury_.machine_of(doubt.sender);
  Strikes& strikes =
      strikes_[{machine, machine == jury_.machine_of(doubt.witness) ? doubt.sender : NodeId{0}}];
  if (doubt.step - strikes.last_step > steps_between) strikes.count = 0;
  if (strikes.count == 0 || doubt.step > strikes.last_step) ++strikes.count;
  strikes.last_step = doubt.step;
  return strikes.count;
}

void SecondOpinions::judge_sender(const AuditAnswer& again, Outbox& out) {
  Doubt& doubt = *doubt_;
  const std::string subject =
      fmt::format("gradient in step {}, which is {}", doubt.step + 1,
                  doubt.reported == kNotFinite ? "NaN or infinite" : "far too large");
  const bool is_overflow_of_scaler = again.expects_overflow && doubt.reported == kNotFinite;
  // Between finite values only an audit can decide.
  const bool recurs = doubt.reported == kNotFinite && doubt.is_shared_by(again);
  if (recurs && (!is_overflow_of_scaler || again.digest.rounding == doubt.of_witness->rounding)) {
    const uint32_t strikes =
        add_strike(doubt, is_overflow_of_scaler ? kStepsBetweenOverflows : kStepsBetweenStrikes);
    const Verdict verdict{.winner = doubt.witness, .losers = {doubt.sender}};
    if (strikes >= kStrikesToConvict &&
        jury_.announce(verdict, {{doubt.sender, again.digest}}, subject, out))
      return;
  }
  doubt.is_dispelled = recurs && is_overflow_of_scaler;
  if (doubt.is_dispelled)
    return jury_.end_promise(doubt.sender, doubt.witness, doubt.step + 1, out);
  if (!is_overflow_of_scaler) {
    jury_.warn_of(doubt.sender,
                  fmt::format("{} differs from {} in its {}; the others repeat its share of the "
                              "step, so the model is undamaged",
                              jury_.name_of(doubt.sender), jury_.name_of(doubt.witness), subject),
                  out);
  }
  suspects_.insert(doubt.sender);
  out.send(doubt.sender, Kind::discard_sum, {});
}

}  // namespace hemiola::steps
