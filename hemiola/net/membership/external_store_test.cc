#include "hemiola/net/membership/external_store.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <thread>
#include <vector>

#include "hemiola/net/etcd_for_test.h"
#include "hemiola/net/membership/etcd_client.h"

namespace hemiola::net {
namespace {

MembershipSigner test_signer() { return {"job", "secret", "tcp:a:1"}; }
ExternalStorePlace place_in(const EtcdForTest& etcd) {
  return {{etcd.endpoints()}, "", test_signer()};
}

// Can read and write the job's key, but does not know the secret.
class Stranger {
 public:
  explicit Stranger(const EtcdForTest& etcd) : client_({etcd.endpoints()}, &ended_) {}

  KeyEntry get() { return client_.get(key_).value(); }
  void put(const std::string& value, int64_t lease = 0) {
    EXPECT_EQ(client_.swap(key_, get().revision, value, lease), true);
  }
  // Lets the key expire.
  void remove() {
    put("", client_.lease(std::chrono::seconds(1)).value());
    while (get().revision != 0) std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }

 private:
  const std::string key_ = test_signer().key();
  const std::atomic<bool> ended_{false};
  EtcdClient client_;
};

struct Listening {
  explicit Listening(const EtcdForTest& etcd) : store(external_membership_store(place_in(etcd))) {
    store->start([this](Event event) {
      const std::lock_guard lock(mutex);
      if (const auto* stored = std::get_if<MembershipStored>(&event))
        memberships.push_back(stored->membership);
      if (std::holds_alternative<StoreLost>(event)) ++lost;
      changed.notify_all();
    });
  }
  // Returns false if it did not happen within 20 s.
  template <class F>
  bool await(F&& is_so) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, std::chrono::seconds(20), [&] { return is_so(*this); });
  }
  int losses() {
    const std::lock_guard lock(mutex);
    return lost;
  }
  Membership last() {
    const std::lock_guard lock(mutex);
    return memberships.back();
  }
  bool await_generation(uint32_t generation) {
    return await([=](const Listening& l) {
      return !l.memberships.empty() && l.memberships.back().generation == Generation{generation};
    });
  }
  // Proposes the membership once the store answers, and waits until it is stored.
  bool stores(Generation after, const Membership& membership) {
    if (!await([](const Listening& l) { return !l.memberships.empty(); })) return false;
    store->propose({after, membership});
    return await_generation(membership.generation.value);
  }
  size_t heard() {
    const std::lock_guard lock(mutex);
    return memberships.size();
  }

  std::mutex mutex;
  std::condition_variable changed;
  std::vector<Membership> memberships;
  int lost = 0;
  std::unique_ptr<MembershipStore> store;
};

Membership membership_of(uint32_t generation, uint32_t node) {
  return {Generation{generation}, {{NodeId{node}, "unix:/x", 1, WorkerId{0}, 5}}};
}

TEST(SlowEtcdStoreTest, Of_many_who_want_to_follow_the_same_membership_one_wins_and_all_hear_who) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  std::vector<std::unique_ptr<Listening>> all;
  for (int i = 0; i < 6; ++i) all.push_back(std::make_unique<Listening>(etcd));
  for (auto& one : all) ASSERT_TRUE(one->await_generation(0));
  for (uint32_t generation = 0; generation < 5; ++generation) {
    for (uint32_t n = 0; n < all.size(); ++n) {
      all[n]->store->propose({Generation{generation}, membership_of(generation + 1, n)});
    }
    for (auto& one : all) ASSERT_TRUE(one->await_generation(generation + 1));
  }
  const auto winners = [](Listening& l) {
    const std::lock_guard lock(l.mutex);
    std::map<uint32_t, std::set<uint32_t>> found;
    for (const Membership& v : l.memberships) {
      if (!v.members.empty()) found[v.generation.value].insert(v.members[0].node.value);
    }
    return found;
  };
  const auto first = winners(*all[0]);
  EXPECT_EQ(first.size(), 5u);
  for (const auto& [generation, nodes] : first)
    EXPECT_EQ(nodes.size(), 1u) << "two memberships " << generation;
  for (auto& one : all) {
    for (const auto& [generation, nodes] : winners(*one)) EXPECT_EQ(nodes, first.at(generation));
  }
}

