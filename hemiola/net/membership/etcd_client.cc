#include "hemiola/net/membership/etcd_client.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string_view>

#include "hemiola/net/membership/curl.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

// The timeout is short because an etcd member that has lost its quorum is slow to report that, and
// another member may still have a quorum.
constexpr long kRequestTimeoutMs = 2000;
constexpr size_t kMaxResponseBytes = size_t{16} << 20;

std::string base64_encode(const std::string& plain) {
  std::string text(4 * ((plain.size() + 2) / 3) + 1, '\0');
  const int n = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                                reinterpret_cast<const unsigned char*>(plain.data()),
                                static_cast<int>(plain.size()));
  text.resize(static_cast<size_t>(n));
  return text;
}

std::string base64_decode(const std::string& text) {
  std::string bytes(text.size() / 4 * 3 + 3, '\0');
  const int n = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                reinterpret_cast<const unsigned char*>(text.data()),
                                static_cast<int>(text.size()));
  if (n < 0) throw std::invalid_argument("not base64");
  const size_t padding = text.size() - std::min(text.size(), text.find_last_not_of('=') + 1);
  bytes.resize(static_cast<size_t>(n) - padding);
  return bytes;
}

const Json& required_field(const Json& object, const char* name) {
  const Json* found = object.find(name);
  if (!found) throw std::invalid_argument(std::string("`") + name + "` is missing");
  return *found;
}

const std::string& text_field(const Json& object, const char* name) {
  const std::string* found = required_field(object, name).text();
  if (!found) throw std::invalid_argument(std::string("`") + name + "` is not a string");
  return *found;
}

// etcd omits fields that are 0 or empty.
int64_t number_field(const Json& object, const char* name) {
  return object.find(name) ? std::stoll(text_field(object, name)) : 0;
}

struct Failure {
  std::string why;
  bool is_certificate_error = false;  // if so, retrying cannot succeed
};

Failure failure_of(CURLcode code, const std::string& details) {
  if (code == CURLE_PEER_FAILED_VERIFICATION) {
    return {"its certificate is not trusted (" + details +
                "); it must be for this host name, and signed by the authority in "
                "`cluster.etcd_ca`",
            true};
  }
  // libcurl has no code for the TLS alerts with which a server rejects a client.
  for (const std::string_view alert : {"alert bad certificate", "alert certificate",
                                       "alert unknown ca", "alert unsupported certificate"}) {
    if (details.find(alert) == std::string::npos) continue;
    return {
        "it requires a client certificate that it trusts; name one with `cluster.etcd_cert` and "
        "`cluster.etcd_key`",
        true};
  }
  // The details of these errors contain a time in milliseconds, so they would differ between nodes.
  const bool omits_details = code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT;
  return {omits_details || details.empty() ? HEMIOLA_CURL(easy_strerror)(code) : details};
}

}  // namespace

// An HTTP client with one connection, which is opened again when it breaks.
class EtcdClient::Http {
 public:
  Http(const EtcdAccess& access, const std::atomic<bool>* ended) : ended_(ended) {
    curl_ = HEMIOLA_CURL(easy_init)();
    HEMIOLA_CHECK(curl_ != nullptr);
    set_connection_options(curl_, access);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_TIMEOUT_MS, kRequestTimeoutMs);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_ERRORBUFFER, error_);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEFUNCTION, append_to_body);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEDATA, &body_);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_NOPROGRESS, 0L);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_XFERINFOFUNCTION, is_ended);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_XFERINFODATA, ended_);
  }
  ~Http() { HEMIOLA_CURL(easy_cleanup)(curl_); }
  Http(const Http&) = delete;
  Http& operator=(const Http&) = delete;

  std::optional<std::string> post(const std::string& url, const std::string& request,
                                  Failure& failure) {
    body_.clear();
    error_[0] = '\0';
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_URL, url.c_str());
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_POSTFIELDSIZE, static_cast<long>(request.size()));
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_POSTFIELDS, request.c_str());
    const CURLcode code = HEMIOLA_CURL(easy_perform)(curl_);
    if (code != CURLE_OK) {
      failure = failure_of(code, error_);
      return std::nullopt;
    }
    long status = 0;
    HEMIOLA_CURL(easy_getinfo)(curl_, CURLINFO_RESPONSE_CODE, &status);
    if (status == 200) return body_;
    failure.why = fmt::format("HTTP status {}: {}", status, body_.substr(0, 200));
    return std::nullopt;
  }

 private:
  static size_t append_to_body(const char* data, size_t size, size_t count, void* body) {
    auto& text = *static_cast<std::string*>(body);
    if (text.size() + size * count > kMaxResponseBytes) return 0;
    text.append(data, size * count);
    return size * count;
  }
  static int is_ended(void* ended, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    return *static_cast<const std::atomic<bool>*>(ended) ? 1 : 0;
  }

  const std::atomic<bool>* ended_;
  CURL* curl_ = nullptr;
  std::string body_;
  char error_[CURL_ERROR_SIZE] = {};
};

