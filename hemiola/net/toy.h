// For tests and benchmarks of the network layer: minimal state machines that connect, echo messages
// and end, and a way to run several nodes in one process. A state machine handles the events of a
// node's event loop, and appends its messages and other actions to an Outbox. A worker thread makes
// a request to a state machine by posting (submitting) a Call through its WorkerPort, its interface
// to the event loop.
#pragma once

#include <unistd.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/wire.h"
#include "hemiola/net/node.h"

namespace hemiola::net {

// The nodes of a test job.
struct Toy {
  std::vector<std::string> addresses;  // of all nodes, by NodeId
  uint32_t workers = 1;                // on each node
};

// Replaces the cluster state machine, which manages the set of nodes in a real job. It connects all
// nodes and starts their workers. The job ends when all workers have posted a Finish.
//
// A node starts when its event loop delivers an initial TimerFired event, and then connects to the
// nodes with lower ids. It sends Kind::ready to all nodes once it is connected to all, and starts
// its workers when it has received that message from all. It sends Kind::finished to node 0 once
// its workers have finished. When all nodes have finished, node 0 sends them Kind::end.
class ToyCluster : public StateMachine {
 public:
  struct Finish : Call {
    Finish() : Call(StateMachineId::cluster) {}
  };

  ToyCluster(NodeId self, const Toy& toy) : self_(self), toy_(toy) {}

  void on(Event& event, Instant, Outbox& out) override {
    const auto nodes = static_cast<uint32_t>(toy_.addresses.size());
    if (std::holds_alternative<TimerFired>(event)) {
      for (uint32_t i = 0; i < self_.value; ++i) out.dial(NodeId{i}, toy_.addresses[i]);
      if (nodes == 1) adopt_membership(out);
    } else if (std::holds_alternative<PeerUp>(event)) {
      if (++peers_connected_ + 1 == nodes) adopt_membership(out);
    } else if (auto* lost = std::get_if<PeerLost>(&event)) {
      out.notify(JobOver{false, "node " + std::to_string(lost->peer.value) + ": " + lost->why});
    } else if (auto* posted = std::get_if<CallPosted>(&event)) {
      finished_.push_back(posted->call);
      if (finished_.size() == toy_.workers) out.send(NodeId{0}, Kind::finished, {});
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      if (arrived->envelope.kind == Kind::ready && ++nodes_ready_ == nodes)
        out.notify(JobStarted{});
      if (arrived->envelope.kind == Kind::end) end(out);
      if (arrived->envelope.kind == Kind::finished && ++nodes_finished_ == nodes) {
        for (uint32_t i = 0; i < nodes; ++i) out.send(NodeId{i}, Kind::end, {});
      }
    }
  }

 private:
  // Adopts the list of all nodes as the job's membership (its set of nodes), with the generation
  // (version number) 1. Workers start only when all nodes have done so, because messages of another
  // generation are dropped.
  void adopt_membership(Outbox& out) {
    Membership membership{Generation{1}, {}};
    for (uint32_t i = 0; i < toy_.addresses.size(); ++i) {
      // The node, its address, its number of workers, and the id of its first worker.
      membership.members.push_back(
          {NodeId{i}, toy_.addresses[i], toy_.workers, WorkerId{i * toy_.workers}});
    }
    out.notify(MembershipChanged{membership});
    for (uint32_t i = 0; i < toy_.addresses.size(); ++i) out.send(NodeId{i}, Kind::ready, {});
  }

  void end(Outbox& out) {
    for (Call* call : finished_) out.complete(*call);
    out.notify(JobOver{true, "all done"});
  }

  NodeId self_;
  Toy toy_;
  uint32_t peers_connected_ = 0;
  uint32_t nodes_ready_ = 0;
  uint32_t nodes_finished_ = 0;
  std::vector<Call*> finished_;
};

// Replaces the state machine of the parameter server. For each Echo that a worker posts, it sends
// the payload `body` to the node `peer`, which sends it back. A message of the kind kToyRequest is
// answered with kToyAnswer. If Echo::copies is above 1, the additional copies have the kind
// kToyUpdate, and the receiver ignores them.
class ToyEcho : public StateMachine {
 public:
  struct Echo : Call {
    Echo() : Call(StateMachineId::table) {}
    NodeId peer;
    Bytes body;
    uint32_t copies = 1;  // how many times it is sent; only the last copy is sent back
    Bytes answer;         // the result: the payload as it came back
  };

