#include "hemiola/net/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr Instant kNever{INT64_MAX};
constexpr size_t kMaxEventsPerPoll = 64;

LinksOptions links_options(const NodeOptions& from) {
  LinksOptions to;
  to.identity = {from.self, from.nodes, from.job, from.secret, from.wire_version};
  to.encryption = from.encryption;
  to.agent = from.agent;
  to.max_frame_bytes = from.max_frame_bytes;
  to.high_water_bytes = from.high_water_bytes;
  to.max_strangers = from.max_strangers;
  to.hello_ms = from.hello_ms;
  to.join_ms = from.join_ms;
  to.silence_ms = from.silence_ms;
  return to;
}

}  // namespace

class Node::WorkerThread final : public WorkerPort {
 public:
  WorkerThread(Node& node, WorkerId worker) : node_(node), worker_(worker) {}

  WorkerId worker() const override { return worker_; }
  void post(Call& call) override { node_.post(*this, call); }
  void wait(Call& call) override { node_.wait(*this, call); }
  Instant now() override { return node_.poller_.now(); }
  Instant peek_time() override { return now(); }
  void spend(Duration) override {}
  void sleep(Duration time) override { node_.sleep(time); }

  void wake() {
    wakes.fetch_add(1);
    wakes.notify_one();
  }

  // The call for which this worker is sleeping, either in the poller or on `wakes`. Guarded by the
  // loop lock.
  Call* waiting = nullptr;
  std::atomic<uint32_t> wakes{0};
  std::thread thread;

 private:
  Node& node_;
  WorkerId worker_;
};

Node::Node(NodeOptions options, Listener listener, std::unique_ptr<NodeCore> core,
           std::function<void(WorkerPort&)> worker_main)
    : options_(std::move(options)),
      links_options_(links_options(options_)),
      core_(std::move(core)),
      links_(links_options_, std::move(listener), poller_, *this),
      armed_(kNever),
      worker_main_(std::move(worker_main)) {
  HEMIOLA_CHECK(core_->self() == options_.self && options_.self.value < options_.nodes);
}

Node::~Node() = default;

// --- the loop --------------------------------------------------------------------------------

void Node::use_links(const auto& work) noexcept try {
  if (!have_links_failed_) work();
} catch (const std::exception& error) {
  have_links_failed_ = true;
  fail(error);
}

JobOver Node::run() {
  loop_lock_.lock();
  now_ = poller_.now();
  handle(TimerFired{StateMachineId::cluster, 0});
  for (;;) {
    process();
    if (stopping_workers_ && live_workers_ == 0) {
      finish_stopping_workers();
      continue;
    }
    if (over_) break;
    const int timeout = links_.has_more() ? 0 : -1;
    release();
    poller_.wait_at_gate(timeout);
    loop_lock_.lock();
    poll_events();
  }
  shut_down();
  return result_;
}

void Node::release() {
  for (;;) {
    loop_lock_.unlock();
    if (posted_.load() == nullptr || throttled_ || halted()) return;
    if (!loop_lock_.try_lock()) return;
    process();
    if (links_.has_more()) poller_.kick_loop();
  }
}

// Takes the events that have arrived, unless a driver will take them.
void Node::poll_events() {
  now_ = poller_.now();
  if (driver_) return;
  std::array<epoll_event, kMaxEventsPerPoll> events;
  const size_t count = poller_.wait(events, 0);
  take_events(std::span(events).first(count));
}

void Node::take_events(std::span<const epoll_event> events) {
  now_ = poller_.now();
  for (const epoll_event& event : events) {
    if (event.data.u64 == Poller::kTimer) {
      timer_due_ = true;
    } else if (event.data.u64 != Poller::kKick) {
      use_links([&] { links_.ready(event.data.u64, event.events, now_); });
    }
  }
}

void Node::process() {
  now_ = poller_.now();
  use_links([this] {
    if (links_.has_more()) links_.continue_reading(now_);
    for (bool more = true; more && !over_;) {
      more = false;
      process_once(more);
    }
    if (over_) links_.flush();
  });
  arm_timer();
  publish_stats();
}

void Node::process_once(bool& more) {
  if (stop_requested_ || interrupted_) {
    JobOver end{false, "interrupted"};
    if (stop_requested_) {
      const std::lock_guard lock(mutex_);
      end.reason = stop_reason_;
    }
    handle(Notice{end});
    return job_over(end);
  }
  if (has_external_events_) take_external_events();
  if (timer_due_) fire_timers();
  more = take_calls();
  links_.flush();
  if (links_.remove_broken_connections(now_)) more = true;
  const bool has_pending_calls = taken_first_ < taken_.size() || posted_.load() != nullptr;
  if (throttled_ && has_pending_calls && links_.backlog() <= options_.high_water_bytes / 2)
    more = true;
}

