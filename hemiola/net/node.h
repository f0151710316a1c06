// Runs a NodeCore on real sockets, timers and worker threads.
//
// Whichever thread holds the loop lock runs the event loop, usually the one in run(). But a worker
// that posts a call takes the lock if it is free and runs the loop until the call is complete, so
// that no thread has to wake another. Here that worker is called the *driver*. There is at most
// one, and only it may busy-wait (spin_policy.h).
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <queue>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/net/links.h"
#include "hemiola/net/loop_lock.h"
#include "hemiola/net/poller.h"
#include "hemiola/net/spin_policy.h"

namespace hemiola::net {

struct NodeOptions {
  NodeId self;
  uint32_t nodes = 1;
  std::string job;  // the job's name; nodes of different jobs refuse each other
  std::string secret;
  Encryption encryption = Encryption::automatic;
  std::string agent;  // see LinksOptions

  // Above this backlog, which excludes bulk messages (link.h), the loop accepts no calls from
  // workers until the backlog has shrunk to half of it.
  size_t high_water_bytes = size_t{64} << 20;
  size_t max_frame_bytes = size_t{256} << 20;
  int join_ms = 60'000;       // the time allowed for connecting to a peer
  int hello_ms = 5'000;       // the time allowed for authenticating a connection
  int silence_ms = 15'000;    // a TCP link fails if the peer's machine is silent for this long
  int spin_us = 20;           // how long the driver may busy-wait before it sleeps
  int flush_ms = 2'000;       // the time to send queued data and close links at the job's end
  size_t max_strangers = 64;  // limits the connections that are not authenticated yet (links.h)
  uint16_t wire_version = kWireVersion;  // only tests change it

  // Called by the thread that runs the loop, so it must not block. Empty: no log.
  std::function<void(Level, std::string_view)> log;
  // Passes a proposal to the membership store, which answers through post_event(). Must not block.
  std::function<void(Outbox::Proposal)> propose;
};

// Bytes include the headers. The counters may be read at any time.
struct NodeStats {
  std::atomic<uint64_t> bytes_sent{0};
  std::atomic<uint64_t> messages_sent{0};
  std::atomic<uint64_t> bytes_received{0};
  std::atomic<uint64_t> messages_received{0};
  // Queued for sending, without bulk messages.
  std::atomic<uint64_t> backlog_bytes{0};
};

class Node final : private LinkSink {
 public:
  // `worker_main` runs in a new thread for each worker in each generation.
  Node(NodeOptions options, Listener listener, std::unique_ptr<NodeCore> core,
       std::function<void(WorkerPort&)> worker_main);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Runs the job in the calling thread, beginning with a timer event for the cluster state machine.
  // On return, all threads have ended and all links are closed. Call it once.
  JobOver run();

  // Fails the job on this node. Any thread may call it, also before run().
  void stop(std::string reason);
  // Like stop("interrupted"), but safe in a signal handler.
  void interrupt();

  // Any thread may call it, also before run().
  void post_event(Event event);

  // For any thread that is not a worker. A membership change does not interrupt its calls.
  WorkerPort& background_port() { return background_port_; }

  const NodeStats& stats() const { return stats_; }
  // The current time on the clock that the state machines see. From any thread.
  Instant now() const { return poller_.now(); }

 private:
  class WorkerThread;
  struct BackgroundPort final : WorkerPort {
    explicit BackgroundPort(Node& its_node) : node(its_node) {}
    WorkerId worker() const override { return kNoWorker; }
    void post(Call& call) override;
    void wait(Call& call) override;
    Instant now() override { return node.now(); }
    Instant peek_time() override { return now(); }
    void spend(Duration) override {}
    void sleep(Duration time) override;
    Node& node;
  };
  struct Timer {
    Instant when;
    uint64_t order = 0;  // timers of the same instant fire in the order they were set
    StateMachineId target{};
    uint64_t tag = 0;
    friend bool operator>(const Timer& a, const Timer& b) {
      return a.when != b.when ? a.when > b.when : a.order > b.order;
    }
  };

