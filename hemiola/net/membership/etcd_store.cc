#include "hemiola/net/membership/etcd_store.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/core/membership.h"
#include "hemiola/net/membership/etcd_client.h"
#include "hemiola/net/membership/etcd_watch.h"

namespace hemiola::net {
namespace {

using std::chrono::steady_clock;

constexpr auto kLook = std::chrono::milliseconds(200);
// While a member reports changes: it would not report that it has lost the majority.
constexpr auto kLookRarely = std::chrono::milliseconds(1000);
// A cluster that has lost its leader may need this long to elect another.
constexpr auto kPatience = std::chrono::seconds(2);
// How long a process that may have missed a view leaves the repair of the key to the others.
constexpr auto kRepairHeadStart = std::chrono::seconds(2);
constexpr auto kLease = std::chrono::seconds(kMembershipLeaseSeconds);
constexpr auto kRenew = std::chrono::seconds(10);
// A node that was suspended for less than this still learns that the job is over.
constexpr auto kOverLease = std::chrono::hours(24);

std::string text_of(const Membership& membership) {
  const Bytes bytes = encode_membership(membership);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// The view in an entry, or nothing if the key is missing or its value is not authentic.
std::optional<Membership> view_in(const EtcdEntry& entry, const EtcdSigner& signer) {
  const auto content = signer.verify(entry);
  return content ? decode_membership(Bytes::copy_of(*content)) : std::nullopt;
}

class EtcdStore final : public MembershipStore {
 public:
  explicit EtcdStore(const EtcdPlace& place)
      : signer_(place.signer),
        instance_(place.instance),
        client_(place.access, &ended_),
        watch_(place.access, place.signer.key()) {}

  ~EtcdStore() override {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    watch_.wake();
    if (thread_.joinable()) thread_.join();
  }

  void start(std::function<void(Event)> tell) override {
    tell_ = std::move(tell);
    thread_ = std::thread([this] { run(); });
  }

  void propose(Outbox::Proposal proposal) override {
    {
      const std::lock_guard lock(mutex_);
      proposal_ = std::move(proposal);
    }
    watch_.wake();
  }

  void job_over(NodeId self, bool finished) override {
    std::unique_lock lock(mutex_);
    over_for_ = self;
    finished_ = finished;
    watch_.wake();
    closed_.wait_for(lock, kPatience, [this] { return ended_.load(); });
  }

 private:
  void run() {
    answered_ = steady_clock::now();
    std::unique_lock lock(mutex_);
    while (!ended_ && !over_for_) {
      const auto proposal = std::exchange(proposal_, std::nullopt);
      lock.unlock();
      look(proposal);
      watch_.wait(watch_.holds() ? kLookRarely : kLook);
      lock.lock();
    }
    if (ended_) return;
    lock.unlock();
    close();
    lock.lock();
    ended_ = true;
    closed_.notify_all();
  }

  // Reads the view, replaces it if a proposal may follow it, and reports the result.
  void look(const std::optional<Outbox::Proposal>& proposal) {
    if (proposal) told_.reset();  // report the result in any case
    auto entry = read();
    if (!entry) return unanswered(client_.why());
    if (proposal && !leaves_repair_to_others() &&
        may_follow(*proposal, stored_.value_or(Membership{}))) {
      if (!write(*entry, proposal->membership)) return unanswered(client_.why());
      entry = read();
      if (!entry) return unanswered(client_.why());
    }
    if (leaves_repair_to_others()) {
      told_.reset();
    } else {
      if (stored_ && has_us(*stored_)) renew(entry->lease);
      const bool news = lost_ || told_ != entry->revision;
      lost_ = false;
      told_ = entry->revision;
      if (news) tell_(MembershipStored{stored_.value_or(Membership{})});
    }
    report_loss(*entry);
  }

  // Reads the key, and updates what this process knows about it. Nothing: no member answered.
  std::optional<EtcdEntry> read() {
    const auto asked = steady_clock::now();  // the process may be suspended during the call
    const auto entry = client_.get(signer_.key());
    if (!entry) return std::nullopt;
    answered_ = steady_clock::now();
    stored_ = view_in(*entry, signer_);
    if (stored_) {
      newest_ = *stored_;
    } else if (newest_.generation > Generation{0} && may_have_missed_a_membership(*entry)) {
      repair_from_ = answered_ + kRepairHeadStart;
    }
    last_read_ = *entry;
    last_asked_ = asked;
    return entry;
  }

  // True if another write may lie between the last read and this entry.
  bool may_have_missed_a_membership(const EtcdEntry& entry) const {
    // A deleted key has no version to count writes by, so only a gap between two reads tells.
    if (entry.revision == 0) return answered_ >= last_asked_ + kPatience;
    return entry.create_revision != last_read_.create_revision ||
           entry.version > last_read_.version + 1;
  }

  bool leaves_repair_to_others() const { return !stored_ && steady_clock::now() < repair_from_; }

  // Says why there is no view, but only once until there is one again.
  void report_loss(const EtcdEntry& entry) {
    if (stored_) loss_reported_ = false;
    const bool forged = !stored_ && !entry.value.empty();
    const bool vanished = !stored_ && newest_.generation > Generation{0};
    if (!(forged || vanished) || std::exchange(loss_reported_, true)) return;
    tell_(StoreLost{forged ? "somebody without the job's secret has written " + signer_.key() +
                                 " in etcd; that value is ignored"
                           : "etcd has lost the view"});
  }

  // Another run may have the same epoch, so the views must have a process in common. A first view
  // may replace one that is over.
  static bool may_follow(const Outbox::Proposal& proposal, const Membership& kept) {
    if (kept.over())
      return proposal.after == Generation{0} && proposal.membership.generation == Generation{1};
    return proposal.after == kept.generation &&
           (kept.parties() == 0 || kept.meets(proposal.membership));
  }

  // Only these processes renew the lease: when all are gone, it ends and the job can start anew.
  bool has_us(const Membership& membership) const {
    for (size_t i = 0; i < membership.parties(); ++i) {
      if (membership.party(i).instance == instance_) return true;
    }
    return false;
  }

  // False: no member answered. True also if another node was quicker.
  bool write(const EtcdEntry& entry, const Membership& membership) {
    int64_t lease = stored_ && !stored_->over() ? entry.lease : 0;
    if (lease == 0) {
      const auto made = client_.lease(kLease);
      if (!made) return false;
      lease = *made;
      renewed_ = steady_clock::now();
    }
    return replace(entry, membership, lease);
  }

  // Signs the view and writes it, unless the key has changed since `entry`. Returns as write().
  bool replace(EtcdEntry entry, const Membership& membership, int64_t lease) {
    const std::string& key = signer_.key();
    if (entry.revision == 0) {
      // A signature covers the revision that created the key, so an empty value comes first.
      if (!client_.swap(key, 0, "", lease).has_value()) return false;
      const auto created = client_.get(key);
      if (!created) return false;
      if (created->version != 1) return true;
      entry = *created;
    }
    return client_.swap(key, entry.revision, signer_.sign(text_of(membership), entry), lease)
        .has_value();
  }

  void renew(int64_t lease) {
    const auto now = steady_clock::now();
    if (lease == 0 || now < renewed_ + kRenew) return;
    renewed_ = now;
    client_.renew(lease);
  }

  // Does not delete the key: a node that was suspended would write its old view again.
  void close() {
    const auto entry = read();
    const auto membership = entry ? std::optional(newest_) : std::nullopt;
    const bool leads =
        membership && !membership->members.empty() && membership->members[0].node == *over_for_;
    if (!leads) return;
    const auto lease = client_.lease(kOverLease);
    const Membership over{.generation = Generation{membership->generation.value + 1},
                          .finished = finished_};
    if (lease) replace(*entry, over, *lease);
  }

  void unanswered(const std::string& why) {
    if (ended_ || lost_ || steady_clock::now() < answered_ + kPatience) return;
    lost_ = true;
    tell_(StoreLost{why});
  }

  const EtcdSigner signer_;
  const uint64_t instance_;
  std::atomic<bool> ended_{false};
  std::function<void(Event)> tell_;
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable closed_;            // when the job is over
  std::optional<Outbox::Proposal> proposal_;  // only the latest counts
  std::optional<NodeId> over_for_;
  bool finished_ = false;  // set with over_for_

  // Only the thread uses these.
  EtcdClient client_;
  EtcdWatch watch_;
  std::optional<int64_t> told_;  // the revision that was reported last
  bool lost_ = false;            // StoreLost was reported
  bool loss_reported_ = false;
  EtcdEntry last_read_;
  std::optional<Membership> stored_;      // the authentic view in last_read_
  Membership newest_;                     // the last authentic view that was read
  steady_clock::time_point last_asked_;   // for last_read_
  steady_clock::time_point repair_from_;  // a missing view is not reported or replaced before this
  steady_clock::time_point answered_;
  steady_clock::time_point renewed_;
};

}  // namespace

std::unique_ptr<MembershipStore> membership_in_etcd(const EtcdPlace& place) {
  check_etcd_access(place.access);
  return std::make_unique<EtcdStore>(place);
}

std::optional<Membership> membership_stored_in(const EtcdPlace& place) {
  const std::atomic<bool> ended{false};
  const auto entry = EtcdClient(place.access, &ended).get(place.signer.key());
  if (!entry) return std::nullopt;
  return view_in(*entry, place.signer).value_or(Membership{});
}

std::optional<std::string> wait_for_etcd(const EtcdPlace& place, double within_s) {
  const std::atomic<bool> ended{false};
  EtcdClient client(place.access, &ended);
  const auto until = steady_clock::now() + std::chrono::duration<double>(within_s);
  while (!client.get(place.signer.key())) {
    if (client.certificate_rejected()) throw Error("cannot connect to etcd at " + client.why());
    if (steady_clock::now() >= until) {
      return "etcd, which should hold the membership (`cluster.etcd`), does not answer: " +
             client.why();
    }
    std::this_thread::sleep_for(kLook);
  }
  return std::nullopt;
}

}  // namespace hemiola::net
