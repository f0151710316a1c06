// The oracle of transfers: whichever links break and whichever relays fail, a node gets exactly the
// bytes of the snapshot that it has asked for.
#include "hemiola/transfer/state_machine.h"

#include <gtest/gtest.h>

#include "hemiola/core/error_of.h"
#include "hemiola/transfer/nodes_for_test.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::transfer {
namespace {

using test::TransferNodes;

Snapshot random_snapshot(uint64_t id, size_t largest_piece) {
  Random random(id);
  Snapshot snapshot{id, "a note"};
  for (const char* name : {"first", "second", "third"}) {
    std::vector<Bytes> pieces(random.below(4));
    for (Bytes& piece : pieces) {
      std::string text(random.below(largest_piece), ' ');
      for (char& c : text) c = static_cast<char>(random.below(256));
      piece = Bytes::copy_of(text);
    }
    snapshot.parts.push_back(Part::in_memory(name, pieces));
  }
  return snapshot;
}

std::string content_of(const Snapshot& snapshot) {
  std::vector<std::byte> all(snapshot.size());
  snapshot.read(0, all);
  return as_text(all);
}

Snapshot large_snapshot(uint64_t id) {
  return {id, "", {Part::in_memory("part", {Bytes::copy_of(std::string(100'000, 'x'))})}};
}

// Node 0 holds the snapshot, and node 1 another of the same name. Returns whether all others got
// the right one.
bool all_fetch(uint64_t seed, Sabotage sabotage, uint64_t& messages_lost) {
  constexpr uint32_t kNodes = 6;
  const test::TempFolder folder;
  Random random(seed);
  sim::WorldOptions options{.seed = seed};
  options.network.jitter = options.network.latency = microseconds(500);
  const auto some_time = [&] { return Instant{} + seconds(random.uniform(0.001, 0.02)); };
  for (int faults = 0; faults < 8; ++faults) {
    const NodeId node{1 + static_cast<uint32_t>(random.below(kNodes - 1))};
    const NodeId other{static_cast<uint32_t>(random.below(node.value))};
    options.faults.push_back(sim::drop_link(some_time(), node, other, milliseconds(1)));
  }
  options.faults.push_back(sim::kill(some_time(), NodeId{2}));
  const Snapshot original = random_snapshot(seed, 3000);
  const bool uses_files = seed % 2 == 0;
  TransferNodes nodes(kNodes, options, {.chunk_bytes = 40, .sabotage = sabotage});
  nodes.machines[0]->hold("it",
                          uses_files ? write_parts(original, folder.path(""), disk()) : original);
  nodes.machines[1]->hold("it", random_snapshot(seed + 1, 3000));
  bool are_right = true;
  const bool have_finished = nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank < 2) return;
    port.sleep(seconds(random.uniform(0, 0.005)));
    const Wanted wanted{"it", seed, {NodeId{0}}, nodes.membership.members};
    const auto error = error_of([&] {
      Snapshot copy = fetch(port, wanted, uses_files ? Fetch::Into::listing : Fetch::Into::memory);
      const std::string own = folder.path(std::to_string(rank));
      if (uses_files && disk().make_folder(own) == 0) fetch_files(port, wanted, copy, own, disk());
      are_right &= copy.note == original.note && content_of(copy) == content_of(original);
    });
    are_right &= !error;
  });
  messages_lost += nodes.world.counters(NodeId{0}).messages_lost;
  return have_finished && are_right;
}

TEST(Transfer, A_snapshot_arrives_intact_although_links_break_and_a_relay_fails) {
  uint64_t lost = 0;
  for (uint64_t seed = 1; seed <= 500; ++seed) ASSERT_TRUE(all_fetch(seed, {}, lost)) << seed;
  EXPECT_GT(lost, 100U);
}

TEST(Transfer, A_relay_that_passes_on_another_snapshot_is_caught) {
  uint64_t lost = 0;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 20; ++seed)
    is_caught |= !all_fetch(seed, Sabotage::ignores_ids, lost);
  EXPECT_TRUE(is_caught);
}

TEST(Transfer, A_holder_refuses_what_it_lacks_unless_that_may_still_come) {
  TransferNodes nodes(2);
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank == 0) {
      port.sleep(seconds(1));
      hold(port, "late", {7});
      StartInBackground start(
          [](WorkerPort& own) { own.sleep(seconds(1)), hold(own, "promised", {8}); }, "promised");
      port.call(start);
      return port.sleep(seconds(2));
    }
    const auto id_of = [&](const char* name, uint32_t waits_before) {
      uint64_t id = 0;
      const Wanted wanted{name, 0, {NodeId{0}}, {}, waits_before};
      error_of([&] { id = fetch(port, wanted, Fetch::Into::listing).id; });
      return id;
    };
    EXPECT_EQ(id_of("late", 1), 0U);  // the generation is 1 already
    EXPECT_EQ(id_of("late", 2), 7U);
    port.sleep(milliseconds(10));
    EXPECT_EQ(id_of("promised", 0), 8U);
  }));
}

