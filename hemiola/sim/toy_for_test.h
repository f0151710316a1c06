// A state machine that answers messages, and a World of nodes that run it, for tests.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/wire.h"
#include "hemiola/sim/world.h"

namespace hemiola::sim {

// Echo has no id of its own, so it uses StateMachineId::table.
struct EchoCall : Call {
  EchoCall(NodeId whom, uint64_t v) : Call(StateMachineId::table), to(whom), value(v) {}
  NodeId to;
  uint64_t value;
  size_t padding = 0;    // extra bytes in the request
  uint64_t answer = 0;   // value + 1
  bool refused = false;  // if the test sets it, the call fails at once
};

// Sends each call's value to node `to`, which answers with value + 1.
class Echo : public StateMachine {
 public:
  void on(Event& event, Instant now, Outbox& out) override {
    if (auto* posted = std::get_if<CallPosted>(&event)) {
      auto* call = static_cast<EchoCall*>(posted->call);
      if (call->refused) return out.complete(*call, "refused");
      waiting[next] = call;
      Writer writer;
      writer.put(next++).put(call->value);
      std::memset(writer.skip(call->padding), 0, call->padding);
      out.send(call->to, kToyRequest, std::move(writer).take());
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      Reader reader(arrived->envelope.body);
      const auto id = reader.get<uint64_t>();
      const auto value = reader.get<uint64_t>();
      if (arrived->envelope.kind == kToyRequest) {
        requests.emplace_back(arrived->envelope.from, value);
        arrivals.push_back(now);
        Writer writer;
        writer.put(id).put(value + 1);
        out.send(arrived->envelope.from, kToyAnswer, std::move(writer).take());
      } else {
        EchoCall* call = waiting.at(id);
        waiting.erase(id);
        call->answer = value;
        out.complete(*call);
      }
    } else if (auto* up = std::get_if<PeerUp>(&event)) {
      link_events.push_back(up->again ? "again" : "up");
      link_times.push_back(now);
    } else if (auto* lost = std::get_if<PeerLost>(&event)) {
      link_events.push_back(lost->why);
      link_times.push_back(now);
    }
  }

  uint64_t next = 0;
  std::map<uint64_t, EchoCall*> waiting;
  std::vector<std::pair<NodeId, uint64_t>> requests;  // the sender and value of each request
  std::vector<Instant> arrivals;
  // "up", "again", or the reason why the link was lost.
  std::vector<std::string> link_events;
  std::vector<Instant> link_times;
};

inline Membership membership_of(uint32_t nodes, uint32_t workers_each) {
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < nodes; ++n) {
    membership.members.push_back({NodeId{n}, "", workers_each, WorkerId{n * workers_each}});
  }
  return membership;
}

// Nodes that run Echo under a fixed membership.
struct Toy {
  Toy(WorldOptions options, uint32_t nodes, uint32_t workers_each,
      std::function<void(WorkerPort&)> main)
      : world(std::move(options)) {
    for (uint32_t n = 0; n < nodes; ++n) {
      auto core = std::make_unique<NodeCore>(NodeId{n});
      auto echo = std::make_unique<Echo>();
      echoes.push_back(echo.get());
      core->add(StateMachineId::table, std::move(echo));
      world.add_node(std::move(core), main);
    }
    world.start_without_cluster(membership_of(nodes, workers_each));
  }

  World world;
  std::vector<Echo*> echoes;
};

// A message takes exactly 100 microseconds, and nothing else takes time.
inline WorldOptions exact_options() {
  WorldOptions options;
  options.network.latency = microseconds(100);
  options.network.jitter = {};
  options.network.nic_bytes_per_second = 0;  // no limit on the bandwidth
  options.network.frame_bytes = 0;
  options.network.detection_delay = {};
  options.loop_cost_per_message = {};
  options.loop_ns_per_byte = 0;
  options.call_cost = {};
  options.hand_over = {};
  options.start_spread = {};
  return options;
}

}  // namespace hemiola::sim
