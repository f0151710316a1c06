#include "hemiola/net/membership/etcd_client.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <algorithm>
#include <string_view>

#include "hemiola/core/check.h"
#include "hemiola/net/membership/curl.h"

namespace hemiola::net {
namespace {

// A member without a majority is slow to say so, and another member may have one.
constexpr long kAnswerMs = 2000;
constexpr size_t kMaxBytes = size_t{16} << 20;

std::string base64(const std::string& plain) {
  std::string text(4 * ((plain.size() + 2) / 3) + 1, '\0');
  const int n = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                                reinterpret_cast<const unsigned char*>(plain.data()),
                                static_cast<int>(plain.size()));
  text.resize(static_cast<size_t>(n));
  return text;
}

std::string plain(const std::string& text) {
  std::string bytes(text.size() / 4 * 3 + 3, '\0');
  const int n = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                reinterpret_cast<const unsigned char*>(text.data()),
                                static_cast<int>(text.size()));
  if (n < 0) throw std::invalid_argument("not base64");
  const size_t padding = text.size() - std::min(text.size(), text.find_last_not_of('=') + 1);
  bytes.resize(static_cast<size_t>(n) - padding);
  return bytes;
}

const Json& part(const Json& object, const char* name) {
  const Json* found = object.find(name);
  if (!found) throw std::invalid_argument(std::string("`") + name + "` is missing");
  return *found;
}

const std::string& text(const Json& object, const char* name) {
  const std::string* found = part(object, name).text();
  if (!found) throw std::invalid_argument(std::string("`") + name + "` is no text");
  return *found;
}

// etcd omits fields that are 0 or empty.
int64_t number(const Json& object, const char* name) {
  return object.find(name) ? std::stoll(text(object, name)) : 0;
}

struct Failure {
  std::string why;
  bool of_certificate = false;  // another try cannot succeed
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
        "it demands a client certificate that it trusts; name one with `cluster.etcd_cert` and "
        "`cluster.etcd_key`",
        true};
  }
  // The details of these errors contain a time in milliseconds, so they would differ between nodes.
  const bool plain = code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT;
  return {plain || details.empty() ? HEMIOLA_CURL(easy_strerror)(code) : details};
}

}  // namespace

// One connection, renewed when it breaks.
class EtcdClient::Http {
 public:
  Http(const EtcdAccess& access, const std::atomic<bool>* ended) : ended_(ended) {
    curl_ = HEMIOLA_CURL(easy_init)();
    HEMIOLA_CHECK(curl_ != nullptr);
    set_connection_options(curl_, access);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_TIMEOUT_MS, kAnswerMs);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_ERRORBUFFER, error_);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEFUNCTION, take);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_WRITEDATA, &body_);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_NOPROGRESS, 0L);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_XFERINFOFUNCTION, is_ended);
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_XFERINFODATA, ended_);
  }
  ~Http() { HEMIOLA_CURL(easy_cleanup)(curl_); }
  Http(const Http&) = delete;
  Http& operator=(const Http&) = delete;

  // The answer's body; or nothing, and the reason in `failure`.
  std::optional<std::string> post(const std::string& url, const std::string& question,
                                  Failure& failure) {
    body_.clear();
    error_[0] = '\0';
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_URL, url.c_str());
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_POSTFIELDSIZE, static_cast<long>(question.size()));
    HEMIOLA_CURL(easy_setopt)(curl_, CURLOPT_POSTFIELDS, question.c_str());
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
  static size_t take(const char* data, size_t size, size_t count, void* body) {
    auto& text = *static_cast<std::string*>(body);
    if (text.size() + size * count > kMaxBytes) return 0;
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
auto EtcdClient::ask(const char* path, const Json& question, Read&& read)
    -> std::optional<decltype(read(question))> {
  const std::string text = to_text(question);
  std::string reasons;
  size_t certificate_failures = 0;
  for (size_t i = 0; i < endpoints_.size(); ++i) {
    const std::string& endpoint = endpoints_[at_];
    Failure failure;
    if (const auto answer = http_->post(endpoint + path, text, failure)) {
      try {
        return read(parse_json(*answer, "its answer"));
      } catch (const std::exception& e) {
        failure.why = std::string("its answer is not etcd's: ") + e.what();
      }
    }
    reasons += (reasons.empty() ? "" : "; ") + endpoint + ": " + failure.why;
    if (failure.of_certificate) ++certificate_failures;
    at_ = (at_ + 1) % endpoints_.size();
  }
  why_ = reasons;
  certificate_rejected_ = certificate_failures == endpoints_.size();
  return std::nullopt;
}

std::optional<KeyEntry> EtcdClient::get(const std::string& key) {
  return ask("/v3/kv/range", Json::Object{{"key", base64(key)}}, [](const Json& answer) {
    part(answer, "header");
    const Json* found = answer.find("kvs");
    if (!found || !found->array() || found->array()->empty()) return KeyEntry{};
    const Json& kv = found->array()->front();
    return KeyEntry{kv.find("value") ? plain(text(kv, "value")) : "", number(kv, "mod_revision"),
                    number(kv, "lease"), number(kv, "create_revision"), number(kv, "version")};
  });
}

std::optional<bool> EtcdClient::swap(const std::string& key, int64_t revision,
                                     const std::string& value, int64_t lease) {
  const Json::Object unchanged = {{"target", "MOD"},
                                  {"key", base64(key)},
                                  {"result", "EQUAL"},
                                  {"mod_revision", std::to_string(revision)}};
  const Json::Object put = {
      {"key", base64(key)}, {"value", base64(value)}, {"lease", std::to_string(lease)}};
  return ask("/v3/kv/txn",
             Json::Object{{"compare", Json::Array{unchanged}},
                          {"success", Json::Array{Json::Object{{"request_put", put}}}}},
             [](const Json& answer) {
               const Json* succeeded = answer.find("succeeded");
               return succeeded && *succeeded == Json(true);
             });
}

std::optional<int64_t> EtcdClient::lease(std::chrono::seconds lasts) {
  return ask("/v3/lease/grant", Json::Object{{"TTL", std::to_string(lasts.count())}},
             [](const Json& answer) -> int64_t { return std::stoll(text(answer, "ID")); });
}

bool EtcdClient::renew(int64_t lease) {
  const auto left = ask("/v3/lease/keepalive", Json::Object{{"ID", std::to_string(lease)}},
                        [](const Json& answer) { return number(part(answer, "result"), "TTL"); });
  return left && *left > 0;
}

std::string watch_request(const std::string& key) {
  return to_text(Json::Object{{"create_request", Json::Object{{"key", base64(key)}}}});
}

}  // namespace hemiola::net
