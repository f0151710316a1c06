// What threads beside the node's loop and its workers may do.
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/net/node.h"

namespace hemiola::net {

void Node::tell(Event event) {
  {
    const std::lock_guard lock(mutex_);
    told_.push_back(std::move(event));
    any_told_ = true;
  }
  poller_.kick_loop();
}

void Node::take_told() {
  std::vector<Event> events;
  {
    const std::lock_guard lock(mutex_);
    events.swap(told_);
    any_told_ = false;
  }
  for (Event& event : events) handle(std::move(event));
}

void Node::call(Call& call) {
  call.worker = kNoWorker;
  call.error.clear();
  call.done = 0;
  tell(CallPosted{&call});
  std::unique_lock lock(mutex_);
  over_changed_.wait(lock, [&] { return call.is_done() || over_; });
  if (!call.is_done()) throw JobEnded(result_.reason);
  if (!call.error.empty()) throw Error(call.error, call.error_code);
}

void Node::beside(std::function<void()> work) {
  beside_.emplace_back([work = std::move(work)] {
    try {
      work();
    } catch (const JobEnded&) {
    }
  });
}

void Node::stop(std::string reason) {
  {
    const std::lock_guard lock(mutex_);
    if (stop_reason_.empty()) stop_reason_ = std::move(reason);
  }
  stop_asked_ = true;
  poller_.kick_loop();
}

void Node::interrupt() {
  interrupted_ = true;
  poller_.kick_loop();
}

}  // namespace hemiola::net
