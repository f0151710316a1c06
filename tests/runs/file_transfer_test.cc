// File transfer between nodes: in the simulator over links that fail, and between real processes.
#include "hemiola/transfer/file_transfer.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/net/toy.h"
#include "hemiola/sim/toy_for_test.h"
#include "hemiola/transfer/state_machine.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

std::string random_content(uint64_t seed, size_t size) {
  Random random(seed);
  std::string text(size, '\0');
  for (char& c : text) c = static_cast<char>(random.below(256));
  return text;
}

const std::string kLongContent = random_content(1, (5 << 20) + 7);

void fetch_and_send_back(const CallRunner& run_call, const test::TempFolder& local,
                         const std::string& prefix) {
  const FileTransfer client(run_call, NodeId{0});
  for (const std::string name : {"long", "empty"}) {
    client.fetch(name, local.path(prefix + name));
    client.send(local.path(prefix + name), prefix + name);
  }
  EXPECT_THROW(client.fetch("none", local.path("none")), Error);
  EXPECT_THROW(client.fetch("../" + prefix, local.path("none")), Error);
  EXPECT_FALSE(local.has("none"));
}

TEST(SimulatedFileTransfer, Files_arrive_intact_although_links_break) {
  uint64_t lost = 0;
  for (uint64_t seed = 0; seed < 10; ++seed) {
    test::TempFolder served, local;
    served.write("long", kLongContent);
    served.write("empty", "");
    sim::WorldOptions options;
    options.seed = seed;
    Random random(seed);
    for (int i = 0; i < 12; ++i) {
      const auto at = Instant{static_cast<int64_t>(random.below(40'000'000))};
      const NodeId node{1 + static_cast<uint32_t>(random.below(2))};
      options.faults.push_back(sim::drop_link(at, NodeId{0}, node, milliseconds(1)));
    }
    sim::World world(options);
    for (uint32_t n = 0; n < 3; ++n) {
      auto core = std::make_unique<NodeCore>(NodeId{n});
      core->add(StateMachineId::files, std::make_unique<FileStateMachine>(NodeId{n}, seed));
      world.add_node(std::move(core), [&, n](WorkerPort& port) {
        const CallRunner run_call = [&port](Call& call) { port.call(call); };
        if (n == 0)
          return FileServer(run_call, files_in(served.path("")), files_in(served.path(""))).serve();
        fetch_and_send_back(run_call, local, std::to_string(n));
      });
    }
    world.start_without_cluster(sim::membership_of(3, 1));
    EXPECT_FALSE(world.run().finished);  // nobody tells the server that all is done
    for (const char* prefix : {"1", "2"}) {
      EXPECT_TRUE(served.read(prefix + std::string("long")) == kLongContent) << "seed " << seed;
      EXPECT_TRUE(served.has(prefix + std::string("empty")));
    }
    EXPECT_EQ(names_in(served.path("")).size(), 6u);  // no partial files are left
    for (const uint32_t n : {0, 1, 2}) lost += world.counters(NodeId{n}).messages_lost;
  }
  EXPECT_GT(lost, 10u);
}

// Runs a node in a child process. `work` runs next to the node's event loop, in a thread that is
// not a worker.
pid_t start_node(net::Listener& listener, NodeId self, const net::Toy& toy,
                 const std::function<void(const CallRunner&)>& work) {
  const pid_t pid = ::fork();
  if (pid != 0) return pid;
  auto core = std::make_unique<NodeCore>(self);
  core->add(StateMachineId::cluster, std::make_unique<net::ToyCluster>(self, toy));
  core->add(StateMachineId::files, std::make_unique<FileStateMachine>(self, 7));
  net::NodeOptions options;
  options.self = self;
  options.nodes = static_cast<uint32_t>(toy.addresses.size());
  std::atomic<bool> done{false};
  net::Node node(options, std::move(listener), std::move(core), [&](WorkerPort& port) {
    if (self != NodeId{0}) done.wait(false);
    net::ToyCluster::Finish finish;
    port.call(finish);
  });
  std::thread thread([&] {
    try {
      work([&node](Call& call) { node.call(call); });
    } catch (const JobEnded&) {
    }
    done = true;
    done.notify_all();
  });
  node.run();
  thread.join();
  ::_exit(testing::Test::HasFailure() ? 1 : 0);
}

int status_of(pid_t pid) {
  int status = 0;
  ::waitpid(pid, &status, 0);
  return status;
}

class TransferProcesses : public testing::Test {
 protected:
  TransferProcesses() {
    served_.write("long", kLongContent);
    served_.write("empty", "");
    for (const char* name : {"node0", "node1"}) {
      listeners_.push_back(net::Listener::open("unix:" + local_.path(name)));
      toy_.addresses.push_back(listeners_.back().address());
    }
    server_ = start_node(listeners_[0], NodeId{0}, toy_, [this](const CallRunner& run_call) {
      FileServer(run_call, files_in(served_.path("")), files_in(served_.path(""))).serve();
    });
  }
  pid_t start_client(const std::function<void(const CallRunner&)>& work) {
    return start_node(listeners_[1], NodeId{1}, toy_, work);
  }

  test::TempFolder served_, local_;
  std::vector<net::Listener> listeners_;
  net::Toy toy_;
  pid_t server_;
};

TEST_F(TransferProcesses, Files_arrive_intact) {
  const pid_t client = start_client(
      [this](const CallRunner& run_call) { fetch_and_send_back(run_call, local_, "1"); });
  EXPECT_EQ(status_of(client), 0);
  EXPECT_EQ(status_of(server_), 0);
  EXPECT_TRUE(served_.read("1long") == kLongContent);
  EXPECT_EQ(names_in(served_.path("")).size(), 4u);
}

TEST_F(TransferProcesses, A_sender_that_fails_leaves_no_partial_file) {
  const pid_t client = start_client([](const CallRunner& run_call) {
    for (const auto kind : {FileRequest::Kind::create, FileRequest::Kind::write}) {
      AskFile half;
      half.request = {kind, "half", 0, 0, Bytes::copy_of("a part")};
      run_call(half);
    }
    ::pause();
  });
  const auto has_partial_file = [&] { return names_in(served_.path("")).size() == 3; };
  for (int ms = 0; ms < 60'000 && !has_partial_file(); ++ms) ::usleep(1000);
  EXPECT_TRUE(has_partial_file());
  ::kill(client, SIGKILL);
  status_of(client);
  EXPECT_EQ(status_of(server_), 0);
  EXPECT_EQ(names_in(served_.path("")).size(), 2u);
}

}  // namespace
}  // namespace hemiola
