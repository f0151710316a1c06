#include "hemiola/table/survival/restore.h"

#include <numeric>

#include "hemiola/core/random.h"
#include "hemiola/table/generations_for_test.h"

namespace hemiola {
namespace {

class RestoreTest : public GenerationsTest {
 protected:
  // Row k is k.
  void start_large(const char* placement, uint32_t rows, uint32_t copies = 2) {
    start({.nodes = 4, .copies = copies, .placement = placement, .rows = rows, .large_bytes = 200});
    for (uint32_t k = 0; k < rows; ++k) push(0, {Key{k}}, static_cast<float>(k));
    settle();
  }
  // Workers start as soon as they may. Returns the bytes that were sent before.
  size_t pause() {
    size_t bytes = 0;
    for (uint32_t i = 0; std::ranges::count(ready_, 0) != 0 && i < 100'000; ++i) {
      const Line line{i % parties(), i / parties() % parties()};
      if (!lines_[line].empty()) bytes += lines_[line].front().body.size();
      let(line.first, line.second);
    }
    start_workers();
    return bytes;
  }
};

class Sevens : public RowSource {
 public:
  explicit Sevens(std::string name = "the book of sevens") : name_(std::move(name)) {}
  // The nodes of a test share it.
  uint32_t newest() override { return ++newest_; }
  std::string open(uint32_t number) override {
    EXPECT_EQ(number, newest_) << "the newest that any of them told";
    return name_;
  }
  bool fill(TableId, Key key, std::span<float> row) override {
    ++asked;
    if (key.value % 2 != 0) return false;
    row[0] = 7;
    return true;
  }
  int asked = 0;