// While the workers are being stopped, their calls are dropped, because a worker that ends may
// destroy its call at any time.
bool Node::take_calls() {
  if (stopping_workers_) {
    posted_.exchange(nullptr);
    taken_.clear();
    taken_first_ = 0;
    return false;
  }
  if (links_.backlog() > options_.high_water_bytes) throttled_ = true;
  if (throttled_ && links_.backlog() > options_.high_water_bytes / 2) return false;
  throttled_ = false;
  if (posted_.load() != nullptr) {
    const size_t before = taken_.size();
    for (Call* at = posted_.exchange(nullptr); at; at = at->next) taken_.push_back(at);
    std::reverse(taken_.begin() + static_cast<ptrdiff_t>(before), taken_.end());
  }
  const bool any = taken_first_ < taken_.size();
  while (taken_first_ < taken_.size() && !halted()) {
    handle(CallPosted{taken_[taken_first_++]});
    if (links_.backlog() > options_.high_water_bytes) return true;
  }
  taken_.clear();
  taken_first_ = 0;
  return any;
}

void Node::fire_timers() {
  timer_due_ = false;
  armed_ = kNever;
  std::vector<Timer> due;
  for (; !timers_.empty() && timers_.top().when <= now_; timers_.pop()) {
    due.push_back(timers_.top());
  }
  for (const Timer& timer : due) handle(TimerFired{timer.target, timer.tag});
  if (links_.next_tick() <= now_) links_.tick(now_);
}

void Node::arm_timer() {
  Instant next = over_ ? kNever : links_.next_tick();
  if (!timers_.empty()) next = std::min(next, timers_.top().when);
  if (next >= armed_) return;  // a needless wake-up costs less than postponing the timer
  armed_ = next;
  poller_.arm(next);
}

void Node::publish_stats() {
  const LinkStats& current = links_.stats();
  stats_.bytes_sent.store(current.bytes_sent, std::memory_order_relaxed);
  stats_.messages_sent.store(current.messages_sent, std::memory_order_relaxed);
  stats_.bytes_received.store(current.bytes_received, std::memory_order_relaxed);
  stats_.messages_received.store(current.messages_received, std::memory_order_relaxed);
  stats_.backlog_bytes.store(links_.backlog(), std::memory_order_relaxed);
}

// --- events and effects ----------------------------------------------------------------------

void Node::handle(Event event) {
  if (over_) return;
  try {
    core_->on(std::move(event), now_, out_);
    apply_effects();
  } catch (const std::exception& error) {
    fail(error);
  }
  out_.clear();
}

// invalid_input is the default code of an Error, but here the input is not the user's.
void Node::fail(const std::exception& error) noexcept {
  const ErrorCode code = code_of(error);
  job_over({.reason = fmt::format("node {}: {}", options_.self.value, exception_text(error)),
            .code = code == ErrorCode::invalid_input ? ErrorCode::job_failed : code});
}

void Node::apply_effects() {
  for (auto& send : out_.sends) {
    links_.send(send.to, send.kind, core_->generation(), std::move(send.body), send.stream,
                send.trace);
  }
  // The old timers are dropped before new ones are added, because the state machines of the new
  // membership may have set timers in the same event.
  const auto changes_membership = [](const Notice& notice) {
    return std::holds_alternative<MembershipChanged>(notice);
  };
  if (std::ranges::any_of(out_.notices, changes_membership)) forget_timers_of_shared_state();
  for (const auto& wake : out_.wakes) {
    timers_.push({wake.when, timers_made_++, wake.target, wake.tag});
  }
  for (const NodeId peer : out_.hangups) links_.hang_up(peer);
  for (const auto& dial : out_.dials) links_.dial(dial, now_);
  for (auto& proposal : out_.proposals) {
    if (options_.propose) options_.propose(std::move(proposal));
  }
  for (BackgroundWork& work : out_.background) start_in_background(std::exchange(work, nullptr));
  for (Call* call : out_.completions) complete(*call);
  for (auto& line : out_.lines) log(line.level, std::move(line.text));
  for (const auto& notice : out_.notices) on_notice(notice);
}

