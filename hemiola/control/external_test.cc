#include "hemiola/control/external.h"

#include <gtest/gtest.h>

#include <functional>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::string error_of(const std::function<void()>& call) {
  try {
    call();
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

LaunchPlace place(uint32_t rank, const std::string& rendezvous) {
  return {"torchrun", rank, 2, rank, rendezvous};
}

NodePlace place_of(const LaunchPlace& launched) {
  EventStream events;
  return external_place(launched, EngineConfig{}, events);
}

TEST(LaunchExternal, A_job_on_the_loopback_interface_needs_no_settings) {
  const NodePlace first = place_of(place(0, "tcp:127.0.0.1:29400"));
  const NodePlace second = place_of(place(1, "tcp:127.0.0.1:29400"));
  EXPECT_EQ(first.listen, "tcp:127.0.0.1:29400");
  EXPECT_EQ(second.listen, "tcp:127.0.0.1:0");
  EXPECT_EQ(second.rendezvous, "tcp:127.0.0.1:29400");
  EXPECT_EQ(first.secret, second.secret);
  EXPECT_EQ(first.secret.size(), 32U);
}

// Debian resolves a machine's own name to 127.0.1.1.
TEST(LaunchExternal, Node_0_listens_at_the_loopback_address_that_the_others_connect_to) {
  EXPECT_EQ(place_of(place(0, "tcp:127.0.1.1:29400")).listen, "tcp:127.0.1.1:29400");
}

TEST(LaunchExternal, Several_machines_need_a_secret) {
  const std::string error = error_of([] { place_of(place(0, "tcp:192.0.2.1:29400")); });
  EXPECT_NE(error.find("`cluster.secret_file`"), std::string::npos) << error;
}

TEST(LaunchExternal, Invalid_connection_options_are_rejected_even_if_they_are_not_used) {
  const auto error = [](const ConnectionOptions& connections, bool launched) {
    EngineConfig config;
    config.connections = connections;
    return error_of([&] { check_connection_options(config, launched); });
  };
  EXPECT_NE(error({.secret_file = "/no/such/file"}, false).find("/no/such/file"),
            std::string::npos);
  for (const std::string wrong : {"nonsense", "unix:/tmp/x", "tcp:here:0", "tcp:here"}) {
    EXPECT_NE(error({.rendezvous = wrong}, true).find(wrong), std::string::npos) << wrong;
  }
  EXPECT_EQ(error({.rendezvous = "tcp:here:1"}, true), "");
  EXPECT_NE(error({.rendezvous = "tcp:here:1"}, false).find("set RANK"), std::string::npos);
}

TEST(LaunchExternal, A_single_node_job_has_no_listen_address) {
  const NodePlace alone = place_of({"srun", 0, 1, 0, ""});
  EXPECT_EQ(alone.listen, "");
}

TEST(LaunchExternal, The_own_address_towards_loopback_is_the_loopback_address) {
  EXPECT_EQ(net::own_host_towards("127.0.0.1"), "127.0.0.1");
}

}  // namespace
}  // namespace hemiola
