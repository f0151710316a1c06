#include "hemiola/launcher/request_server.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <cstdlib>
#include <filesystem>
#include <future>

namespace hemiola {
namespace {

TEST(RequestServer, Each_request_is_answered_while_the_server_exists) {
  std::string folder = "/tmp/hemiola-server-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  const std::string path = folder + "/socket";
  EXPECT_FALSE(send_request(path, "?"));
  {
    RequestServer server(path);
    for (const std::string& text : {std::string("a"), std::string(20'000, 'b'), std::string()}) {
      auto client = std::async(std::launch::async, [&] { return send_request(path, text); });
      pollfd ready{server.fd(), POLLIN, 0};
      ASSERT_EQ(::poll(&ready, 1, 20'000), 1);
      server.serve([](const std::string& q) { return "<" + q + ">"; });
      EXPECT_EQ(client.get().value(), "<" + text + ">");
    }
  }
  EXPECT_FALSE(std::filesystem::exists(path));
  EXPECT_FALSE(send_request(path, "?"));
  std::filesystem::remove(folder);
}

}  // namespace
}  // namespace hemiola
