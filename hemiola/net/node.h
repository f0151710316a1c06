// Runs the machines of a NodeCore for real: on sockets, timers and worker threads.
//
// The thread that holds the baton runs the loop: it takes events from the poller, hands them to the
// core, and carries out the effects. Usually that is the thread in run(). A worker that posts a
// call takes the baton if it is free, and runs the loop until its call is done: so no thread has to
// wake another between a request and its answer. Threads sleep in the poller or on a futex; only
// the worker that runs the loop may first look for events for a moment (net/patience.h).
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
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
#include "hemiola/net/patience.h"
#include "hemiola/net/poller.h"

namespace hemiola::net {

struct NodeOptions {
  NodeId self;
  uint32_t nodes = 1;
  std::string job;     // nodes of different jobs refuse each other
  std::string secret;  // shared by all nodes of the job
  TlsSettings tls;

  // While more than this waits to be sent, the loop takes no calls of workers, until half is sent.
  size_t high_water_bytes = size_t{64} << 20;
  size_t max_frame_bytes = size_t{256} << 20;  // the longest message
  int join_ms = 60'000;                        // to reach a peer
  int hello_ms = 5'000;                        // for a connection to authenticate itself
  int silence_ms = 15'000;                     // a machine without a sign of life is then given up
  int spin_us = 20;           // how long a waiting worker looks for events before it sleeps
  int flush_ms = 2'000;       // at the end: to send what is queued, and for peers to close
  size_t max_strangers = 64;  // connections that are not authenticated yet
  uint16_t wire_version = kWireVersion;  // tests set others

  // Called by the thread that runs the loop, so it must not block. Empty: no log.
  std::function<void(Level, std::string_view)> log;
  // Sends a proposal to the membership store, which answers through Node::tell. Must not block.
  std::function<void(Outbox::Proposal)> propose;
};

// Counts frames between nodes, headers included. May be read at any time; numbers only grow.
struct NodeStats {
  std::atomic<uint64_t> bytes_sent{0};
  std::atomic<uint64_t> messages_sent{0};
  std::atomic<uint64_t> bytes_received{0};
  std::atomic<uint64_t> messages_received{0};
  std::atomic<uint64_t> backlog_bytes{0};  // also shrinks
};

class Node final : private LinkSink {
 public:
  // worker_main runs in a thread of its own for each worker that the view gives this node, and
  // again in new threads under each later view.
  Node(NodeOptions options, Listener listener, std::unique_ptr<NodeCore> core,
       std::function<void(WorkerPort&)> worker_main);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Runs the job in the calling thread, starting with TimerFired{cluster, 0}. When it returns, all
  // workers have ended and all links are closed. Call it once.
  JobOver run();

  // Ends this node's job with JobOver{false, reason}. From any thread, also before run().
  void stop(std::string reason);
  // Like stop("interrupted"), but safe in a signal handler.
  void interrupt();

  // Gives the node an event from outside, such as MembershipStored. From any thread, also before
  // run().
  void tell(Event event);

  // Like WorkerPort::call, for threads that are no workers. It goes on when the view changes.
  // Throws Error if the call failed, and JobEnded.
  void call(Call& call);
  // Runs `work` in a thread of its own, which may use call(), and which must end with JobEnded.
  // Call this before run(), which waits for it.
  void beside(std::function<void()> work);

  const NodeStats& stats() const { return stats_; }

 private:
  class Seat;
  struct Timer {
    Instant when;
    uint64_t order = 0;  // timers of the same instant fire in the order they were set
    StateMachineId target{};
    uint64_t tag = 0;
    friend bool operator>(const Timer& a, const Timer& b) {
      return a.when != b.when ? a.when > b.when : a.order > b.order;
    }
  };

  // LinkSink
  void message(Envelope&& envelope) override;
  void peer_up(NodeId peer, bool again) override;
  void peer_lost(PeerLost loss) override;
  void say(Level level, std::string text) override;

  // With the baton:
  void handle(Event event);
  void carry_out();
  void complete(Call& call);
  void told(const Notice& notice);
  void start_workers();
  void part();
  void end_parting();
  void forget_timers_of_shared_state();
  void take_told();
  bool halted() const { return over_ || parting_; }
  void job_over(JobOver how);
  void work();
  void work_round(bool& more);
  bool take_calls();
  void look();
  void take_events(std::span<const epoll_event> events);
  void fire_timers();
  void arm();
  void publish();
  void close_down();
  // Releases the baton, and makes sure that a call posted meanwhile is taken.
  void release();

  // In worker threads, without the baton:
  void post(Seat& seat, Call& call);
  void wait(Seat& seat, Call& call);
  void sleep(Duration time);
  void drive(Seat& seat, Call& call);  // with the baton
  size_t look_for_a_moment(std::span<epoll_event> events);
  void leave();  // releases the baton
  void run_worker(Seat& seat);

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
  uint64_t timers_made_ = 0;
  Instant armed_;
  bool timer_due_ = false;
  std::vector<Call*> taken_;  // calls out of posted_, in order, from taken_first_ on
  size_t taken_first_ = 0;
  uint32_t workers_ = 0;
  WorkerId first_worker_;
  std::vector<std::unique_ptr<Seat>> seats_;  // by worker - first_worker_
  JobOver result_;
  // The worker that waits in the poller; the gate is closed while there is one.
  Seat* driver_ = nullptr;
  Patience patience_;  // for the driver

  const std::function<void(WorkerPort&)> worker_main_;
  std::atomic<Call*> posted_{nullptr};  // a stack: the last call comes first
  std::atomic<bool> throttled_{false};
  std::atomic<bool> over_{false};
  std::atomic<bool> parting_{false};  // the workers must end because the view changes
  std::atomic<uint32_t> live_workers_{0};
  std::atomic<bool> interrupted_{false};
  std::atomic<bool> stop_asked_{false};
  // Guards stop_reason_, told_, writes of over_ and parting_, and the end of calls of kNoWorker.
  std::mutex mutex_;
  std::condition_variable over_changed_;
  std::string stop_reason_;
  std::vector<Event> told_;
  std::atomic<bool> any_told_{false};
  std::vector<std::thread> beside_;
  NodeStats stats_;
};

}  // namespace hemiola::net