// Once `done` is set, the worker may destroy the call.
void Node::complete(Call& call) {
  if (call.worker == kNoWorker) {
    const std::lock_guard lock(mutex_);
    call.done = 1;
    return over_changed_.notify_all();
  }
  const uint32_t index = call.worker.value - first_worker_.value;
  HEMIOLA_CHECK(index < worker_threads_.size());
  WorkerThread& worker_thread = *worker_threads_[index];
  call.done.store(1, std::memory_order_release);
  if (worker_thread.waiting != &call) return;
  worker_thread.waiting = nullptr;
  if (driver_ == &worker_thread) {
    poller_.kick_driver();
  } else {
    worker_thread.wake();
  }
}

void Node::on_notice(const Notice& notice) {
  if (const auto* changed = std::get_if<MembershipChanged>(&notice)) {
    links_.return_borrowed_bodies();
    if (const auto rank = changed->membership.rank_of(options_.self)) {
      first_worker_ = changed->membership.members[*rank].first_worker;
      workers_ = changed->membership.members[*rank].workers;
    }
  } else if (std::holds_alternative<JobStarted>(notice)) {
    start_workers();
  } else if (std::holds_alternative<StopWorkers>(notice)) {
    stop_workers();
  } else if (const auto* end = std::get_if<JobOver>(&notice)) {
    job_over(*end);
  }
}

// A membership change replaces the state machines that hold the model, so their timers are dropped.
void Node::forget_timers_of_shared_state() {
  std::vector<Timer> kept;
  for (; !timers_.empty(); timers_.pop()) {
    if (keeps_timers(timers_.top().target)) kept.push_back(timers_.top());
  }
  for (const Timer& timer : kept) timers_.push(timer);
}

void Node::stop_workers() {
  {
    const std::lock_guard lock(mutex_);
    stopping_workers_ = true;
  }
  over_changed_.notify_all();
  for (auto& worker_thread : worker_threads_) worker_thread->wake();
  if (driver_) poller_.kick_driver();
  poller_.kick_loop();
}

// Runs in the loop's thread when the last worker has ended.
void Node::finish_stopping_workers() {
  for (auto& worker_thread : worker_threads_) worker_thread->thread.join();
  worker_threads_.clear();
  driver_ = nullptr;
  take_calls();
  throttled_ = false;
  stopping_workers_ = false;
  handle(WorkersStopped{});
}

void Node::job_over(JobOver how) {
  if (over_) return;
  result_ = std::move(how);
  {
    const std::lock_guard lock(mutex_);
    over_ = true;
  }
  over_changed_.notify_all();
  for (auto& worker_thread : worker_threads_) worker_thread->wake();
  if (driver_) poller_.kick_driver();
  poller_.kick_loop();
}

void Node::message(Envelope&& envelope) { handle(MessageArrived{std::move(envelope)}); }
void Node::peer_up(NodeId peer, bool again) { handle(PeerUp{peer, again}); }
void Node::peer_lost(PeerLost loss) { handle(std::move(loss)); }
void Node::log(Level level, std::string text) {
  if (options_.log) options_.log(level, text);
}

// --- the workers -----------------------------------------------------------------------------

void Node::start_workers() {
  if (!worker_threads_.empty()) return;
  for (uint32_t i = 0; i < workers_; ++i) {
    worker_threads_.push_back(
        std::make_unique<WorkerThread>(*this, WorkerId{first_worker_.value + i}));
  }
  live_workers_ = workers_;
  for (uint32_t i = 0; i < workers_; ++i) {
    try {
      worker_threads_[i]->thread =
          std::thread([this, &worker_thread = *worker_threads_[i]] { run_worker(worker_thread); });
    } catch (const std::exception& error) {
      live_workers_ -= workers_ - i;
      worker_threads_.resize(i);
      throw Error(
          fmt::format("cannot start worker {} of {} ({}); use fewer workers, or raise `ulimit -u` "
                      "and `ulimit -v`",
                      i + 1, workers_, error.what()));
    }
  }
}

