#include "hemiola/net/membership/etcd_key.h"

#include "hemiola/error.h"
#include "hemiola/net/membership/etcd_client.h"
#include "hemiola/net/membership/etcd_watch.h"

namespace hemiola::net {
namespace {

constexpr auto kEtcdPollInterval = std::chrono::milliseconds(200);
// Polling continues during a watch, because an etcd member does not report that it has lost its
// quorum.
constexpr auto kPollIntervalWhileWatching = std::chrono::milliseconds(1000);

class EtcdKey final : public SharedKey {
 public:
  EtcdKey(const EtcdAccess& access, const std::string& key, const std::atomic<bool>* ended)
      : key_(key), client_(access, ended), watch_(access, key) {}

  std::optional<KeyEntry> get() override { return client_.get(key_); }
  std::optional<bool> compare_and_swap(int64_t revision, const std::string& value,
                                       int64_t lease) override {
    return client_.compare_and_swap(key_, revision, value, lease);
  }

  std::optional<int64_t> lease(std::chrono::seconds duration) override {
    return client_.lease(duration);
  }
  void renew(int64_t lease) override { client_.renew(lease); }

  void wait() override {
    watch_.wait(watch_.is_established() ? kPollIntervalWhileWatching : kEtcdPollInterval);
  }
  void wake() override { watch_.wake(); }

  std::string name() const override { return "etcd"; }
  std::string why() const override { return client_.why(); }
  void throw_if_misconfigured() const override {
    if (client_.certificate_rejected()) throw Error("cannot connect to etcd at " + client_.why());
  }

 private:
  const std::string key_;
  EtcdClient client_;
  EtcdWatch watch_;
};

}  // namespace

std::unique_ptr<SharedKey> key_in_etcd(const EtcdAccess& access, const std::string& key,
                                       const std::atomic<bool>* ended) {
  return std::make_unique<EtcdKey>(access, key, ended);
}

}  // namespace hemiola::net
