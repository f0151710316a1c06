// For tests of the simulator: a state machine that answers messages, and a simulated job (World)
// whose nodes run it.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/wire.h"
#include "hemiola/sim/world.h"

namespace hemiola::sim {

// A worker's request (a Call) to the Echo on its own node. A call names the state machine that
// handles it by an id. Echo has no id of its own, so it uses StateMachineId::table.
struct EchoCall : Call {
  EchoCall(NodeId whom, uint64_t v) : Call(StateMachineId::table), to(whom), value(v) {}
  NodeId to;
  uint64_t value;
  size_t padding = 0;    // extra bytes in the request
  uint64_t answer = 0;   // value + 1
  bool refused = false;  // if the test sets it, the call fails at once
};

// Sends each call's value to node `to`, which answers with value + 1. It keeps lists of the
// requests and connection events that it has seen, for tests to check.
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

  uint64_t next = 0;                                  // the id of the next request
  std::map<uint64_t, EchoCall*> waiting;              // the calls that await an answer, by id
  std::vector<std::pair<NodeId, uint64_t>> requests;  // the sender and value of each request
  std::vector<Instant> arrivals;                      // when each request arrived
  // For each change of a connection to a peer: "up" if it was established, "again" if it was
  // re-established, or the reason why it was lost.
  std::vector<std::string> link_events;
  std::vector<Instant> link_times;  // when each of these changes happened
};

// Returns a membership (the list of a job's nodes) with `workers_each` workers on each node. Its
// generation, which numbers the successive lists of a job, is 1.
inline Membership membership_of(uint32_t nodes, uint32_t workers_each) {
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < nodes; ++n) {
    membership.members.push_back({NodeId{n}, "", workers_each, WorkerId{n * workers_each}});
  }
  return membership;
}

// A simulation of nodes that run Echo. Their membership is fixed, because they do not run the
// protocol by which nodes join and failures are detected. Each worker runs `main`, whose argument
// is the interface through which the worker makes calls to its node.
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

// Options under which simulated times are exactly predictable. A message takes 100 microseconds.
// There are no random delays, and nothing else takes time unless a test sets it.
inline WorldOptions exact_options() {
  WorldOptions options;
  options.network.latency = microseconds(100);
  options.network.jitter = {};
  options.network.nic_bytes_per_second = 0;  // no limit on the bandwidth
  options.network.frame_bytes = 0;           // the size of a message header
  options.network.detection_delay = {};      // the time to notice a lost connection
  // The time that a node's event loop needs for each message, and for each byte of its body.
  options.loop_cost_per_message = {};
  options.loop_ns_per_byte = 0;
  options.call_cost = {};     // the time that a worker needs to submit a call
  options.hand_over = {};     // the time to pass a call between a worker and its node's event loop
  options.start_spread = {};  // the time within which nodes and workers start
  return options;
}

}  // namespace hemiola::sim
