// tests/faults/etcd_test.py tries real certificates against a real etcd.
#include "hemiola/net/membership/etcd_access.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

TEST(EtcdAccessTest, Valid_endpoints_are_parsed_and_malformed_ones_are_rejected) {
  EXPECT_EQ(etcd_endpoints("http://a:2379/, https://b:1"),
            (std::vector<std::string>{"http://a:2379", "https://b:1"}));
  for (const char* wrong : {"", "a:2379", "http://", "http://a/v3", "ftp://a"}) {
    EXPECT_THROW(etcd_endpoints(wrong), Error) << wrong;
  }
}

TEST(EtcdAccessTest, TLS_files_are_optional_but_must_be_usable_if_they_are_given) {
  EXPECT_NO_THROW(check_etcd_access({.endpoints = "https://a:1"}));
  EXPECT_THROW(check_etcd_access({.endpoints = "https://a:1", .ca = "/dev/null"}), Error);
  EXPECT_THROW(check_etcd_access({.endpoints = "https://a:1", .key = "client.key"}), Error);
}

}  // namespace
}  // namespace hemiola::net