 private:
  const std::string name_;
  uint32_t newest_ = 0;
};

TEST_F(RestoreTest, An_update_that_was_on_its_way_is_added) {
  start({.nodes = 3});
  push(0, {Key{1}});  // to node 1
  change_and_start({0, 1});
  EXPECT_EQ(value(1), 1);
}

TEST_F(RestoreTest, An_update_that_had_come_but_was_not_acknowledged_is_not_added_again) {
  start({.nodes = 3});
  push(0, {Key{1}});
  push(0, {Key{1}}, 10);
  let(0, 1);
  change_and_start({0, 1});
  EXPECT_EQ(value(1), 11);
}

TEST_F(RestoreTest, A_row_that_was_named_twice_in_a_push_gets_both) {
  start({.nodes = 3, .copies = 2});
  push(0, {Key{1}, Key{1}, Key{4}});
  change_and_start({0, 2});
  EXPECT_EQ(value(1), 2);
  EXPECT_EQ(value(4), 1);
}

TEST_F(RestoreTest, What_was_changed_in_a_copy_and_never_sent_is_added) {
  start({.nodes = 2});
  fetch(0, 1);
  settle();
  *copy(0, 1) += 5;
  change_and_start({0, 1});
  EXPECT_EQ(value(1), 5);
}

TEST_F(RestoreTest, Rows_of_the_dead_come_from_their_backups) {
  start({.nodes = 3, .copies = 2});
  push(0, {Key{1}});
  settle();
  *owned(1, 4) += 3;
  tick(1, {Key{4}});
  settle();
  change_and_start({0, 2});
  EXPECT_EQ(value(1), 1);
  EXPECT_EQ(value(4), 3);
  EXPECT_EQ(value(7), 0);
  EXPECT_EQ(recovered().from_backups, 2u);
  EXPECT_EQ(recovered().initial, 0u) << "a row that nobody changed is not lost";
}

TEST_F(RestoreTest, Rows_that_were_loaded_have_backups_before_anybody_continues) {
  for (const char* placement : {"static", "relocate"}) {
    load({.nodes = 3, .copies = 2, .placement = placement});
    EXPECT_EQ(ready_[0] + ready_[1] + ready_[2], 0);
    settle();
    for (uint32_t n = 0; n < 3; ++n) {
      EXPECT_EQ(ready_[n], 1) << n;
      feed(n, Notice{JobStarted{}});
    }
    change_and_start({0, 2});
    for (uint32_t k = 0; k < 12; ++k) EXPECT_EQ(value(k), 10.0f * static_cast<float>(k));
    EXPECT_EQ(recovered().from_backups, 4u) << "1, 4, 7, 10";
  }
}

TEST_F(RestoreTest, Nobody_vouches_for_loaded_rows_that_have_no_backups_yet) {
  Sevens sevens;
  load({.nodes = 3, .copies = 2});
  change_and_start({0, 2}, 0, &sevens);
  EXPECT_EQ(value(4), 7) << "from the source";
  EXPECT_EQ(value(5), 50);
  EXPECT_EQ(recovered().from_checkpoint, 2u);
  EXPECT_EQ(recovered().initial, 2u);
}

TEST_F(RestoreTest, An_update_that_is_in_the_backup_is_not_added_again) {
  start({.nodes = 3, .copies = 2});
  push(0, {Key{1}});
  let(0, 1);           // the owner adds it
  while (let(1, 2)) {  // the backup gets it, and node 0 does not know
  }
  change_and_start({0, 2});
  EXPECT_EQ(value(1), 1);
}

TEST_F(RestoreTest, Rows_that_only_the_dead_had_come_from_the_source_or_go_back) {
  Sevens sevens;
  start({.nodes = 3, .rows = 12});
  push(0, {Key{1}, Key{4}});
  settle();
  change_and_start({0, 2}, 0, &sevens);
  EXPECT_EQ(sevens.asked, 4) << "1, 4, 7, 10";
  // Node 0 also sends its one unacknowledged batch again.
  EXPECT_EQ(value(4), 7 + 1);
  EXPECT_EQ(value(10), 7);
  EXPECT_EQ(value(1), 0 + 1);
  EXPECT_EQ(recovered().from_checkpoint, 2u);
  EXPECT_EQ(recovered().initial, 2u);
  const auto names = [&](const char* text) {
    return std::any_of(said_.begin(), said_.end(),
                       [&](const std::string& s) { return s.find(text) != std::string::npos; });
  };
  EXPECT_TRUE(names("lost nodes: reset to their initial values"));
  EXPECT_TRUE(names("lost nodes: restored from the book of sevens"));
}

TEST_F(RestoreTest, A_source_that_has_nothing_is_not_asked_for_rows) {
  Sevens nothing("");
  start({.nodes = 3, .rows = 12});
  change_and_start({0, 2}, 0, &nothing);
  EXPECT_EQ(nothing.asked, 0);
  EXPECT_EQ(recovered().initial, 4u);
}

TEST_F(RestoreTest, A_newcomer_gets_its_rows_and_one_node_alone_has_all) {
  constexpr uint32_t kRows = 90;
  start({.nodes = 1, .rows = kRows});
  for (uint32_t k = 0; k < kRows; ++k) *owned(0, k) = static_cast<float>(k);
  for (uint32_t nodes = 2; nodes <= 3; ++nodes) {
    std::vector<uint32_t> stay(nodes - 1);
    std::iota(stay.begin(), stay.end(), 0U);
    change_and_start(stay, 1);
    uint32_t of_newcomer = 0;
    for (uint32_t k = 0; k < kRows; ++k) {
      EXPECT_EQ(value(k), static_cast<float>(k));
      of_newcomer += owned(nodes - 1, k) != nullptr;
    }
    EXPECT_NEAR(of_newcomer, kRows / nodes, kRows / 6) << nodes;
  }
}

TEST_F(RestoreTest, Rows_are_in_two_places_again_soon_after_a_failure) {
  start({.nodes = 3, .copies = 2});
  push(0, {Key{1}});
  settle();
  change_and_start({0, 2});
  change_and_start({0});
  EXPECT_EQ(value(1), 1);
  EXPECT_EQ(recovered().initial, 0u);
}

TEST_F(RestoreTest, Rows_whose_node_stays_are_not_sent_and_keep_their_place) {
  start({.nodes = 3, .copies = 2, .rows = 300});
  for (uint32_t k = 0; k < 300; ++k) push((k + 1) % 3, {Key{k}}, static_cast<float>(k));
  settle();
  const float* const before = owned(0, 6);
  change({0, 2});
  size_t bytes = 0, backups = 0;
  for (int i = 0; i < 1000; ++i) {
    for (const auto& line : {Line{0, 1}, Line{1, 0}}) {
      if (waiting(line.first, line.second) == 0) continue;
      const Outbox::Send& next = lines_[line].front();
      (next.kind == Kind::backup ? backups : bytes) += next.body.size();
      let(line.first, line.second);
    }
  }
  EXPECT_LT(bytes, 100 * 25) << "at most the rows of the dead node";
  EXPECT_LT(backups, 200 * 25) << "of those, and of the rows whose backups it had";
  for (uint32_t n = 0; n < 2; ++n) feed(n, Notice{JobStarted{}});
  settle();
  EXPECT_EQ(owned(0, 6), before);
  for (uint32_t k = 0; k < 300; ++k) EXPECT_EQ(value(k), static_cast<float>(k));
  change_and_start({1});
  for (uint32_t k = 0; k < 300; ++k) EXPECT_EQ(value(k), static_cast<float>(k));
}

TEST_F(RestoreTest, A_generation_that_ended_before_it_began_is_made_again_from_the_same) {
  for (int steps = 0; steps < 40; ++steps) {
    start({.nodes = 4, .copies = 2, .placement = "intent"});
    push(0, {Key{1}, Key{2}});
    settle();
    push(0, {Key{1}, Key{3}});
    change({0, 2, 3});  // node 1 has crashed
    for (int i = 0; i < steps; ++i) let(i % 3, (i + 1) % 3) || let((i + 1) % 3, i % 3);
    change_and_start({0, 1}, 1);  // the third node crashes meanwhile, and a new one joins
    EXPECT_EQ(value(1), 2) << steps;
    EXPECT_EQ(value(2), 1) << steps;
    EXPECT_EQ(value(3), 1) << steps;
  }
}

TEST_F(RestoreTest, The_pause_of_a_failure_a_join_or_a_leave_does_not_grow_with_the_rows) {
  for (const char* placement : {"static", "relocate"}) {
    for (const int what : {0, 1, 2, 3, 4}) {
      std::vector<size_t> bytes;
      for (const uint32_t rows : {100, 1000}) {
        start_large(placement, rows, what < 3 ? 2 : 1);
        if (what == 0) change({0, 2, 3});
        if (what == 1 || what == 3) change({0, 1, 2, 3}, 1);
        if (what == 2 || what == 4) change({0, 2, 3}, 0, nullptr, {1});
        bytes.push_back(pause());
        settle();
        for (uint32_t k = 0; k < rows; ++k) ASSERT_EQ(value(k), static_cast<float>(k));
      }
      EXPECT_EQ(bytes[0], bytes[1]) << placement << what;
    }
  }
}

TEST_F(RestoreTest, A_row_that_a_worker_needs_comes_out_of_turn) {
  start_large("static", 1000);
  change({0, 2, 3});
  pause();
  const uint32_t home = sets_[0]->rows(kTable).partition().owner(Key{997}).value;
  ASSERT_TRUE(sets_[home]->rows(kTable).due(Key{997}));
  const FetchCall& call = fetch((home + 1) % 3, 997);
  for (uint32_t i = 0; i < 100; ++i) let(i % 3, i / 3 % 3);
  ASSERT_EQ(call.done, 1);
  EXPECT_EQ(*copy((home + 1) % 3, 997), 997);
  for (uint32_t n = 0; n < 3; ++n) EXPECT_EQ(owned(n, 993), nullptr);
}

TEST_F(RestoreTest, A_row_that_had_moved_keeps_its_owner_and_its_place) {
  start_large("relocate", 100);
  want(0, 6);
  settle();
  const float* const before = owned(0, 6);
  ASSERT_NE(before, nullptr);
  push(3, {Key{6}}, 10);
  change_and_start({0, 2, 3});
  push(2, {Key{6}}, 100);
  settle();
  ASSERT_EQ(owned(0, 6), before);
  EXPECT_EQ(value(6), 116);
}

TEST_F(RestoreTest, Rows_whose_new_node_fails_during_the_move_come_from_their_old_one) {
  start_large("static", 100, 1);
  change({0, 1, 2, 3}, 1);
  pause();
  change_and_start({0, 1, 2, 3});
  for (uint32_t k = 0; k < 100; ++k) ASSERT_EQ(value(k), static_cast<float>(k));
  EXPECT_GT(recovered().from_checkpoint, 0u) << "the newcomer may have changed them";
}

// Node 0 stays and pushes. The others crash, leave and join while rows still move.
TEST_F(RestoreTest, No_row_goes_back_unless_the_nodes_say_so) {
  uint32_t with_loss = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    const auto below = [&](size_t n) { return static_cast<uint32_t>(random.below(n)); };
    start_large(seed % 2 ? "static" : "relocate", 60, seed % 5 ? 2 : 1);
    std::vector<float> sums(60);
    std::iota(sums.begin(), sums.end(), 0.0F);
    uint64_t lost = 0, crashes = 0, wrong = 0;
    for (int changes = 0; changes < 4; ++changes) {
      std::vector<uint32_t> stay{0}, leave;
      for (uint32_t n = 1; n < parties(); ++n) {
        if (random.chance(0.15) && ++crashes) continue;
        (n >= machines_.size() || random.chance(0.15) ? leave : stay).push_back(n);
      }
      change(stay, below(2), nullptr, leave);
      pause();
      lost += recovered().initial + recovered().from_checkpoint;
      for (uint32_t i = below(400); i > 0; --i) {
        const uint32_t node = below(parties()), key = below(60);
        let(node, below(parties()));
        if (i % 8 != 0 || machines_.size() == 1 || node >= machines_.size()) continue;
        if (sets_[node]->rows(kTable).due(Key{key})) continue;
        node == 0 ? (++sums[key], push(0, {Key{key}})) : want(node, key);
      }
    }
    settle();
    for (uint32_t k = 0; k < 60; ++k) wrong += value(k) != sums[k];
    ASSERT_LE(wrong, lost) << seed;
    ASSERT_TRUE(lost == 0 || crashes >= job_.copies) << seed;
    with_loss += lost != 0;
  }
  EXPECT_GT(with_loss, 10u);
  EXPECT_LT(with_loss, 150u);
}

TEST_F(RestoreTest, Lost_links_do_no_harm) {
  start({.nodes = 3, .copies = 2});
  push(0, {Key{1}, Key{2}});
  push(2, {Key{1}, Key{3}});
  let(0, 1);
  change({0, 2});
  for (int i = 0; i < 8; ++i) {
    let(0, 1);
    let(1, 0);
    if (i % 2 == 0) lose(0, 1);
  }
  settle();
  EXPECT_EQ(ready_, (std::vector{1, 1}));
  for (uint32_t n = 0; n < 2; ++n) feed(n, Notice{JobStarted{}});
  EXPECT_EQ(value(1), 2);
  EXPECT_EQ(value(2), 1);
  EXPECT_EQ(value(3), 1);
}

TEST_F(RestoreTest, A_row_that_was_given_away_and_came_nowhere_is_still_there) {
  start({.nodes = 3, .placement = "relocate"});
  push(2, {Key{0}});
  settle();
  want(1, 0);
  let(1, 0);  // node 0 gives the row away
  ASSERT_EQ(owned(0, 0), nullptr);
  ASSERT_EQ(owned(1, 0), nullptr);
  push(1, {Key{0}}, 10);
  change_and_start({0, 1, 2});
  EXPECT_EQ(value(0), 11);
}

TEST_F(RestoreTest, A_row_is_remembered_until_its_new_owner_has_a_backup_of_it) {
  start({.nodes = 3, .copies = 2, .placement = "relocate"});
  push(2, {Key{0}});
  settle();
  want(1, 0);
  let(1, 0);
  while (let(0, 1)) {
  }
  ASSERT_NE(owned(1, 0), nullptr);
  change_and_start({0, 2});  // node 1 crashes, and its row with it
  EXPECT_EQ(value(0), 1);
}

TEST_F(RestoreTest, Messages_that_cannot_be_read_are_said_and_change_nothing) {
  start({.nodes = 2, .copies = 2});
  change({0, 1});
  Writer writer;
  writer.put(StreamHead{1, 0}).put(TableId{9});
  feed(0, MessageArrived{
              {NodeId{1}, NodeId{0}, Generation{1}, Kind::offer, std::move(writer).take()}});
  ASSERT_FALSE(said_.empty());
  EXPECT_NE(said_.back().find("unreadable"), std::string::npos);
}

}  // namespace
}  // namespace hemiola
