#include "hemiola/transfer/node_file_exchange.h"

#include <gtest/gtest.h>

#include <array>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

// Node 1 downloads from nodes 0 and 2. Requests are answered at once, in the calling thread.
class NodeFileExchangeTest : public testing::Test {
 protected:
  struct Peer {
    NodeFileExchange exchange{{}, NodeId{0}, 3, false};
    int answers_until_failure = 1000;
    uint64_t bytes_sent = 0;
  };

  NodeFileExchangeTest() {
    for (size_t i = 0; i < content_.size(); ++i) content_[i] = static_cast<char>(i % 251);
    remote_folder_.write("large", content_);
    remote_folder_.write("empty", "");
  }

  void offer_files(Peer& peer) { peer.exchange.offer(files_in(remote_folder_.path(""))); }

  void answer(AskFile& ask) {
    if (before_answer_) before_answer_();
    Peer& peer = peers_[ask.to.value / 2];
    if (peer.answers_until_failure-- <= 0) throw Error("the node has failed");
    const PathResolver places = [&](const std::string& name) { return peer.exchange.locate(name); };
    ask.answer = FileServer({}, places).answer(NodeId{1}, ask.request);
    peer.bytes_sent += ask.answer.bytes.size();
  }

  test::TempFolder remote_folder_, local_folder_;
  std::string content_ = std::string(3 * kFileChunk + 5, ' ');
  std::array<Peer, 2> peers_;
  std::function<void()> before_answer_;
  NodeFileExchange exchange_{[this](Call& call) { answer(static_cast<AskFile&>(call)); }, NodeId{1},
                             3, false};
};

TEST_F(NodeFileExchangeTest, A_file_comes_from_the_first_peer_that_has_it) {
  peers_[0].exchange.offer({});
  offer_files(peers_[1]);
  exchange_.fetch("large", local_folder_.path("copy"));
  EXPECT_TRUE(local_folder_.read("copy") == content_);
  exchange_.fetch("empty", local_folder_.path("empty"));
  EXPECT_TRUE(local_folder_.has("empty"));
}

TEST_F(NodeFileExchangeTest, When_the_sender_fails_another_peer_sends_only_the_rest) {
  for (Peer& peer : peers_) offer_files(peer);
  peers_[0].answers_until_failure = 2;
  EXPECT_TRUE(exchange_.read("large") == content_);
  EXPECT_EQ(peers_[1].bytes_sent, kFileChunk + 5);
}

TEST_F(NodeFileExchangeTest, When_all_senders_fail_no_file_is_left) {
  for (Peer& peer : peers_) {
    offer_files(peer);
    peer.answers_until_failure = 1;
  }
  try {
    exchange_.fetch("large", local_folder_.path("copy"));
    ADD_FAILURE() << "the download succeeded";
  } catch (const Error& error) {
    EXPECT_EQ(error.code(), ErrorCode::unavailable);
  }
  EXPECT_TRUE(names_in(local_folder_.path("")).empty());
}

TEST_F(NodeFileExchangeTest, A_download_waits_for_a_peer_that_has_not_made_its_offer) {
  peers_[1].exchange.offer({});
  before_answer_ = [this, requests = 0]() mutable {
    if (++requests == 4) offer_files(peers_[0]);
  };
  EXPECT_TRUE(exchange_.read("large") == content_);
}

TEST_F(NodeFileExchangeTest, A_name_without_the_exchange_prefix_is_refused_immediately) {
  EXPECT_THROW(exchange_.locate("large"), Error);
}

TEST_F(NodeFileExchangeTest, After_closing_the_node_is_not_used) {
  before_answer_ = [] { ADD_FAILURE() << "the node was used"; };
  exchange_.close();
  EXPECT_THROW(exchange_.read("large"), JobEnded);
}

}  // namespace
}  // namespace hemiola
