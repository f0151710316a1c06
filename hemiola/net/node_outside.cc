// The methods of Node that may be called by threads other than its loop and its workers.
#include <utility>

#include "hemiola/net/node.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {

void Node::post_event(Event event) {
  {
    const std::lock_guard lock(mutex_);
    external_events_.push_back(std::move(event));
    has_external_events_ = true;
  }
  poller_.kick_loop();
}

void Node::take_external_events() {
  std::vector<Event> events;
  {
    const std::lock_guard lock(mutex_);
    events.swap(external_events_);
    has_external_events_ = false;
  }
  for (Event& event : events) handle(std::move(event));
}

void Node::BackgroundPort::post(Call& call) {
  call.worker = kNoWorker;
  call.error.clear();
  call.done = 0;
  node.post_event(CallPosted{&call});
}

void Node::BackgroundPort::wait(Call& call) {
  std::unique_lock lock(node.mutex_);
  node.over_changed_.wait(lock, [&] { return call.is_done() || node.over_; });
  if (!call.is_done()) throw JobEnded(node.result_.reason);
  if (!call.error.empty()) throw Error(call.error, call.error_code);
}

void Node::BackgroundPort::sleep(Duration time) {
  std::unique_lock lock(node.mutex_);
  node.over_changed_.wait_for(lock, std::chrono::nanoseconds(time.ns),
                              [this] { return node.over_.load(); });
}

void Node::stop(std::string reason) {
  {
    const std::lock_guard lock(mutex_);
    if (stop_reason_.empty()) stop_reason_ = std::move(reason);
  }
  stop_requested_ = true;
  poller_.kick_loop();
}

void Node::interrupt() {
  interrupted_ = true;
  poller_.kick_loop();
}

}  // namespace hemiola::net
