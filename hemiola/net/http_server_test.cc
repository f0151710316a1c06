#include "hemiola/unstable/net/http_server.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <vector>

#include "hemiola/error.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {
namespace {

// The server and its clients take turns in one thread.
class Http : public testing::Test {
 protected:
  static constexpr size_t kConnections = 4, kLargeBody = 16 << 20;

  static HttpResponse answer(std::string_view path) {
    if (path == "/broken") throw Error("it is broken");
    return {.body = path == "/large" ? std::string(kLargeBody, 'x') : std::string(path)};
  }

  Fd send(const std::string& bytes) {
    Fd client(::socket(AF_INET, SOCK_STREAM, 0));
    const SocketAddress to = resolve({.host = "127.0.0.1", .port = server_.port()})[0];
    EXPECT_EQ(::connect(client.get(), to.get(), to.size), 0);
    EXPECT_EQ(::send(client.get(), bytes.data(), bytes.size(), 0), ssize_t(bytes.size()));
    server_.serve_once();
    return client;
  }

  std::string response_to(const Fd& client) {
    std::string response, buffer(1 << 20, ' ');
    for (;;) {
      server_.serve_once(1);
      const ssize_t size = ::recv(client.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (size == 0 || (size < 0 && errno != EAGAIN)) return response;
      if (size > 0) response.append(buffer, 0, size_t(size));
    }
  }

  static std::string request(const std::string& start, const std::string& host = "localhost") {
    return start + " HTTP/1.1\r\nhOsT: " + host + "\r\n\r\n";
  }
  std::string status_of(const std::string& bytes) { return response_to(send(bytes)).substr(9, 3); }

  HttpServer server_{{.max_connections = kConnections, .max_request_bytes = 1000}, answer};
};

TEST_F(Http, Only_get_and_head_reach_the_handler) {
  EXPECT_TRUE(response_to(send(request("GET /page?x=1"))).ends_with("\r\n\r\n/page"));
  const std::string head = response_to(send(request("HEAD /page")));
  EXPECT_TRUE(head.ends_with("\r\n\r\n"));
  EXPECT_NE(head.find("Content-Length: 5\r\n"), head.npos);
  EXPECT_EQ(status_of(request("POST /page")), "405");
  EXPECT_EQ(status_of(request("GET /broken")), "500");
}

TEST_F(Http, On_loopback_the_Host_header_must_name_this_machine) {
  EXPECT_TRUE(server_.is_loopback());
  for (const char* host : {"localhost:9000", "LOCALHOST", "127.0.0.1:1", "[::1]:80"}) {
    EXPECT_EQ(status_of(request("GET /", host)), "200") << host;
  }
  for (const char* host : {"example.org", "localhost.example.org", "127.0.0.1.example.org", ""}) {
    EXPECT_EQ(status_of(request("GET /", host)), "403") << host;
  }
  EXPECT_EQ(status_of("GET / HTTP/1.0\r\n\r\n"), "403");
}

TEST_F(Http, Malformed_and_oversized_requests_are_rejected) {
  for (const char* junk : {"\r\n\r\n", "GET\r\n\r\n", "GET /\r\n\r\n", "\x16\x03 a b\r\n\r\n"}) {
    EXPECT_EQ(status_of(junk), "400");
  }
  EXPECT_EQ(status_of(std::string(9000, 'x')), "431");
}

TEST_F(Http, Idle_clients_are_evicted_to_make_room_for_others) {
  std::vector<Fd> silent;
  for (size_t i = 0; i < 3 * kConnections; ++i) silent.push_back(send("GET / HT"));
  EXPECT_EQ(status_of(request("GET /")), "200");
  EXPECT_EQ(response_to(silent[0]), "");
}

TEST_F(Http, A_client_that_does_not_read_or_disconnects_does_not_block_others) {
  const Fd slow = send(request("GET /large"));
  send(request("GET /large"));
  EXPECT_EQ(status_of(request("GET /")), "200");
  EXPECT_GT(response_to(slow).size(), kLargeBody);
}

}  // namespace
}  // namespace hemiola::net