void Node::start_in_background(BackgroundWork work) {
  std::erase_if(background_, [](const std::future<void>& earlier) {
    return earlier.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
  // Without memory the handler throws too. The future would hide that, while other nodes wait.
  auto task = [this, work = std::move(work)]() mutable noexcept {
    try {
      std::exchange(work, nullptr)(background_port_);  // what it owns is freed when it ends
    } catch (const JobEnded&) {
    } catch (const std::exception& error) {
      stop(fmt::format("node {}: {}", options_.self.value, exception_text(error)));
    }
  };
  background_.push_back(std::async(std::launch::async, std::move(task)));
}

void Node::run_worker(WorkerThread& worker_thread) {
  const std::string prefix =
      fmt::format("worker {} on node {}: ", worker_thread.worker().value, options_.self.value);
  try {
    worker_main_(worker_thread);
  } catch (const JobEnded&) {
    // The job is over or the membership changes, which is not a failure.
  } catch (const std::exception& error) {
    stop(prefix + exception_text(error));
  } catch (...) {
    stop(prefix + "an unknown exception");
  }
  --live_workers_;
  poller_.kick_loop();
}

void Node::post(WorkerThread& worker_thread, Call& call) {
  call.worker = worker_thread.worker();
  call.error.clear();
  call.done.store(0, std::memory_order_relaxed);
  if (halted()) return;
  Call* head = posted_.load(std::memory_order_relaxed);
  do {
    call.next = head;
  } while (!posted_.compare_exchange_weak(head, &call));
  // If the lock is taken, its holder will find the call before it stops running the loop.
  if (!loop_lock_.try_lock()) return;
  now_ = poller_.now();
  use_links([this] { take_calls(); });
  // Close the gate before the request is sent, so that a quick answer does not wake the loop's
  // thread.
  if (!driver_ && links_.backlog() > 0) poller_.open_gate(false);
  process();
  // A peer that shares this core may have run in the meantime and answered already.
  if (!driver_) {
    poll_events();
    process();
  }
  return_loop();
}

void Node::wait(WorkerThread& worker_thread, Call& call) {
  const auto done = [&call] { return call.done.load(std::memory_order_acquire) != 0; };
  if (!done() && !halted()) {
    loop_lock_.lock();
    for (;;) {
      process();
      if (done() || halted()) break;
      if (!driver_) {
        drive(worker_thread, call);
        continue;
      }
      worker_thread.waiting = &call;
      const uint32_t wakes = worker_thread.wakes;
      if (links_.has_more()) poller_.kick_loop();
      release();
      if (!done() && !halted()) worker_thread.wakes.wait(wakes);
      loop_lock_.lock();
      worker_thread.waiting = nullptr;
    }
    return_loop();
  }
  // over_ must be read before `done`, so that a call that was completed by the job's last event
  // counts as successful.
  const bool over = over_;
  const bool halted_now = over || stopping_workers_;
  if (!done()) {
    HEMIOLA_CHECK(halted_now);
    throw JobEnded(over ? result_.reason : "the membership changes");
  }
  if (!call.error.empty()) throw Error(call.error, call.error_code);
}

void Node::return_loop() {
  if (!driver_) poller_.open_gate(true);
  if (links_.has_more()) poller_.kick_loop();
  release();
}

// Runs without the loop lock, which is safe because there is only one driver.
size_t Node::spin_for_events(std::span<epoll_event> events) {
  if (options_.spin_us == 0 || !spin_policy_.should_spin()) return 0;
  const Instant end = poller_.now() + microseconds(options_.spin_us);
  size_t count = 0;
  do {
    count = poller_.wait(events, 0);
    if (count == 0) std::this_thread::yield();
  } while (count == 0 && poller_.now() < end);
  spin_policy_.record_spin(count > 0);
  return count;
}

void Node::drive(WorkerThread& worker_thread, Call& call) {
  std::array<epoll_event, kMaxEventsPerPoll> events;
  poller_.open_gate(false);
  driver_ = &worker_thread;
  worker_thread.waiting = &call;
  const int timeout = links_.has_more() ? 0 : -1;
  release();
  size_t count = timeout == 0 ? 0 : spin_for_events(events);
  if (count == 0) count = poller_.wait(events, timeout);
  loop_lock_.lock();
  driver_ = nullptr;
  worker_thread.waiting = nullptr;
  take_events(std::span(events).first(count));
}

void Node::sleep(Duration time) {
  std::unique_lock lock(mutex_);
  over_changed_.wait_for(lock, std::chrono::nanoseconds(time.ns), [this] { return halted(); });
}

// --- shutdown --------------------------------------------------------------------------------

void Node::shut_down() {
  use_links([this] { links_.leave(result_.reason.empty() ? "its job is over" : result_.reason); });
  const Instant deadline = poller_.now() + milliseconds(options_.flush_ms);
  while (live_workers_ > 0 ||
         (!have_links_failed_ && !links_.all_closed() && poller_.now() < deadline)) {
    loop_lock_.unlock();
    poller_.wait_at_gate(20);
    loop_lock_.lock();
    poll_events();
    use_links([this] {
      links_.continue_reading(now_);
      links_.flush();
      links_.remove_broken_connections(now_);
    });
  }
  publish_stats();
  loop_lock_.unlock();
  for (auto& worker_thread : worker_threads_) worker_thread->thread.join();
  background_.clear();  // waits for them
}

}  // namespace hemiola::net