TEST(Transfer, A_file_that_has_changed_since_it_was_written_is_not_accepted) {
  const test::TempFolder there, here;
  const Snapshot snapshot{1, "", {Part::in_memory("part", {Bytes::copy_of("abc")})}};
  TransferNodes nodes(2);
  nodes.machines[0]->hold("it", write_parts(snapshot, there.path(""), disk()));
  there.write("part", "abd");
  nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank == 0) return;
    const Wanted wanted{"it", 1, {NodeId{0}}};
    Snapshot listing = fetch(port, wanted, Fetch::Into::listing);
    EXPECT_THROW(fetch_files(port, wanted, listing, here.path(""), disk()), Error);
  });
}

TEST(Transfer, A_listing_whose_part_leads_out_of_its_folder_does_not_decode) {
  const auto decodes = [](const std::string& name) {
    std::string bytes =
        encode_as_text(Answer{1, Snapshot{1, "", {{std::string(name.size(), 'x')}}}});
    return try_decode<Answer>(
               bytes.replace(bytes.find(std::string(name.size(), 'x')), name.size(), name))
        .has_value();
  };
  for (const char* name : {"", "..", "../part", "/part", "deep/part", ".hidden", "\x1b[2J"})
    EXPECT_FALSE(decodes(name)) << name;
  EXPECT_TRUE(decodes("part"));
}

TEST(Transfer, A_relay_is_abandoned_if_it_hangs_but_not_if_it_is_slow) {
  for (const bool hangs : {false, true}) {
    sim::WorldOptions options;
    options.faults = {sim::clog({}, NodeId{0}, NodeId{2}, seconds(1), milliseconds(100))};
    if (!hangs)
      options.faults.push_back(sim::clog(Instant{} + milliseconds(150), NodeId{1}, NodeId{2},
                                         seconds(100), seconds(10)));
    options.network.latency = milliseconds(10);
    TransferNodes nodes(3, options, {.chunk_bytes = 1000});
    const Snapshot original = large_snapshot(1);
    nodes.machines[0]->hold("it", original);
    nodes.machines[1]->hold("it", original, /*is_complete=*/!hangs);
    EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
      if (rank < 2) return;
      const Wanted wanted{"it", 1, {NodeId{0}}, nodes.membership.members};
      EXPECT_TRUE(content_of(fetch(port, wanted, Fetch::Into::memory)) == content_of(original));
    }));
    EXPECT_EQ(nodes.world.counters(NodeId{0}).bytes_sent > original.size() / 10, hangs);
  }
}

TEST(Transfer, A_snapshot_leaves_a_slow_holder_once_even_if_the_relays_are_reached_late) {
  const Snapshot original{
      1, "", {Part::in_memory("part", {Bytes::copy_of(std::string(800'000, 'x'))})}};
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    sim::WorldOptions options{.seed = seed};
    options.network.access = {{{NodeId{0}}, 1e6, 1e6, seconds(random.uniform(0.0001, 0.01))}};
    for (NodeId one{1}; one.value < 4; ++one.value) {
      for (NodeId other{1}; other.value < one.value; ++other.value)
        options.faults.push_back(sim::drop_link({}, one, other, seconds(random.uniform(0, 0.1))));
    }
    TransferNodes nodes(4, options, {.chunk_bytes = 4000});
    nodes.machines[0]->hold("it", original);
    ASSERT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
      if (rank == 0) return;
      port.sleep(seconds(random.uniform(0, 0.02)));
      fetch(port, {"it", 1, {NodeId{0}}, nodes.membership.members}, Fetch::Into::memory);
    }));
    EXPECT_LT(nodes.world.counters(NodeId{0}).bytes_sent, original.size() * 3 / 2) << seed;
  }
}

TEST(Transfer, Two_nodes_with_only_a_part_of_a_snapshot_do_not_wait_for_each_other) {
  TransferNodes nodes(2);
  for (StateMachine* machine : nodes.machines)
    machine->hold("it", large_snapshot(1), /*is_complete=*/false);
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    EXPECT_THROW(fetch(port, {"it", 0, {NodeId{1 - rank}}}, Fetch::Into::memory), Error);
  }));
}

