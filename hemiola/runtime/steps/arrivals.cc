#include "hemiola/runtime/steps/arrivals.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace hemiola::runtime {

void Arrivals::set_model_aside() {
  if (checks_finiteness() && has_stepped() && !set_aside_) set_aside_ = model_.hashes();
}

Arrivals::Check Arrivals::check_in(uint64_t generation) const {
  const bool is_step = model_.micro_batches() > 0;
  if (!has_peers_ || (is_step && model_.is_behind)) return Check::none;
  if (is_step && (is_check_due() || generation != generation_of_last_step_)) return Check::repair;
  if (next_ == Check::comparison && (!has_stepped() || model_.is_local())) return Check::none;
  return next_;
}

steps::Arrival Arrivals::arrival(uint64_t generation, Instant now) const {
  steps::Arrival arrival{position_.pass(), model_.steps_done(), model_.micro_batches()};
  arrival.most_at_once = model_.most_at_once();
  arrival.can_afford_repair = now >= next_repair_;
  arrival.promises_equal_bits = model_.promises_equal_bits();
  if (const Check check = check_in(generation); check != Check::none) {
    // After the loop the program may have changed its model, which a repair would undo.
    using enum steps::Repair;
    arrival.repair = check == Check::repair ? of_all : set_aside_ ? none : of_leader;
    auto [weights, rest] = arrival.repair == none ? *set_aside_ : model_.hashes();
    weights.last_good_step = *compared_after_;
    arrival.model = std::move(weights);
    arrival.rest = std::move(rest);
    arrival.registered_state = state_.hash();
  }
  if (const auto& loop = position_.here().loop) {
    arrival.loop = loop->arguments;
    if (position_.epoch())
      arrival.loop += fmt::format(" in one of {} epochs", position_.epoch()->count);
  }
  return arrival;
}

bool Arrivals::meet(WorkerGeneration& generation, bool wants_pause) {
  using Answer = steps::Arrive::Answer;
  const std::tuple here(generation.node.number.value, position_.pass(), model_.steps_done());
  if (!model_.exists() || std::exchange(met_at_, here) == here) return true;
  generation.finish_if_concluded();
  replicas_.end_exchanges(generation);  // or others could wait for this worker in a round
  has_peers_ = generation.place().nodes > 1;
  if (!compared_after_) compared_after_ = model_.steps_done();
  note_transfer(generation, model_.take_time_of_fetch());
  Duration loading;
  steps::Arrive arrive;
  arrive.arrival = arrival(generation.node.number.value, generation.port.peek_time());
  arrive.arrival.wants_pause = wants_pause;
  for (call_steps(generation, arrive); arrive.answer != Answer::proceed;
       call_steps(generation, arrive)) {
    if (arrive.answer == Answer::committed) {
      next_ = Check::none;
      model_.release_offer(generation);
      return false;
    }
    if (arrive.answer == Answer::save_state) {
      model_.offer(generation);
    } else {
      loading = model_.replace_with(generation, arrive.offer);
    }
  }
  for (const Conviction& one : arrive.convictions) {  // an interrupted verdict may be repeated
    if (std::ranges::count(model_.convictions, one) == 0) model_.convictions.push_back(one);
  }
  if (!model_.other_bits) model_.other_bits = std::move(arrive.other_bits);
  note_transfer(generation, arrive.proceed.time_of_transfers + loading);
  const bool has_late_members = arrive.proceed.has_late_members;
  if (arrive.arrival.is_step() && !has_late_members)
    generation_of_last_step_ = generation.node.number.value;
  on_proceed(arrive.arrival);
  model_.release_offer(generation);
  if (!has_late_members) model_.release_copy(generation);
  if (arrive.proceed.states_differ) state_.compare(generation);
  return true;
}

void Arrivals::note_transfer(WorkerGeneration& generation, Duration cost) {
  const double budget = generation.node.steps->options.tuning.repair_budget;
  if (cost > Duration{})
    next_repair_ = generation.port.peek_time() + seconds(cost.seconds() / budget);
}

void Arrivals::on_proceed(const steps::Arrival& arrival) {
  if (arrival.model) compared_after_ = model_.steps_done();
  if (arrival.model || arrival.is_step()) set_aside_.reset();
  next_ = Check::none;
  if (!arrival.is_step()) return;
  if (!arrival.model || !is_check_due() || model_.steps_done() == 0) return;
  if (arrival.model->is_finite()) return model_.note_finite();
  model_.require_finite();
}

}  // namespace hemiola::runtime