  void message(Envelope&& envelope) override;
  void peer_up(NodeId peer, bool again) override;
  void peer_lost(PeerLost loss) override;
  void log(Level level, std::string text) override;

  // These require the loop lock.
  void handle(Event event);
  void apply_effects();
  void complete(Call& call);
  void on_notice(const Notice& notice);
  void start_workers();
  void start_in_background(BackgroundWork work);
  void stop_workers();
  void finish_stopping_workers();
  void forget_timers_of_shared_state();
  void take_external_events();
  bool halted() const { return over_ || stopping_workers_; }
  void job_over(JobOver how);
  void fail(const std::exception& error) noexcept;
  // No exception may leave the loop, whose lock would stay held. One from the links, as for lack of
  // memory, ends the job. They may then have lost a part of a message, and are not used again.
  void use_links(const auto& work) noexcept;
  void process();                 // does all work that is pending, by repeating process_once()
  void process_once(bool& more);  // sets `more` if it should be called again
  // Returns true if it has handled any.
  bool take_calls();
  void poll_events();
  void take_events(std::span<const epoll_event> events);
  void fire_timers();
  void arm_timer();
  void publish_stats();
  void shut_down();
  // Releases the loop lock, and makes sure that any call posted in the meantime is handled.
  void release();

  // These run in worker threads, without the loop lock unless noted.
  void post(WorkerThread& worker_thread, Call& call);
  void wait(WorkerThread& worker_thread, Call& call);
  void sleep(Duration time);
  // Makes the worker the driver for one iteration of the loop.
  void drive(WorkerThread& worker_thread, Call& call);  // requires the loop lock
  size_t spin_for_events(std::span<epoll_event> events);
  void return_loop();  // hands the loop back to the thread in run(), and releases the loop lock
  void run_worker(WorkerThread& worker_thread);

  const NodeOptions options_;
  const LinksOptions links_options_;
  Poller poller_;
  LoopLock loop_lock_;

  // Guarded by loop_lock_.
  std::unique_ptr<NodeCore> core_;
  Links links_;
  Outbox out_;
  Instant now_;
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
  uint64_t timers_made_ = 0;  // the next Timer::order
  Instant armed_;             // when the poller's timer will fire
  bool timer_due_ = false;    // the poller's timer has fired, and fire_timers() has yet to run
  bool have_links_failed_ = false;
  // Calls taken from posted_, in order; those before taken_first_ are handled.
  std::vector<Call*> taken_;
  size_t taken_first_ = 0;
  uint32_t workers_ = 0;
  WorkerId first_worker_;
  std::vector<std::unique_ptr<WorkerThread>> worker_threads_;  // by worker - first_worker_
  std::vector<std::future<void>> background_;
  JobOver result_;
  // Set while the driver waits in the poller. Events then do not wake the thread in run().
  WorkerThread* driver_ = nullptr;
  SpinPolicy spin_policy_;

  const std::function<void(WorkerPort&)> worker_main_;
  std::atomic<Call*> posted_{nullptr};  // a stack: the last call comes first
  std::atomic<bool> throttled_{false};  // back pressure is on; see NodeOptions::high_water_bytes
  std::atomic<bool> over_{false};
  std::atomic<bool> stopping_workers_{false};  // because the membership changes
  std::atomic<uint32_t> live_workers_{0};
  std::atomic<bool> interrupted_{false};
  std::atomic<bool> stop_requested_{false};
  // Guards stop_reason_, external_events_, writes of over_ and stopping_workers_, and the
  // completion of calls from threads that are not workers.
  std::mutex mutex_;
  // Notified when over_ or stopping_workers_ is set, and when a call from a thread that is not a
  // worker is complete.
  std::condition_variable over_changed_;
  std::string stop_reason_;
  std::vector<Event> external_events_;
  std::atomic<bool> has_external_events_{false};
  BackgroundPort background_port_{*this};
  NodeStats stats_;
};

}  // namespace hemiola::net
