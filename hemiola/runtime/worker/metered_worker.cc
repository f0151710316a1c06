#include "hemiola/runtime/worker/metered_worker.h"

#include <algorithm>
#include <array>
#include <utility>

#include "hemiola/cluster/calls.h"
#include "hemiola/table/calls.h"
#include "hemiola/table/store/key_batch.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {
namespace {

bool is_collective(const Call& call) {
  return call.target == StateMachineId::cluster &&
         static_cast<const ClusterCall&>(call).op == ClusterOp::reduce;
}

const table::FetchCall* as_fetch(const Call& call) {
  const bool is_fetch =
      call.target == StateMachineId::table &&
      static_cast<const table::TableCall&>(call).operation == table::TableCall::Operation::fetch;
  return is_fetch ? static_cast<const table::FetchCall*>(&call) : nullptr;
}

uint64_t rows_in(const table::FetchCall& fetch) {
  return fetch.keys.size() + fetch.leased_out.size();
}

// Returns the key of a random fetched row. A row's probability grows with the number of times that
// the program has asked for it.
Key random_row(const table::FetchCall& fetch, Random& random) {
  HEMIOLA_CHECK(rows_in(fetch) > 0);
  constexpr int kAttempts = 4;  // to draw a requested row that had to be fetched
  for (int attempt = 0; fetch.requested && attempt < kAttempts; ++attempt) {
    const std::span<const uint32_t> places = fetch.requested->places;
    const Key key = fetch.requested->keys[places[random.below(places.size())]];
    for (const std::vector<Key>* keys : {&fetch.keys, &fetch.leased_out}) {
      if (std::ranges::contains(*keys, key)) return key;
    }
  }
  const size_t chosen = random.below(rows_in(fetch));
  return chosen < fetch.keys.size() ? fetch.keys[chosen]
                                    : fetch.leased_out[chosen - fetch.keys.size()];
}

}  // namespace

record::Activity MeteredWorker::switch_to(record::Activity activity) {
  if (meter_) meter_->switch_to(activity, recorder_->now());
  return sampled_->activity.exchange(activity);
}

WorkerSample MeteredWorker::sample(bool is_writer) const {
  using enum WorkerSample::State;
  const auto state = [&] {
    const record::Activity activity = sampled_->activity;
    if (sampled_->is_in_call || activity == record::Activity::paused) return waiting;
    if (activity == record::Activity::saving) return saving;
    switch (sampled_->kind.load()) {
      case WorkNote::Kind::micro_batch:
      case WorkNote::Kind::block:
        return micro_batch;
      case WorkNote::Kind::evaluation:
        return evaluation;
      case WorkNote::Kind::once:
      case WorkNote::Kind::finish:
        return writing;
      case WorkNote::Kind::none:
        break;
    }
    return sampled_->is_loading ? loading : is_writer ? writing : update;
  };
  return {sampled_->progress, state(), sampled_->activity == record::Activity::evaluating};
}

void MeteredWorker::begin_micro_batch(uint64_t step, uint32_t in_step, uint32_t most_at_once) {
  const uint64_t steps_ended = step - std::min(step, std::exchange(last_step_, step));
  if (meter_ && !overlap_)
    meter_->begin_micro_batch(steps_ended, in_step, recorder_->now(), most_at_once);
}

void MeteredWorker::end_overlap() {
  const auto overlap = std::exchange(overlap_, std::nullopt);
  if (meter_ && overlap)
    meter_->end_step(overlap->examples, recorder_->now(), overlap->micro_batches);
}

void MeteredWorker::add_own_time(OwnWork kind, Duration time) const {
  using record::StepTimes;
  constexpr std::array kParts{&StepTimes::adding_seconds, &StepTimes::copying_seconds,
                              &StepTimes::checking_seconds};
  if (meter_) meter_->add_own_time(kParts.at(std::to_underlying(kind)), time);
}

void MeteredWorker::Port::start_measuring(std::function<record::ProcessUsage()> row_reads,
                                          bool has_keys) {
  serves_program_ = true;
  is_measuring_ = worker_.meter_ != nullptr;
  row_reads_ = std::move(row_reads);
  has_keys_ = has_keys;
}

// Posting is measured too, because a worker that posts a call may run the node's event loop for a
// while.
void MeteredWorker::Port::post(Call& call) {
  if (!is_measuring_) return real_.post(call);
  worker_.meter_->begin_call(worker_.recorder_->now());
  if (is_collective(call)) worker_.meter_->forget_step();
  real_.post(call);
  worker_.meter_->end_call(worker_.recorder_->now(), std::nullopt);
}

void MeteredWorker::Port::wait(Call& call) {
  if (!serves_program_) return real_.wait(call);
  struct InCall {
    Sampled& sampled;
    ~InCall() { sampled.is_in_call.store(false, std::memory_order_relaxed); }
  } in_call{*worker_.sampled_};
  in_call.sampled.is_in_call.store(true, std::memory_order_relaxed);
  in_call.sampled.advance();
  measure_wait(call);
}

void MeteredWorker::Port::measure_wait(Call& call) {
  if (!is_measuring_ || call.is_done()) return real_.wait(call);
  record::WorkerMeter& meter = *worker_.meter_;
  meter.begin_call(worker_.recorder_->now());
  try {
    real_.wait(call);
  } catch (const std::exception&) {
    meter.abort_call(worker_.recorder_->now());
    throw;
  }
  const bool is_own = call.cause && call.cause->worker == static_cast<uint16_t>(worker().value);
  const Duration blocked =
      meter.end_call(worker_.recorder_->now(), is_own ? std::nullopt : call.cause);
  if (has_keys_) attribute_wait_to_row(call, blocked);
}

void MeteredWorker::Port::attribute_wait_to_row(const Call& call, Duration blocked) {
  const table::FetchCall* fetch = as_fetch(call);
  if (!fetch) return;
  uint64_t rows = rows_in(*fetch);
  for (const table::FetchCall* other : static_cast<const table::FetchCall&>(call).companions) {
    rows += rows_in(*other);
    if (rows > 0 && random_.below(rows) < rows_in(*other)) fetch = other;
  }
  if (rows == 0) return;
  worker_.meter_->add_blocking_row({fetch->table, random_row(*fetch, random_), blocked.seconds()});
}

// The operating system cannot sleep for very short times, so those are added up first.
void MeteredWorker::Port::slow_down() {
  const Instant start = worker_.recorder_->now();
  const Duration computed = worker_.meter_->computed_in_step(start);
  owed_sleep_ = owed_sleep_ + seconds((worker_.slowdown_ - 1) * computed.seconds());
  if (owed_sleep_ < milliseconds(1)) return;
  real_.sleep(owed_sleep_);
  owed_sleep_ = owed_sleep_ - (worker_.recorder_->now() - start);
}

void MeteredWorker::Port::note_step(size_t examples) {
  worker_.sampled_->advance();
  worker_.work.step();
  if (!is_measuring_) return;
  if (auto& overlap = worker_.overlap_) {
    overlap->examples += examples;
    ++overlap->micro_batches;
    return;
  }
  if (worker_.is_slowed_down()) slow_down();
  const Instant now = worker_.recorder_->now();
  worker_.meter_->end_step(examples, now);
  if (!has_keys_ || now < next_reads_) return;
  next_reads_ = now + std::min(worker_.meter_->resolution(), milliseconds(20));
  record::ProcessUsage reads = row_reads_();
  reads.add(std::exchange(reported_reads_, reads), -1);
  worker_.meter_->add_row_reads(reads);
}

}  // namespace hemiola::runtime