TEST(Transfer, A_located_file_that_changes_while_the_link_is_down_is_not_continued) {
  const Instant change = Instant{} + milliseconds(20);
  TransferNodes nodes(2,
                      {.faults = {sim::drop_link(change, NodeId{0}, NodeId{1}, milliseconds(1))}},
                      {.chunk_bytes = 1000});
  nodes.machines[0]->locate(
      "it", [&](auto&) { return large_snapshot(nodes.world.now() < change ? 1 : 2); });
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank == 0) return;
    uint64_t offset = 0;
    const auto store = [&](auto) { port.sleep(milliseconds(1)); };
    EXPECT_THROW(fetch_bytes(port, {"it", 1, {NodeId{0}}}, offset, 100'000, store), Error);
    EXPECT_GT(offset, 0U);
  }));
}

TEST(Transfer, A_peer_that_polls_for_a_file_does_not_disturb_its_download) {
  const Snapshot original = large_snapshot(1);
  TransferNodes nodes(3, {}, {.chunk_bytes = 1000});
  nodes.machines[0]->hold("it", original);
  nodes.machines[1]->locate("it", [](auto&) { return Snapshot(); });
  uint64_t offset = 0;
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    const auto store = [&](auto) { port.sleep(milliseconds(1)); };
    if (rank == 1) fetch_bytes(port, {"it", 1, {NodeId{0}}}, offset, original.size(), store);
    while (rank == 2 && offset < original.size())
      fetch(port, {"it", 0, {NodeId{1}}}, Fetch::Into::listing);
  }));
  EXPECT_LT(nodes.world.counters(NodeId{0}).bytes_sent, original.size() * 6 / 5);
}

TEST(Transfer, A_listing_whose_sizes_add_up_to_too_much_does_not_decode) {
  const Snapshot wraps{1, "", std::vector<Part>(1 << 17, {"part", uint64_t{1} << 47})};
  EXPECT_FALSE(try_decode<Answer>(encode(Answer{1, wraps})));
}

TEST(Transfer, A_snapshot_that_fits_no_memory_is_refused) {
  TransferNodes nodes(2);
  nodes.machines[0]->hold("it", {1, "", {{"part", uint64_t{1} << 47}}});
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank == 0) return;
    EXPECT_THROW(fetch(port, {"it", 1, {NodeId{0}}}, Fetch::Into::memory), Error);
  }));
}

TEST(Snapshot, Detaching_copies_only_what_is_borrowed) {
  std::string borrowed = "borrowed", rows = "rows";
  const auto owned = std::make_shared<std::string>("owned");
  const auto feed = [&](const Sink& sink) { sink(std::as_bytes(std::span(rows))); };
  Snapshot snapshot{
      .parts = {Part::in_memory("a", {Bytes::borrow(std::as_bytes(std::span(borrowed))),
                                      Bytes::borrow(std::as_bytes(std::span(*owned)), owned)}),
                {.name = "b", .size = 4, .feed = feed}}};
  EXPECT_EQ(snapshot.borrowed_bytes(), 12U);
  snapshot.detach();
  EXPECT_EQ(snapshot.borrowed_bytes(), 0U);
  borrowed[0] = rows[0] = (*owned)[0] = '?';
  EXPECT_EQ(content_of(snapshot), "borrowed?wnedrows");
}

TEST(Transfer, A_node_that_becomes_the_founder_stops_waiting_for_the_first_one) {
  StateMachine machine(NodeId{1}, 1);
  Outbox out;
  const auto on = [&](Event event) { machine.on(event, Instant{}, out); };
  Fetch fetch({"run", 0, {kCurrentLeader}}, Fetch::Into::listing);
  on(Notice{JoiningThrough{NodeId{0}}});
  on(CallPosted{&fetch});
  EXPECT_TRUE(out.completions.empty());
  on(Notice{JoiningThrough{NodeId{1}, {{.node = NodeId{1}}, {.node = NodeId{0}}}}});
  EXPECT_EQ(out.completions.size(), 1u);
}

}  // namespace
}  // namespace hemiola::transfer
