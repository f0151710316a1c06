#include "hemiola/transfer/node_file_exchange.h"

#include <gtest/gtest.h>

#include "hemiola/core/error_of.h"
#include "hemiola/transfer/nodes_for_test.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

// Node 1 downloads from nodes 0 and 2.
class NodeFileExchangeTest : public testing::Test {
 protected:
  NodeFileExchangeTest() {
    for (size_t i = 0; i < content_.size(); ++i) content_[i] = static_cast<char>(i % 251);
    remote_.write("large", content_);
    remote_.write("empty", "");
  }

  FileExchange::Locator files() {
    return [this](const std::string& name) { return remote_.path(name); };
  }

  void download(const std::function<void(NodeFileExchange&)>& work) {
    std::vector<std::unique_ptr<NodeFileExchange>> peers(3);
    test::TransferNodes nodes(3, options_, {.chunk_bytes = 1000});
    EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
      auto& own = peers[rank] = std::make_unique<NodeFileExchange>(port, NodeId{rank}, 3, false);
      nodes.machines[rank]->locate(std::string(NodeFileExchange::kPrefix),
                                   std::bind_front(&NodeFileExchange::locate, own.get()));
      nodes.barrier(port);
      if (rank == 1) return work(*own);
      port.sleep(seconds(1));  // requests wait for the offer
      own->offer(locators_[rank / 2]);
    }));
    bytes_from_second_ = nodes.world.counters(NodeId{2}).bytes_sent;
  }

  test::TempFolder remote_, local_;
  std::string content_ = std::string(100'005, ' ');
  FileExchange::Locator locators_[2];
  sim::WorldOptions options_;
  uint64_t bytes_from_second_ = 0;
};

TEST_F(NodeFileExchangeTest, A_file_comes_from_the_first_peer_that_has_it) {
  locators_[1] = files();
  download([&](NodeFileExchange& exchange) {
    exchange.fetch("large", local_.path("copy"));
    exchange.fetch("empty", local_.path("empty"));
  });
  EXPECT_TRUE(local_.read("copy") == content_);
  EXPECT_TRUE(local_.has("empty"));
}

TEST_F(NodeFileExchangeTest, When_the_sender_fails_another_peer_sends_only_the_rest) {
  locators_[1] = files();
  locators_[0] = [&](const std::string&) { return remote_.write("doomed", content_); };
  uint64_t bytes_sent = 0;
  options_.on_departure = [&](uint64_t bytes) {
    if ((bytes_sent += bytes) > content_.size() * 3 / 4)
      std::remove(remote_.path("doomed").c_str());
  };
  download([&](NodeFileExchange& exchange) { EXPECT_TRUE(exchange.read("large") == content_); });
  EXPECT_GT(bytes_from_second_, content_.size() / 10);
  EXPECT_LT(bytes_from_second_, content_.size() / 2);
}

TEST_F(NodeFileExchangeTest, When_no_peer_has_it_no_file_is_left) {
  locators_[0] = locators_[1] = files();
  download([&](NodeFileExchange& exchange) {
    const auto error = error_of([&] { exchange.fetch("absent", local_.path("copy")); });
    EXPECT_EQ(error.value().code(), ErrorCode::unavailable);
  });
  EXPECT_TRUE(names_in(local_.path("")).empty());
}

TEST_F(NodeFileExchangeTest, After_closing_the_node_is_not_used) {
  download([&](NodeFileExchange& exchange) {
    exchange.close();
    EXPECT_THROW(exchange.read("large"), JobEnded);
  });
}

}  // namespace
}  // namespace hemiola
