#include "hemiola/runtime/steps/step_meeting.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace hemiola::runtime {

void StepMeeting::set_model_aside() {
  if (checks_finiteness() && has_stepped() && !set_aside_) set_aside_ = opinion();
}

steps::Opinion StepMeeting::opinion() const {
  steps::Opinion opinion = model_.opinion();
  opinion.previous_hash = has_own_work_ || model_.is_local() ? 0 : proven_hash_;
  opinion.last_good_step = compared_after_;
  return opinion;
}

steps::Arrival StepMeeting::arrival(const WorkerGeneration& generation) const {
  steps::Arrival arrival{position_.pass(), model_.steps_done(), model_.micro_batches()};
  arrival.wants_repair = !has_met_ || (arrival.is_step() &&
                                       (is_check_due() || repaired_in_ != generation.node.number));
  if (has_peers_ && arrival.wants_repair) {
    arrival.model = opinion();
  } else if (has_peers_ && is_wanted_ && has_stepped() && !model_.is_local()) {
    arrival.model = set_aside_ ? *set_aside_ : opinion();
  }
  if (const auto& loop = position_.here().loop) {
    arrival.loop = loop->arguments;
    if (position_.epoch())
      arrival.loop += fmt::format(" in one of {} epochs", position_.epoch()->count);
  }
  return arrival;
}

bool StepMeeting::meet(WorkerGeneration& generation, bool wants_pause) {
  using Answer = steps::Arrive::Answer;
  const std::tuple here(generation.node.number, position_.pass(), model_.steps_done());
  if (!model_.exists() || std::exchange(met_at_, here) == here) return true;
  generation.finish_if_concluded();
  replicas_.end_exchanges(generation);  // or others could wait for this worker in a round
  has_peers_ = generation.place().nodes > 1;
  if (!has_met_) compared_after_ = model_.steps_done();
  bool has_loaded = false;
  steps::Arrive arrive;
  arrive.arrival = arrival(generation);
  arrive.arrival.wants_pause = wants_pause;
  for (call_steps(generation, arrive); arrive.answer != Answer::proceed;
       call_steps(generation, arrive)) {
    if (arrive.answer == Answer::committed) return false;
    if (arrive.answer == Answer::load_state) {
      model_.declared().load(arrive.snapshot->state.span());
      has_loaded = true;
      proven_hash_ = 0;
    } else {
      ProgramState state = model_.state();
      steps::GiveState give;
      give.parts = std::move(state.parts);
      give.parts.push_back(state.grid.span());
      give.note = std::move(state.note);
      call_steps(generation, give);
    }
  }
  std::ranges::move(arrive.convictions, std::back_inserter(model_.convictions));
  on_proceed(arrive.arrival, has_loaded, generation.node.number);
  return true;
}

void StepMeeting::on_proceed(const steps::Arrival& arrival, bool has_loaded, uint64_t generation) {
  if (!has_peers_) proven_hash_ = 0;
  if (arrival.model && !has_loaded && (proven_hash_ != 0 || has_stepped())) {
    proven_hash_ = arrival.model->hash;
  } else if (arrival.is_step() && has_own_work_ && proven_hash_ != 0) {
    proven_hash_ = model_.hash();
  }
  if (arrival.model) compared_after_ = model_.steps_done();
  if (arrival.model || arrival.is_step()) set_aside_.reset();
  has_met_ = true;
  is_wanted_ = false;
  if (!arrival.is_step()) return;
  has_own_work_ = false;
  repaired_in_ = generation;
  if (!arrival.model || !is_check_due() || model_.steps_done() == 0) return;
  arrival.model->is_finite() ? model_.note_finite() : model_.require_finite();
}

}  // namespace hemiola::runtime
