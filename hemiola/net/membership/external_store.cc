#include "hemiola/net/membership/external_store.h"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "hemiola/core/membership.h"
#include "hemiola/net/membership/etcd_key.h"
#include "hemiola/net/membership/folder_key.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

using std::chrono::steady_clock;

constexpr auto kStartRetryInterval = std::chrono::milliseconds(200);
// A shorter outage of the store is not reported, because an etcd cluster that has lost its leader
// may need this long to elect another.
constexpr auto kToleratedOutage = std::chrono::seconds(2);
// How long a process that may have missed a membership leaves the repair of the key to others.
constexpr auto kRepairHeadStart = std::chrono::seconds(2);
constexpr auto kMembershipLease = std::chrono::seconds(kMembershipLeaseSeconds);
constexpr auto kLeaseRenewalInterval = std::chrono::seconds(10);
// The key records for this long that the job is over, so that a node that was suspended for a
// shorter time still learns of it.
constexpr auto kJobOverLease = std::chrono::hours(24);

std::string text_of(const Membership& membership) {
  const Bytes bytes = encode_membership(membership);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

std::optional<Membership> membership_in(const KeyEntry& entry, const MembershipSigner& signer) {
  const auto content = signer.verify(entry);
  return content ? decode_membership(Bytes::copy_of(*content)) : std::nullopt;
}

std::unique_ptr<SharedKey> open_key(const ExternalStorePlace& place,
                                    const std::atomic<bool>* ended) {
  if (place.etcd.endpoints.empty()) return key_in_folder(place.folder, place.signer.key());
  return key_in_etcd(place.etcd, place.signer.key(), ended);
}

class ExternalStore final : public MembershipStore {
 public:
  explicit ExternalStore(const ExternalStorePlace& place)
      : signer_(place.signer), instance_(place.instance), key_(open_key(place, &ended_)) {}

  ~ExternalStore() override {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    key_->wake();
    if (thread_.joinable()) thread_.join();
  }

  void start(std::function<void(Event)> notify) override {
    notify_ = std::move(notify);
    thread_ = std::thread([this] { run(); });
  }

  void propose(Outbox::Proposal proposal) override {
    {
      const std::lock_guard lock(mutex_);
      proposal_ = std::move(proposal);
    }
    key_->wake();
  }

  void job_over(bool finished) override {
    std::unique_lock lock(mutex_);
    is_exiting_ = true;
    finished_ = finished;
    key_->wake();
    thread_done_.wait_for(lock, kToleratedOutage, [this] { return ended_.load(); });
  }

 private:
  void run() {
    last_answered_at_ = steady_clock::now();
    std::unique_lock lock(mutex_);
    while (!ended_ && !is_exiting_) {
      const auto proposal = std::exchange(proposal_, std::nullopt);
      lock.unlock();
      synchronise(proposal);
      key_->wait();
      lock.lock();
    }
    if (ended_) return;
    lock.unlock();
    record_job_over();
    lock.lock();
    ended_ = true;
    thread_done_.notify_all();
  }

  // Reads the membership, replaces it if the proposal may follow it, and reports the result.
  void synchronise(const std::optional<Outbox::Proposal>& proposal) {
    if (proposal) reported_revision_.reset();  // report the result in any case
    auto entry = read();
    if (!entry) return report_outage(key_->why());
    if (proposal && !leaves_repair_to_others() &&
        may_follow(*proposal, stored_.value_or(Membership{}))) {
      if (!write(*entry, proposal->membership)) return report_outage(key_->why());
      entry = read();
      if (!entry) return report_outage(key_->why());
    }
    if (leaves_repair_to_others()) {
      reported_revision_.reset();
    } else {
      if (stored_ && includes_this_process(*stored_)) renew(entry->lease);
      const bool changed = outage_reported_ || reported_revision_ != entry->revision;
      outage_reported_ = false;
      reported_revision_ = entry->revision;
      if (changed) notify_(MembershipStored{stored_.value_or(Membership{})});
    }
    report_loss(*entry);
  }

  // Also updates what this process knows about the key. Returns nullopt without an answer.
  std::optional<KeyEntry> read() {
    const auto asked = steady_clock::now();  // the process may be suspended during the call
    const auto entry = key_->get();
    if (!entry) return std::nullopt;
    last_answered_at_ = steady_clock::now();
    stored_ = membership_in(*entry, signer_);
    if (stored_) {
      newest_ = *stored_;
    } else if (newest_.generation > Generation{0} && may_have_missed_a_membership(*entry)) {
      repair_from_ = last_answered_at_ + kRepairHeadStart;
    }
    last_read_ = *entry;
    last_asked_at_ = asked;
    return entry;
  }

  // True if another write may lie between the last read and this entry.
  bool may_have_missed_a_membership(const KeyEntry& entry) const {
    // A deleted key has no version by which writes could be counted, so only a long gap between two
    // reads suggests a missed write. The same applies to an empty value, because in a folder the
    // reader itself writes one when it finds that files were deleted.
    const bool has_gap = last_answered_at_ >= last_asked_at_ + kToleratedOutage;
    if (entry.revision == 0) return has_gap;
    if (entry.value.empty() && has_gap) return true;
    return entry.create_revision != last_read_.create_revision ||
           entry.version > last_read_.version + 1;
  }

  bool leaves_repair_to_others() const { return !stored_ && steady_clock::now() < repair_from_; }

  // Reports each loss once, and only to members, because a membership is expected to expire when
  // all its members have failed.
  void report_loss(const KeyEntry& entry) {
    if (stored_) loss_reported_ = false;
    const bool forged = !stored_ && !entry.value.empty();
    const bool vanished = !stored_ && includes_this_process(newest_);
    if (!(forged || vanished) || std::exchange(loss_reported_, true)) return;
    notify_(StoreLost{forged ? "somebody without the job's secret has written " + signer_.key() +
                                   " in " + key_->name() + "; that value is ignored"
                             : key_->name() + " has lost the membership"});
  }

  // Another run may be at the same generation, so the memberships must also share a process.
  static bool may_follow(const Outbox::Proposal& proposal, const Membership& stored) {
    if (stored.over())
      return proposal.after == Generation{0} && proposal.membership.generation == Generation{1};
    return proposal.after == stored.generation &&
           (stored.participants() == 0 || stored.shares_process_with(proposal.membership));
  }

  // Only members renew the lease, so that it expires when all of them are gone.
  bool includes_this_process(const Membership& membership) const {
    for (size_t i = 0; i < membership.participants(); ++i) {
      if (membership.participant(i).instance == instance_) return true;
    }
    return false;
  }

  // Returns false if there was no answer, and true otherwise, even if another node wrote first.
  bool write(const KeyEntry& entry, const Membership& membership) {
    int64_t lease = stored_ && !stored_->over() ? entry.lease : 0;
    if (lease == 0) {
      const auto new_lease = key_->lease(kMembershipLease);
      if (!new_lease) return false;
      lease = *new_lease;
      renewed_at_ = steady_clock::now();
    }
    return replace(entry, membership, lease);
  }

  // The result is as for write().
  bool replace(KeyEntry entry, const Membership& membership, int64_t lease) {
    if (entry.revision == 0) {
      // A signature covers the revision that created the key, so the key is first created with an
      // empty value.
      if (!key_->compare_and_swap(0, "", lease).has_value()) return false;
      const auto created = key_->get();
      if (!created) return false;
      if (created->version != 1) return true;
      entry = *created;
    }
    return key_->compare_and_swap(entry.revision, signer_.sign(text_of(membership), entry), lease)
        .has_value();
  }

  void renew(int64_t lease) {
    const auto now = steady_clock::now();
    if (lease == 0 || now < renewed_at_ + kLeaseRenewalInterval) return;
    renewed_at_ = now;
    key_->renew(lease);
  }

  // The key is not deleted, because a node that was suspended would restore its old membership.
  void record_job_over() {
    const auto entry = read();
    // The key may belong to another run by now, whose leader has the same node id as this process.
    const bool leads = !newest_.members.empty() && newest_.members[0].instance == instance_;
    if (!entry || !leads) return;
    const auto lease = key_->lease(kJobOverLease);
    const Membership over{.generation = Generation{newest_.generation.value + 1},
                          .run = newest_.run,
                          .finished = finished_};
    if (lease) replace(*entry, over, *lease);
  }

  void report_outage(const std::string& why) {
    if (ended_ || outage_reported_ || steady_clock::now() < last_answered_at_ + kToleratedOutage)
      return;
    outage_reported_ = true;
    notify_(StoreLost{why});
  }

  const MembershipSigner signer_;
  const uint64_t instance_;
  std::atomic<bool> ended_{false};
  const std::unique_ptr<SharedKey> key_;
  std::function<void(Event)> notify_;
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable thread_done_;       // job_over() waits on this
  std::optional<Outbox::Proposal> proposal_;  // a newer proposal replaces a pending one
  bool is_exiting_ = false;                   // job_over() was called
  bool finished_ = false;                     // the argument of job_over()

  // Only thread_ uses the following members.
  std::optional<int64_t> reported_revision_;
  bool outage_reported_ = false;
  bool loss_reported_ = false;
  KeyEntry last_read_;
  std::optional<Membership> stored_;        // the authentic membership in last_read_
  Membership newest_;                       // the last authentic membership that was read
  steady_clock::time_point last_asked_at_;  // when last_read_ was requested
  // A missing membership is not reported or replaced before this time.
  steady_clock::time_point repair_from_;
  steady_clock::time_point last_answered_at_;
  steady_clock::time_point renewed_at_;
};

}  // namespace

std::unique_ptr<MembershipStore> external_membership_store(const ExternalStorePlace& place) {
  if (!place.etcd.endpoints.empty()) check_etcd_access(place.etcd);
  return std::make_unique<ExternalStore>(place);
}

std::optional<Membership> membership_stored_in(const ExternalStorePlace& place) {
  const std::atomic<bool> ended{false};
  const auto entry = open_key(place, &ended)->get();
  if (!entry) return std::nullopt;
  return membership_in(*entry, place.signer).value_or(Membership{});
}

std::optional<std::string> wait_for_store(const ExternalStorePlace& place, double within_s) {
  const std::atomic<bool> ended{false};
  const auto key = open_key(place, &ended);
  const auto until = steady_clock::now() + std::chrono::duration<double>(within_s);
  while (!key->get()) {
    key->throw_if_misconfigured();
    if (steady_clock::now() >= until) {
      const char* setting = place.etcd.endpoints.empty() ? "membership_dir" : "etcd";
      return key->name() + ", which should hold the membership (`cluster." + setting +
             "`), does not answer: " + key->why();
    }
    std::this_thread::sleep_for(kStartRetryInterval);
  }
  return std::nullopt;
}

}  // namespace hemiola::net
