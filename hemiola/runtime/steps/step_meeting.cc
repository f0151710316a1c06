#include "hemiola/runtime/steps/step_meeting.h"

#include <fmt/core.h>

#include <utility>

namespace hemiola::runtime {

steps::Arrival StepMeeting::arrival(WorkerGeneration& generation) const {
  steps::Arrival arrival{position_.pass(), model_.steps_done(), model_.micro_batches()};
  const bool check_is_due =
      arrival.is_step() && arrival.steps_done % model_.declared().check_every == 0;
  if ((check_is_due || !has_compared_) && generation.place().nodes > 1)
    arrival.model_hash = model_.hash();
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
  steps::Arrive arrive;
  arrive.arrival = arrival(generation);
  arrive.arrival.wants_pause = wants_pause;
  for (call_steps(generation, arrive); arrive.answer != Answer::proceed;
       call_steps(generation, arrive)) {
    if (arrive.answer == Answer::committed) return false;
    if (arrive.answer == Answer::load_state) {
      model_.declared().load(arrive.snapshot->state.span());
    } else {
      ProgramState state = model_.state();
      steps::GiveState give;
      give.parts = std::move(state.parts);
      give.parts.push_back(state.grid.span());
      give.note = std::move(state.note);
      call_steps(generation, give);
    }
  }
  has_compared_ = true;
  return true;
}

}  // namespace hemiola::runtime
