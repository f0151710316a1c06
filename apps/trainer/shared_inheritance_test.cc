#include "trainer/shared_inheritance.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

// Reads the state that one peer offers, if there is one.
class ExchangeWithPeer final : public FileExchange {
 public:
  explicit ExchangeWithPeer(const SharedInheritance* peer) : peer_(peer) {}
  void offer(Locator) override {}
  void fetch(const std::string&, const std::string&) override {}
  std::string read(const std::string&) override {
    if (!peer_) throw Error("there is no peer", ErrorCode::unavailable);
    std::string content = text_in(peer_->path_for_peers());
    if (corrupts) content[content.size() / 2] ^= 1;
    return content;
  }

  bool corrupts = false;

 private:
  const SharedInheritance* peer_;
};

InheritedState state_on_disk() {
  InheritedState state{.facts = {{"mean", 0.1}}, .settings = {{"model.dim", "4"}}};
  state.names.resize(2);
  state.names[1].add("user ann");
  state.pairs = {.users = 1, .known = "0: 0\n", .has_kept_rows = true};
  state.pairs.names.add("user ann");
  state.pairs.names.add("item tea");
  return state;
}

InheritedState empty_disk() { return {}; }

Preparation first_node() { return {.resumed_from = "checkpoint"}; }

Preparation node_beside(const SharedInheritance* peer) {
  return {.resumed_from = "checkpoint",
          .files = std::make_shared<ExchangeWithPeer>(peer),
          .first_node = false};
}

TEST(SharedInheritance, A_late_node_gets_the_state_from_a_node_that_has_downloaded_it) {
  auto first = std::make_unique<SharedInheritance>(first_node(), state_on_disk);
  first->get();
  SharedInheritance second(node_beside(first.get()), empty_disk);
  second.get();
  first.reset();

  SharedInheritance late(node_beside(&second), empty_disk);
  for (const InheritedState& state : {late.get(), late.get()}) {
    EXPECT_EQ(state.facts, state_on_disk().facts);
    EXPECT_EQ(state.settings, state_on_disk().settings);
    EXPECT_EQ(state.rows(0).size(), 0U);
    EXPECT_EQ(state.rows(1).find("user ann"), 0U);
    EXPECT_EQ(state.pairs.names.find("item tea"), 1U);
    EXPECT_EQ(state.pairs.users, 1U);
    EXPECT_EQ(state.pairs.known, "0: 0\n");
    EXPECT_TRUE(state.pairs.has_kept_rows);
  }
}

TEST(SharedInheritance, Only_the_first_node_asks_its_peers_to_wait) {
  EXPECT_EQ(SharedInheritance(first_node(), state_on_disk).path_for_peers(), "");
  EXPECT_THROW(SharedInheritance(node_beside(nullptr), state_on_disk).path_for_peers(), Error);
}

TEST(SharedInheritance, Without_a_peer_a_node_does_not_trust_its_disk) {
  for (const bool precedes_job : {true, false}) {
    Preparation node = node_beside(nullptr);
    node.precedes_job = precedes_job;
    try {
      SharedInheritance(node, state_on_disk).get();
      ADD_FAILURE() << "it has used its disk";
    } catch (const Error& error) {
      EXPECT_EQ(error.code(), precedes_job ? ErrorCode::state_lost : ErrorCode::unavailable);
    }
  }
}

TEST(SharedInheritance, A_node_without_a_checkpoint_asks_nobody) {
  SharedInheritance first(first_node(), state_on_disk);
  first.get();
  Preparation node = node_beside(&first);
  node.resumed_from = "";
  EXPECT_TRUE(SharedInheritance(node, empty_disk).get().facts.empty());
}

TEST(SharedInheritance, A_damaged_download_is_refused) {
  SharedInheritance first(first_node(), state_on_disk);
  first.get();
  const Preparation node = node_beside(&first);
  static_cast<ExchangeWithPeer&>(*node.files).corrupts = true;
  EXPECT_THROW(SharedInheritance(node, empty_disk).get(), Error);
}

}  // namespace
}  // namespace hemiola
