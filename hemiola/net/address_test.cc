#include "hemiola/net/address.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

std::string address_error_of(const std::string& text) {
  try {
    resolve(Address::parse(text));
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

TEST(Address, Unix_and_TCP_addresses_are_parsed_and_printed_back) {
  for (const char* text :
       {"unix:/tmp/x", "tcp:localhost:80", "tcp:10.0.0.1:65535", "tcp:[::1]:0"}) {
    EXPECT_EQ(Address::parse(text).text(), text);
  }
  EXPECT_EQ(Address::parse("tcp:[::1]:7").host, "::1");
  EXPECT_EQ(Address::parse("tcp:h:7").port, 7);
}

TEST(Address, A_malformed_address_is_rejected_with_the_valid_formats) {
  for (const char* text : {"", "unix:", "tcp:", "tcp:host", "tcp::80", "tcp:host:", "tcp:host:x",
                           "tcp:host:65536", "tcp:host:1x", "http://host", "/tmp/x", "tcp:[]:1"}) {
    EXPECT_NE(address_error_of(text).find("unix:/path or tcp:host:port"), std::string::npos)
        << text;
  }
}

TEST(Address, A_socket_path_that_is_too_long_is_refused_with_its_length) {
  const std::string why = address_error_of("unix:/" + std::string(120, 'x'));
  EXPECT_NE(why.find("121 characters"), std::string::npos) << why;
  EXPECT_NE(why.find("107"), std::string::npos) << why;
  EXPECT_EQ(address_error_of("unix:/" + std::string(106, 'x')), "");
}

TEST(Address, Only_Unix_sockets_and_loopback_addresses_are_local) {
  const auto local = [](const char* text) { return resolve(Address::parse(text))[0].is_local(); };
  EXPECT_TRUE(local("unix:/tmp/x"));
  EXPECT_TRUE(local("tcp:127.0.0.1:1"));
  EXPECT_TRUE(local("tcp:127.9.9.9:1"));
  EXPECT_TRUE(local("tcp:[::1]:1"));
  EXPECT_TRUE(local("tcp:[::ffff:127.0.0.1]:1"));
  EXPECT_FALSE(local("tcp:10.0.0.1:1"));
  EXPECT_FALSE(local("tcp:0.0.0.0:1"));
  EXPECT_FALSE(local("tcp:[2001:db8::1]:1"));
  EXPECT_FALSE(local("tcp:[::ffff:10.0.0.1]:1"));
}

TEST(Address, A_resolved_numeric_or_Unix_address_prints_as_the_original_text) {
  EXPECT_EQ(resolve(Address::parse("tcp:127.0.0.1:99"))[0].text(), "tcp:127.0.0.1:99");
  EXPECT_EQ(resolve(Address::parse("tcp:[::1]:99"))[0].text(), "tcp:[::1]:99");
  EXPECT_EQ(resolve(Address::parse("unix:/tmp/y"))[0].text(), "unix:/tmp/y");
}

TEST(Address, A_name_stands_for_only_one_loopback_address) {
  const auto kept = [](const std::vector<std::string>& hosts) {
    std::vector<SocketAddress> all;
    all.reserve(hosts.size());
    for (const std::string& host : hosts)
      all.push_back(resolve(Address::parse("tcp:" + host + ":1"))[0]);
    std::string text;
    for (const SocketAddress& address : with_one_loopback_address(all))
      text += address.text() + " ";
    return text;
  };
  EXPECT_EQ(kept({"[::1]", "127.0.0.1", "127.0.1.1"}), "tcp:127.0.0.1:1 ");
  EXPECT_EQ(kept({"10.0.0.1", "[::1]", "10.0.0.2"}), "tcp:10.0.0.1:1 tcp:[::1]:1 tcp:10.0.0.2:1 ");
  EXPECT_EQ(resolve(Address::parse("tcp:localhost:1")).size(), 1U);
}

}  // namespace
}  // namespace hemiola::net