  void on(Event& event, Instant, Outbox& out) override {
    if (auto* posted = std::get_if<CallPosted>(&event)) {
      auto& echo = static_cast<Echo&>(*posted->call);
      calls_[++id_] = &echo;
      for (uint32_t i = 1; i < echo.copies; ++i) out.send(echo.peer, kToyUpdate, echo.body);
      out.send(echo.peer, kToyRequest, with_id(id_, echo.body));
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      auto& envelope = arrived->envelope;
      if (envelope.kind == kToyRequest) {
        out.send(envelope.from, kToyAnswer, envelope.body);
      } else if (envelope.kind == kToyAnswer) {
        const auto id = Reader(envelope.body).get<uint32_t>();
        Echo& echo = *calls_.at(id);
        calls_.erase(id);
        echo.answer = envelope.body.slice(4, envelope.body.size() - 4);
        out.complete(echo);
      }
    }
  }

 private:
  static Bytes with_id(uint32_t id, const Bytes& body) {
    MutableBytes whole(body.size() + 4);
    std::memcpy(whole.data(), &id, 4);
    if (!body.empty()) std::memcpy(whole.data() + 4, body.data(), body.size());
    return std::move(whole).freeze();
  }

  uint32_t id_ = 0;
  std::map<uint32_t, Echo*> calls_;
};

// The set of state machines for one node.
inline std::unique_ptr<NodeCore> toy_core(NodeId self, const Toy& toy) {
  auto core = std::make_unique<NodeCore>(self);
  core->add(StateMachineId::cluster, std::make_unique<ToyCluster>(self, toy));
  core->add(StateMachineId::table, std::make_unique<ToyEcho>());
  return core;
}

enum class Transport { unix_sockets, tcp };

inline std::string toy_address(Transport transport, const std::string& name) {
  if (transport == Transport::tcp) return "tcp:127.0.0.1:0";
  return "unix:/tmp/hemiola-toy-" + std::to_string(::getpid()) + "-" + name;
}

// Several nodes in this process, each with its event loop in a thread.
class ToyNodes {
 public:
  // Main is the code of each worker, and Adjust may change a node's options before it is created.
  using Main = std::function<void(WorkerPort&)>;
  using Adjust = std::function<void(NodeOptions&)>;

  ToyNodes(uint32_t nodes, Transport transport, uint32_t workers, const Main& main,
           const Adjust& adjust = {}) {
    std::vector<Listener> listeners;
    Toy toy;
    toy.workers = workers;
    for (uint32_t i = 0; i < nodes; ++i) {
      listeners.push_back(Listener::open(toy_address(transport, std::to_string(i))));
      toy.addresses.push_back(listeners.back().address());
    }
    for (uint32_t i = 0; i < nodes; ++i) {
      NodeOptions options;
      options.self = NodeId{i};
      options.nodes = nodes;
      options.job = "toy";
      options.secret = "shared";  // the password with which the nodes authenticate each other
      if (adjust) adjust(options);
      nodes_.push_back(
          std::make_unique<Node>(options, std::move(listeners[i]), toy_core(NodeId{i}, toy), main));
    }
    addresses = toy.addresses;
  }

  void start() {
    ends_.resize(nodes_.size());
    for (size_t i = 0; i < nodes_.size(); ++i) {
      threads_.emplace_back([this, i] { ends_[i] = nodes_[i]->run(); });
    }
  }

  // Waits until all nodes have ended, and returns for each whether it succeeded and why it ended.
  const std::vector<JobOver>& join() {
    for (auto& thread : threads_) thread.join();
    threads_.clear();
    return ends_;
  }

  const std::vector<JobOver>& run() {
    start();
    return join();
  }

  Node& operator[](size_t i) { return *nodes_[i]; }

  std::vector<std::string> addresses;

 private:
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<JobOver> ends_;
  std::vector<std::thread> threads_;
};

}  // namespace hemiola::net
