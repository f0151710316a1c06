#include "hemiola/sim/worker.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/sim/world.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

namespace {

constexpr int64_t kClockCostNs = 20;
constexpr int64_t kMaxLeadNs = 100'000;

const char* name_of(StateMachineId id) {
  switch (id) {
    case StateMachineId::link:
      return "link";
    case StateMachineId::cluster:
      return "cluster";
    case StateMachineId::table:
      return "table";
    case StateMachineId::average:
      return "averages";
    case StateMachineId::transfer:
      return "transfer";
    case StateMachineId::steps:
      return "steps";
    case StateMachineId::record:
      return "record";
  }
  return "?";
}

}  // namespace

Worker::Worker(World& world, WorkerId id, NodeId node, uint32_t index, uint32_t incarnation,
               BackgroundWork main)
    : world_(world),
      id_(id),
      node_(node),
      index_(index),
      incarnation_(incarnation),
      random_(mix(world.options().seed, 0x776f726b, id.value)),
      fiber_(world.options().stack_bytes, [this, main = std::move(main)]() mutable {
        try {
          std::exchange(main, nullptr)(*this);  // what it owns is freed when it ends
        } catch (const JobEnded&) {  // this is how a worker normally ends when the job is over
        }
      }) {}

void Worker::post(Call& call) {
  call.worker = id_;
  call.error.clear();
  call.done.store(0, std::memory_order_relaxed);
  if (over_) return;
  lead_ns_ += world_.options().call_cost.ns;
  const Instant at = world_.hand_over(world_.now() + Duration{lead_ns_});
  last_post_ns_ = std::max(at.ns, last_post_ns_ + 1);
  world_.push_call(*this, call, Instant{last_post_ns_});
}

void Worker::wait(Call& call) {
  const auto done = [&] { return call.done.load(std::memory_order_relaxed) != 0; };
  while (!done()) {
    throw_if_over();
    consume_lead();
    waiting_for_ = &call;
    state_ = State::waiting;
    fiber_.yield();
    waiting_for_ = nullptr;
    state_ = State::ready;
  }
  if (!call.error.empty()) throw Error(call.error, call.error_code);
}

Instant Worker::now() {
  lead_ns_ += kClockCostNs;
  if (lead_ns_ > kMaxLeadNs && !over_) {
    world_.push_resume(*this, consume_lead());
    fiber_.yield();
  }
  return peek_time();
}

Instant Worker::peek_time() { return world_.now() + Duration{lead_ns_}; }

void Worker::spend(Duration cost) {
  throw_if_over();
  if (cost.ns <= 0) return;
  const Instant start = consume_lead();
  world_.push_resume(*this, start + world_.time_for(cost, *this));
  block(State::spending);
}

void Worker::sleep(Duration time) {
  throw_if_over();
  if (time.ns <= 0) return;
  const Instant start = consume_lead();
  world_.push_resume(*this, until(start, time));
  block(State::sleeping);
}

void Worker::block(State state) {
  state_ = state;
  fiber_.yield();
  state_ = State::ready;
  throw_if_over();
}

void Worker::throw_if_over() const {
  if (over_) throw JobEnded(*over_);
}

Instant Worker::consume_lead() {
  since_ = world_.now() + Duration{lead_ns_};
  lead_ns_ = 0;
  ++turn_;
  return since_;
}

std::string Worker::state() const {
  if (ended()) return {};
  static constexpr const char* kStateTexts[] = {"is ready", "waits for the ", "computes", "sleeps"};
  return fmt::format("worker {} on node {} {}{} since {:.6f} s", id_.value, node_.value,
                     kStateTexts[static_cast<size_t>(state_)],
                     waiting_for_ ? name_of(waiting_for_->target) : "",
                     static_cast<double>(since_.ns) * 1e-9);
}

}  // namespace hemiola::sim