TEST(SlowEtcdStoreTest, A_proposal_is_answered_even_when_it_changes_nothing) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening a(etcd);
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, membership_of(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  const size_t before = a.heard();
  a.store->propose({Generation{0}, membership_of(1, 9)});
  ASSERT_TRUE(a.await([=](const Listening& l) { return l.memberships.size() > before; }));
  EXPECT_EQ(a.last().members[0].node, NodeId{1});
}

TEST(SlowEtcdStoreTest,
     One_killed_member_of_three_is_not_even_a_loss_and_memberships_still_change) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd(3);
  Listening a(etcd);
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, membership_of(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  etcd.kill(0);
  for (uint32_t generation = 1; generation < 4; ++generation) {
    for (int tries = 0; tries < 50; ++tries) {
      a.store->propose({Generation{generation}, membership_of(generation + 1, 1)});
      std::unique_lock lock(a.mutex);
      if (a.changed.wait_for(lock, std::chrono::seconds(1), [&] {
            return a.memberships.back().generation == Generation{generation + 1};
          })) {
        break;
      }
    }
    ASSERT_TRUE(a.await_generation(generation + 1));
  }
}

TEST(SlowEtcdStoreTest, An_etcd_that_was_away_still_knows_the_membership_and_both_are_said_once) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd;
  Listening a(etcd);
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, membership_of(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  const int lost_before = a.losses();
  etcd.kill(0);
  ASSERT_TRUE(a.await([=](const Listening& l) { return l.lost == lost_before + 1; }));
  const size_t heard_before = a.heard();
  etcd.start(0);
  ASSERT_TRUE(a.await([=](const Listening& l) { return l.memberships.size() > heard_before; }));
  EXPECT_EQ(a.last().generation, Generation{1});
  EXPECT_EQ(a.losses(), lost_before + 1);
}

TEST(SlowEtcdStoreTest, When_the_job_is_over_its_leader_says_so_and_who_slept_hears_it) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening leader(etcd), other(etcd), sleeper(etcd);
  ASSERT_TRUE(leader.await_generation(0));
  leader.store->propose({Generation{0}, membership_of(1, 3)});
  ASSERT_TRUE(other.await_generation(1));
  ASSERT_TRUE(sleeper.await_generation(1));
  other.store->job_over(NodeId{4}, false);
  Listening late(etcd);
  EXPECT_TRUE(late.await_generation(1)) << "another than the leader took it away";
  leader.store->job_over(NodeId{3}, true);
  const auto hears_the_end = [](const Listening& l) {
    return !l.memberships.empty() && l.memberships.back().over() && l.memberships.back().finished;
  };
  EXPECT_TRUE(sleeper.await(hears_the_end));
  Listening next(etcd);
  EXPECT_TRUE(next.await(hears_the_end));
  sleeper.store->propose(
      {Generation{0}, membership_of(1001, 8)});  // as if the membership had been lost
  next.store->propose({Generation{0}, membership_of(1, 9)});
  ASSERT_TRUE(next.await_generation(1));
  EXPECT_EQ(next.last().members[0].node, NodeId{9});
  sleeper.store->propose({Generation{1}, membership_of(2, 3)});  // from the old job
  next.store->propose({Generation{1}, membership_of(2, 9)});
  ASSERT_TRUE(next.await_generation(2));
  EXPECT_EQ(next.last().members[0].node, NodeId{9});
}

TEST(SlowEtcdStoreTest, A_forged_value_is_reported_once_as_no_membership_and_can_be_repaired) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening a(etcd);
  ASSERT_TRUE(a.stores(Generation{0}, membership_of(1, 1)));
  const int lost_before = a.losses();
  const Bytes over = encode_membership(Membership{Generation{1000}, {}});
  for (int i = 0; i < 2; ++i) {
    const size_t heard = a.heard();
    Stranger(etcd).put({reinterpret_cast<const char*>(over.data()), over.size()});
    ASSERT_TRUE(a.await([=](const Listening& l) { return l.memberships.size() > heard; }));
    EXPECT_EQ(a.last().generation, Generation{0});
  }
  EXPECT_EQ(membership_stored_in(place_in(etcd))->generation, Generation{0});
  ASSERT_TRUE(a.stores(Generation{0}, membership_of(3000, 1)));
  EXPECT_EQ(a.losses(), lost_before + 1);
  EXPECT_NE(Stranger(etcd).get().lease, 0) << "the repaired membership would never expire";
}

