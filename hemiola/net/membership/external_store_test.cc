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

constexpr uint64_t kLeaderInstance = 5;

MembershipSigner test_signer() { return {"job", "secret", "tcp:a:1"}; }
ExternalStorePlace place_in(const EtcdForTest& etcd) {
  return {{etcd.endpoints()}, "", test_signer()};
}

// Can read and write the job's key, but does not know the secret.
class UnauthorisedWriter {
 public:
  explicit UnauthorisedWriter(const EtcdForTest& etcd) : client_({etcd.endpoints()}, &ended_) {}

  KeyEntry get() { return client_.get(key_).value(); }
  void put(const std::string& value, int64_t lease = 0) {
    EXPECT_EQ(client_.compare_and_swap(key_, get().revision, value, lease), true);
  }
  // Deletes the key by letting it expire.
  void remove() {
    put("", client_.lease(std::chrono::seconds(1)).value());
    while (get().revision != 0) std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }

 private:
  const std::string key_ = test_signer().key();
  const std::atomic<bool> ended_{false};
  EtcdClient client_;
};

struct ObservedStore {
  explicit ObservedStore(const EtcdForTest& etcd) : ObservedStore(place_in(etcd)) {}
  explicit ObservedStore(const ExternalStorePlace& place)
      : store(external_membership_store(place)) {
    store->start([this](Event event) {
      const std::lock_guard lock(mutex);
      if (const auto* stored = std::get_if<MembershipStored>(&event))
        memberships.push_back(stored->membership);
      if (std::holds_alternative<StoreLost>(event)) ++lost;
      changed.notify_all();
    });
  }
  template <class F>
  bool await(F&& condition) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, std::chrono::seconds(20), [&] { return condition(*this); });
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
    return await([=](const ObservedStore& l) {
      return !l.memberships.empty() && l.memberships.back().generation == Generation{generation};
    });
  }
  bool propose_and_await(Generation after, const Membership& membership) {
    if (!await([](const ObservedStore& l) { return !l.memberships.empty(); })) return false;
    store->propose({after, membership});
    return await_generation(membership.generation.value);
  }
  size_t report_count() {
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
  return {.generation = Generation{generation},
          .members = {{NodeId{node}, "unix:/x", 1, WorkerId{0}, kLeaderInstance}},
          .run = "the run"};
}

// The place of the process that leads every membership_of().
ExternalStorePlace leaders_place_in(const EtcdForTest& etcd) {
  ExternalStorePlace place = place_in(etcd);
  place.instance = kLeaderInstance;
  return place;
}

TEST(EtcdStoreTest, One_of_many_competing_proposals_wins_and_all_nodes_see_the_same_winner) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  std::vector<std::unique_ptr<ObservedStore>> all;
  for (int i = 0; i < 6; ++i) all.push_back(std::make_unique<ObservedStore>(etcd));
  for (auto& client : all) ASSERT_TRUE(client->await_generation(0));
  for (uint32_t generation = 0; generation < 5; ++generation) {
    for (uint32_t n = 0; n < all.size(); ++n) {
      all[n]->store->propose({Generation{generation}, membership_of(generation + 1, n)});
    }
    for (auto& client : all) ASSERT_TRUE(client->await_generation(generation + 1));
  }
  const auto winners = [](ObservedStore& l) {
    const std::lock_guard lock(l.mutex);
    std::map<uint32_t, std::set<uint32_t>> found;
    for (const Membership& membership : l.memberships) {
      if (!membership.members.empty())
        found[membership.generation.value].insert(membership.members[0].node.value);
    }
    return found;
  };
  const auto first = winners(*all[0]);
  EXPECT_EQ(first.size(), 5u);
  for (const auto& [generation, nodes] : first)
    EXPECT_EQ(nodes.size(), 1u) << "two memberships in generation " << generation;
  for (auto& client : all) {
    for (const auto& [generation, nodes] : winners(*client)) EXPECT_EQ(nodes, first.at(generation));
  }
}

TEST(EtcdStoreTest, A_proposal_is_answered_even_when_it_changes_nothing) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore a(etcd);
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, membership_of(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  const size_t before = a.report_count();
  a.store->propose({Generation{0}, membership_of(1, 9)});
  ASSERT_TRUE(a.await([=](const ObservedStore& l) { return l.memberships.size() > before; }));
  EXPECT_EQ(a.last().members[0].node, NodeId{1});
}

TEST(EtcdStoreTest, The_membership_can_still_change_after_one_of_three_etcd_members_is_killed) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd(3);
  ObservedStore a(etcd);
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

