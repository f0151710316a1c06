// How many protocol events per second does the simulator handle?
//
// Nodes send each other requests through the whole path: fiber, call, event loop, network, state
// machine, and back. The reference is a bare event loop with a std::priority_queue that holds as
// many events and does nothing else.
#include <algorithm>
#include <memory>
#include <queue>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/wire.h"
#include "hemiola/sim/world.h"

namespace hemiola {
namespace {

constexpr uint32_t kNodes = 16;
constexpr uint32_t kWindow = 8;  // calls of a worker in flight
constexpr int kRounds = 3000;
constexpr uint64_t kBareEvents = 4'000'000;

struct Request : Call {
  Request() : Call(StateMachineId::table) {}
  NodeId to;
};

// Sends and answers requests. A request and its answer both contain the call's index in calls_.
class Responder : public StateMachine {
 public:
  void on(Event& event, Instant, Outbox& out) override {
    if (auto* posted = std::get_if<CallPosted>(&event)) {
      Writer writer(8);
      writer.put(calls_.size());
      calls_.push_back(static_cast<Request*>(posted->call));
      out.send(calls_.back()->to, kToyRequest, std::move(writer).take());
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      Envelope& envelope = arrived->envelope;
      if (envelope.kind == kToyRequest) {
        out.send(envelope.from, kToyAnswer, std::move(envelope.body));
      } else {
        out.complete(*calls_[Reader(envelope.body).get<size_t>()]);
      }
    }
  }

 private:
  std::vector<Request*> calls_;
};

void send_requests(WorkerPort& port) {
  std::vector<std::unique_ptr<Request>> window(kWindow);
  for (auto& call : window) call = std::make_unique<Request>();
  for (int round = 0; round < kRounds; ++round) {
    for (uint32_t i = 0; i < kWindow; ++i) {
      window[i]->done = 0;
      window[i]->to = NodeId{(port.worker().value + 1 + i) % kNodes};
      port.post(*window[i]);
    }
    for (auto& call : window) port.wait(*call);
  }
}

double simulated_rate() {
  sim::WorldOptions options;
  sim::World world(options);
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < kNodes; ++n) {
    auto core = std::make_unique<NodeCore>(NodeId{n});
    core->add(StateMachineId::table, std::make_unique<Responder>());
    world.add_node(std::move(core), send_requests);
    membership.members.push_back({NodeId{n}, "", 1, WorkerId{n}});
  }
  world.start_without_cluster(membership);
  const double start = bench::wall_seconds();
  const sim::Outcome outcome = world.run();
  return static_cast<double>(outcome.events) / (bench::wall_seconds() - start);
}

double bare_rate() {
  struct Bare {
    int64_t when;
    uint64_t order;
    bool operator<(const Bare& other) const { return when > other.when; }
  };
  std::priority_queue<Bare> queue;
  Random random(1);
  for (uint64_t i = 0; i < kNodes * kWindow; ++i) queue.push({static_cast<int64_t>(i), i});
  const double start = bench::wall_seconds();
  for (uint64_t i = 0; i < kBareEvents; ++i) {
    Bare next = queue.top();
    queue.pop();
    next.when += static_cast<int64_t>(random.below(60'000));
    queue.push(next);
  }
  return static_cast<double>(kBareEvents) / (bench::wall_seconds() - start);
}

}  // namespace
}  // namespace hemiola

int main() {
  using namespace hemiola;
  double simulated = 0;
  for (int i = 0; i < 3; ++i) {
    simulated = std::max(simulated, simulated_rate());
  }
  const double bare = bare_rate();
  bench::result("simulated_events", simulated * 1e-6, "M/s", ">=1");
  bench::result("bare_event_loop", bare * 1e-6, "M/s");
  bench::result("simulated_to_bare", simulated / bare, "ratio");
  return 0;
}