TEST(SlowEtcdStoreTest, The_end_of_an_earlier_run_cannot_be_replayed) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Stranger stranger(etcd);
  Listening earlier(etcd);
  ASSERT_TRUE(earlier.stores(Generation{0}, membership_of(1, 1)));
  earlier.store->job_over(NodeId{1}, true);
  Listening next(etcd);
  ASSERT_TRUE(next.await_generation(2));
  ASSERT_TRUE(next.last().over());
  const KeyEntry over = stranger.get();
  ASSERT_TRUE(next.stores(Generation{0}, membership_of(1, 2)));
  stranger.put(over.value);
  EXPECT_TRUE(next.await_generation(0));

  stranger.remove();
  while (stranger.get().version < over.version) stranger.put(over.value);
  EXPECT_EQ(membership_stored_in(place_in(etcd))->generation, Generation{0})
      << "the same version of a new key";
}

TEST(SlowEtcdStoreTest, Of_several_repairs_and_a_proposal_exactly_one_repair_wins) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening a(etcd), b(etcd), c(etcd);
  ASSERT_TRUE(a.stores(Generation{0}, membership_of(1, 1)));
  for (Listening* one : {&b, &c}) ASSERT_TRUE(one->await_generation(1));
  Stranger(etcd).put("garbage");
  for (Listening* one : {&a, &b, &c}) ASSERT_TRUE(one->await_generation(0));
  const int64_t version = Stranger(etcd).get().version;
  c.store->propose({Generation{1}, membership_of(2, 1)});
  a.store->propose({Generation{0}, membership_of(1000, 1)});
  b.store->propose({Generation{0}, membership_of(2000, 2)});
  for (Listening* one : {&a, &b, &c}) {
    ASSERT_TRUE(one->await(
        [](const Listening& l) { return l.memberships.back().generation > Generation{0}; }));
    EXPECT_GE(one->last().generation, Generation{1000});
    EXPECT_EQ(one->last().generation, a.last().generation);
  }
  EXPECT_EQ(Stranger(etcd).get().version, version + 1);
}

TEST(SlowEtcdStoreTest, A_node_that_has_missed_a_membership_leaves_the_repair_to_the_others) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening member(etcd);
  Membership both = membership_of(1, 1);
  both.members.push_back({NodeId{2}, "unix:/y", 1, WorkerId{1}, 5});
  ASSERT_TRUE(member.stores(Generation{0}, both));

  // The deposed node's store is suspended in its report of generation 1, until `wake` is set.
  std::promise<void> suspended, wake, loss;
  std::vector<Generation> epochs;
  auto deposed = external_membership_store(place_in(etcd));
  deposed->start([&](Event event) {
    if (const auto* stored = std::get_if<MembershipStored>(&event)) {
      epochs.push_back(stored->membership.generation);
      if (epochs.size() > 1) return;
      suspended.set_value();
      wake.get_future().wait();
    } else if (std::get<StoreLost>(event).why.find("secret") != std::string::npos) {
      loss.set_value();
    }
  });
  suspended.get_future().wait();
  EXPECT_TRUE(member.stores(Generation{1}, membership_of(2, 2)));
  Stranger(etcd).put("garbage");
  EXPECT_TRUE(member.await_generation(0));
  both.generation = Generation{3000};
  deposed->propose({Generation{0}, both});
  wake.set_value();
  EXPECT_EQ(loss.get_future().wait_for(std::chrono::seconds(20)), std::future_status::ready);
  deposed.reset();
  EXPECT_EQ(epochs, std::vector{Generation{1}});
  EXPECT_TRUE(member.stores(Generation{0}, membership_of(1000, 2)));
}

TEST(SlowEtcdStoreTest, The_leader_records_the_end_of_the_job_over_a_forged_value) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  Listening leader(etcd), sleeper(etcd);
  ASSERT_TRUE(leader.stores(Generation{0}, membership_of(1, 1)));
  Stranger(etcd).put("garbage");
  leader.store->job_over(NodeId{1}, true);
  ASSERT_TRUE(sleeper.await_generation(2));
  EXPECT_TRUE(sleeper.last().over());
}

TEST(EtcdStoreTest, Without_any_answer_a_node_does_not_begin) {
  EXPECT_TRUE(wait_for_store({{"http://127.0.0.1:1"}, "", test_signer()}, 0.3));
}

}  // namespace
}  // namespace hemiola::net