TEST(EtcdStoreTest, An_outage_of_etcd_is_reported_once_and_the_membership_survives_it) {
  SKIP_WITHOUT_ETCD();
  EtcdForTest etcd;
  ObservedStore a(etcd);
  ASSERT_TRUE(a.await_generation(0));
  a.store->propose({Generation{0}, membership_of(1, 1)});
  ASSERT_TRUE(a.await_generation(1));
  const int lost_before = a.losses();
  etcd.kill(0);
  ASSERT_TRUE(a.await([=](const ObservedStore& l) { return l.lost == lost_before + 1; }));
  const size_t reports_before = a.report_count();
  etcd.start(0);
  ASSERT_TRUE(
      a.await([=](const ObservedStore& l) { return l.memberships.size() > reports_before; }));
  EXPECT_EQ(a.last().generation, Generation{1});
  EXPECT_EQ(a.losses(), lost_before + 1);
}

TEST(EtcdStoreTest, Only_the_leader_can_record_the_end_of_the_job_and_a_new_run_can_follow) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore leader(leaders_place_in(etcd)), other(etcd), idle_node(etcd);
  ASSERT_TRUE(leader.await_generation(0));
  leader.store->propose({Generation{0}, membership_of(1, 3)});
  ASSERT_TRUE(other.await_generation(1));
  ASSERT_TRUE(idle_node.await_generation(1));
  other.store->job_over(false);
  ObservedStore late(etcd);
  EXPECT_TRUE(late.await_generation(1)) << "a node other than the leader ended the job";
  leader.store->job_over(true);
  const auto has_seen_the_end = [](const ObservedStore& l) {
    return !l.memberships.empty() && l.memberships.back().over() && l.memberships.back().finished;
  };
  EXPECT_TRUE(idle_node.await(has_seen_the_end));
  ObservedStore next(etcd);
  EXPECT_TRUE(next.await(has_seen_the_end));
  EXPECT_EQ(next.last().run, "the run");
  idle_node.store->propose(
      {Generation{0}, membership_of(1001, 8)});  // as if the membership had been lost
  next.store->propose({Generation{0}, membership_of(1, 9)});
  ASSERT_TRUE(next.await_generation(1));
  EXPECT_EQ(next.last().members[0].node, NodeId{9});
  idle_node.store->propose({Generation{1}, membership_of(2, 3)});  // from the old job
  next.store->propose({Generation{1}, membership_of(2, 9)});
  ASSERT_TRUE(next.await_generation(2));
  EXPECT_EQ(next.last().members[0].node, NodeId{9});
}

TEST(EtcdStoreTest, A_forged_value_is_reported_once_as_no_membership_and_can_be_repaired) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore a(etcd);
  ASSERT_TRUE(a.propose_and_await(Generation{0}, membership_of(1, 1)));
  const int lost_before = a.losses();
  const Bytes over = encode_membership(Membership{Generation{1000}, {}});
  for (int i = 0; i < 2; ++i) {
    const size_t reports_before = a.report_count();
    UnauthorisedWriter(etcd).put({reinterpret_cast<const char*>(over.data()), over.size()});
    ASSERT_TRUE(
        a.await([=](const ObservedStore& l) { return l.memberships.size() > reports_before; }));
    EXPECT_EQ(a.last().generation, Generation{0});
  }
  EXPECT_EQ(membership_stored_in(place_in(etcd))->generation, Generation{0});
  ASSERT_TRUE(a.propose_and_await(Generation{0}, membership_of(3000, 1)));
  EXPECT_EQ(a.losses(), lost_before + 1);
  EXPECT_NE(UnauthorisedWriter(etcd).get().lease, 0)
      << "the repaired membership would never expire";
}

// After all nodes have failed, their replacements wait until the old membership has expired.
TEST(EtcdStoreTest, Only_its_members_report_that_a_membership_was_lost) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  const Membership membership = membership_of(1, 1);
  ObservedStore member(leaders_place_in(etcd)), replacement(etcd);
  ASSERT_TRUE(member.propose_and_await(Generation{0}, membership));
  ASSERT_TRUE(replacement.await_generation(1));
  const int lost_before = replacement.losses();
  UnauthorisedWriter(etcd).remove();
  EXPECT_TRUE(member.await([](const ObservedStore& l) { return l.lost > 0; }));
  ASSERT_TRUE(replacement.await_generation(0));
  ASSERT_TRUE(replacement.propose_and_await(Generation{0}, membership_of(1, 2)));
  EXPECT_EQ(replacement.losses(), lost_before);
}