EtcdClient::EtcdClient(const EtcdAccess& access, const std::atomic<bool>* ended)
    : endpoints_(etcd_endpoints(access.endpoints)), http_(std::make_unique<Http>(access, ended)) {}

EtcdClient::~EtcdClient() = default;

// Sends the request to one member after another, until `read` accepts a response.
template <class Read>
auto EtcdClient::post(const char* path, const Json& request, Read&& read)
    -> std::optional<decltype(read(request))> {
  const std::string text = to_text(request);
  std::string reasons;
  size_t certificate_failures = 0;
  for (size_t i = 0; i < endpoints_.size(); ++i) {
    const std::string& endpoint = endpoints_[endpoint_index_];
    Failure failure;
    if (const auto answer = http_->post(endpoint + path, text, failure)) {
      try {
        return read(parse_json(*answer, "its answer"));
      } catch (const std::exception& e) {
        failure.why = std::string("its answer is not a valid etcd response: ") + e.what();
      }
    }
    reasons += (reasons.empty() ? "" : "; ") + endpoint + ": " + failure.why;
    if (failure.is_certificate_error) ++certificate_failures;
    endpoint_index_ = (endpoint_index_ + 1) % endpoints_.size();
  }
  why_ = reasons;
  certificate_rejected_ = certificate_failures == endpoints_.size();
  return std::nullopt;
}

std::optional<KeyEntry> EtcdClient::get(const std::string& key) {
  return post("/v3/kv/range", Json::Object{{"key", base64_encode(key)}}, [](const Json& answer) {
    required_field(answer, "header");
    const Json* found = answer.find("kvs");
    if (!found || !found->array() || found->array()->empty()) return KeyEntry{};
    const Json& kv = found->array()->front();
    return KeyEntry{kv.find("value") ? base64_decode(text_field(kv, "value")) : "",
                    number_field(kv, "mod_revision"), number_field(kv, "lease"),
                    number_field(kv, "create_revision"), number_field(kv, "version")};
  });
}

std::optional<bool> EtcdClient::compare_and_swap(const std::string& key, int64_t revision,
                                                 const std::string& value, int64_t lease) {
  const Json::Object unchanged = {{"target", "MOD"},
                                  {"key", base64_encode(key)},
                                  {"result", "EQUAL"},
                                  {"mod_revision", std::to_string(revision)}};
  const Json::Object put = {{"key", base64_encode(key)},
                            {"value", base64_encode(value)},
                            {"lease", std::to_string(lease)}};
  return post("/v3/kv/txn",
              Json::Object{{"compare", Json::Array{unchanged}},
                           {"success", Json::Array{Json::Object{{"request_put", put}}}}},
              [](const Json& answer) {
                const Json* succeeded = answer.find("succeeded");
                return succeeded && *succeeded == Json(true);
              });
}

std::optional<int64_t> EtcdClient::lease(std::chrono::seconds duration) {
  return post("/v3/lease/grant", Json::Object{{"TTL", std::to_string(duration.count())}},
              [](const Json& answer) -> int64_t { return std::stoll(text_field(answer, "ID")); });
}

bool EtcdClient::renew(int64_t lease) {
  const auto ttl = post(
      "/v3/lease/keepalive", Json::Object{{"ID", std::to_string(lease)}},
      [](const Json& answer) { return number_field(required_field(answer, "result"), "TTL"); });
  return ttl && *ttl > 0;
}

std::string watch_request(const std::string& key) {
  return to_text(Json::Object{{"create_request", Json::Object{{"key", base64_encode(key)}}}});
}

}  // namespace hemiola::net
