#include "hemiola/net/membership/etcd_watch.h"

#include <algorithm>
#include <utility>

#include "hemiola/net/membership/curl.h"
#include "hemiola/net/membership/etcd_client.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

using std::chrono::steady_clock;

constexpr auto kReconnectInterval = std::chrono::milliseconds(200);
// An etcd member sends nothing while the key is unchanged, so TCP keep-alive probes are needed to
// notice that its machine has failed.
constexpr long kIdleSeconds = 5, kProbeSeconds = 2;

}  // namespace

class EtcdWatch::Stream {
 public:
  explicit Stream(const EtcdAccess& access)
      : multi_(HEMIOLA_CURL(multi_init)()), curl_(HEMIOLA_CURL(easy_init)()) {
    HEMIOLA_CHECK(multi_ != nullptr && curl_ != nullptr);
    set_connection_options(curl_, access);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_TCP_KEEPALIVE, 1L);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_TCP_KEEPIDLE, kIdleSeconds);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_TCP_KEEPINTVL, kProbeSeconds);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_FAILONERROR, 1L);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEFUNCTION, on_data);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEDATA, &has_received_);
  }
  ~Stream() {
    close();
    HEMIOLA_CURL(easy_cleanup)(curl_);
    HEMIOLA_CURL(multi_cleanup)(multi_);
  }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  bool is_open() const { return open_; }
  void open(const std::string& url, const std::string& request) {
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_URL, url.c_str());
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_POSTFIELDSIZE, static_cast<long>(request.size()));
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_COPYPOSTFIELDS, request.c_str());
    HEMIOLA_CHECK(HEMIOLA_CURL(multi_add_handle)(multi_, curl_) == CURLM_OK);
    open_ = true;
  }
  void close() {
    if (std::exchange(open_, false)) HEMIOLA_CURL(multi_remove_handle)(multi_, curl_);
  }

  // The content is ignored, because EtcdClient reads the key anyway.
  bool take_has_received() {
    int running = 0;
    HEMIOLA_CURL(multi_perform)(multi_, &running);
    return std::exchange(has_received_, false);
  }
  bool has_ended() {
    int messages_left = 0;
    const CURLMsg* message = HEMIOLA_CURL(multi_info_read)(multi_, &messages_left);
    return message != nullptr && message->msg == CURLMSG_DONE;
  }
  void wait(std::chrono::milliseconds timeout) {
    HEMIOLA_CURL(multi_poll)(multi_, nullptr, 0, static_cast<int>(timeout.count()), nullptr);
  }
  void wake() { HEMIOLA_CURL(multi_wakeup)(multi_); }

 private:
  static size_t on_data(const char*, size_t size, size_t count, void* has_received) {
    *static_cast<bool*>(has_received) = true;
    return size * count;
  }

  CURLM* multi_;
  CURL* curl_;
  bool open_ = false;
  bool has_received_ = false;
};

EtcdWatch::EtcdWatch(const EtcdAccess& access, const std::string& key)
    : endpoints_(etcd_endpoints(access.endpoints)),
      request_body_(watch_request(key)),
      stream_(std::make_unique<Stream>(access)) {}

EtcdWatch::~EtcdWatch() = default;

void EtcdWatch::connect() {
  next_connect_at_ = steady_clock::now() + kReconnectInterval;
  stream_->open(endpoints_[endpoint_index_] + "/v3/watch", request_body_);
}

void EtcdWatch::disconnect() {
  stream_->close();
  established_ = false;
  endpoint_index_ = (endpoint_index_ + 1) % endpoints_.size();
}

void EtcdWatch::wait(std::chrono::milliseconds timeout) {
  const auto until = steady_clock::now() + timeout;
  while (true) {
    auto next = until;
    if (!stream_->is_open() && steady_clock::now() >= next_connect_at_) connect();
    const bool has_received = stream_->take_has_received();
    established_ = established_ || has_received;
    if (stream_->is_open() && stream_->has_ended()) disconnect();
    if (has_received || woken_.exchange(false)) return;
    if (!stream_->is_open()) next = std::min(next, next_connect_at_);
    const auto now = steady_clock::now();
    if (now >= until) return;
    // Rounding down would wake the thread just too early, over and over.
    stream_->wait(std::chrono::ceil<std::chrono::milliseconds>(std::max(next, now) - now));
  }
}

void EtcdWatch::wake() {
  woken_ = true;
  stream_->wake();
}

}  // namespace hemiola::net