TEST(EtcdStoreTest, The_end_of_an_earlier_run_cannot_be_replayed) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  UnauthorisedWriter attacker(etcd);
  ObservedStore earlier(leaders_place_in(etcd));
  ASSERT_TRUE(earlier.propose_and_await(Generation{0}, membership_of(1, 1)));
  earlier.store->job_over(true);
  ObservedStore next(etcd);
  ASSERT_TRUE(next.await_generation(2));
  ASSERT_TRUE(next.last().over());
  const KeyEntry over = attacker.get();
  ASSERT_TRUE(next.propose_and_await(Generation{0}, membership_of(1, 2)));
  attacker.put(over.value);
  EXPECT_TRUE(next.await_generation(0));

  attacker.remove();
  while (attacker.get().version < over.version) attacker.put(over.value);
  EXPECT_EQ(membership_stored_in(place_in(etcd))->generation, Generation{0})
      << "the same version of a new key";
}

TEST(EtcdStoreTest, Of_several_repairs_and_a_proposal_exactly_one_repair_wins) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore a(etcd), b(etcd), c(etcd);
  ASSERT_TRUE(a.propose_and_await(Generation{0}, membership_of(1, 1)));
  for (ObservedStore* client : {&b, &c}) ASSERT_TRUE(client->await_generation(1));
  UnauthorisedWriter(etcd).put("garbage");
  for (ObservedStore* client : {&a, &b, &c}) ASSERT_TRUE(client->await_generation(0));
  const int64_t version = UnauthorisedWriter(etcd).get().version;
  c.store->propose({Generation{1}, membership_of(2, 1)});
  a.store->propose({Generation{0}, membership_of(1000, 1)});
  b.store->propose({Generation{0}, membership_of(2000, 2)});
  for (ObservedStore* client : {&a, &b, &c}) {
    ASSERT_TRUE(client->await(
        [](const ObservedStore& l) { return l.memberships.back().generation > Generation{0}; }));
    EXPECT_GE(client->last().generation, Generation{1000});
    EXPECT_EQ(client->last().generation, a.last().generation);
  }
  EXPECT_EQ(UnauthorisedWriter(etcd).get().version, version + 1);
}

TEST(EtcdStoreTest, A_node_that_has_missed_a_membership_leaves_the_repair_to_the_others) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore member(etcd);
  Membership both = membership_of(1, 1);
  both.members.push_back({NodeId{2}, "unix:/y", 1, WorkerId{1}, 5});
  ASSERT_TRUE(member.propose_and_await(Generation{0}, both));

  // The deposed node's store is suspended in its report of generation 1, until `wake` is set.
  std::promise<void> suspended, wake, loss;
  std::vector<Generation> generations;
  auto deposed = external_membership_store(place_in(etcd));
  deposed->start([&](Event event) {
    if (const auto* stored = std::get_if<MembershipStored>(&event)) {
      generations.push_back(stored->membership.generation);
      if (generations.size() > 1) return;
      suspended.set_value();
      wake.get_future().wait();
    } else if (std::get<StoreLost>(event).why.find("secret") != std::string::npos) {
      loss.set_value();
    }
  });
  suspended.get_future().wait();
  EXPECT_TRUE(member.propose_and_await(Generation{1}, membership_of(2, 2)));
  UnauthorisedWriter(etcd).put("garbage");
  EXPECT_TRUE(member.await_generation(0));
  both.generation = Generation{3000};
  deposed->propose({Generation{0}, both});
  wake.set_value();
  EXPECT_EQ(loss.get_future().wait_for(std::chrono::seconds(20)), std::future_status::ready);
  deposed.reset();
  EXPECT_EQ(generations, std::vector{Generation{1}});
  EXPECT_TRUE(member.propose_and_await(Generation{0}, membership_of(1000, 2)));
}

TEST(EtcdStoreTest, The_leader_records_the_end_of_the_job_over_a_forged_value) {
  SKIP_WITHOUT_ETCD();
  const EtcdForTest etcd;
  ObservedStore leader(leaders_place_in(etcd)), idle_node(etcd);
  ASSERT_TRUE(leader.propose_and_await(Generation{0}, membership_of(1, 1)));
  UnauthorisedWriter(etcd).put("garbage");
  leader.store->job_over(true);
  ASSERT_TRUE(idle_node.await_generation(2));
  EXPECT_TRUE(idle_node.last().over());
}

TEST(EtcdStoreTest, Waiting_for_a_store_that_never_answers_returns_an_error) {
  EXPECT_TRUE(wait_for_store({{"http://127.0.0.1:1"}, "", test_signer()}, 0.3));
}

}  // namespace
}  // namespace hemiola::net
