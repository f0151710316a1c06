// tests/faults/etcd_test.py tries real certificates against a real etcd.
#include "hemiola/net/membership/etcd_access.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"

namespace hemiola::net {
namespace {

TEST(EtcdAccessTest, Endpoints_are_read_and_what_is_none_is_refused_with_an_example) {
  EXPECT_EQ(etcd_endpoints("http://a:2379/, https://b:1"),
            (std::vector<std::string>{"http://a:2379", "https://b:1"}));
  for (const char* wrong : {"", "a:2379", "http://", "http://a/v3", "ftp://a"}) {
    EXPECT_THROW(etcd_endpoints(wrong), Error) << wrong;
  }
}

TEST(EtcdAccessTest, Tls_needs_no_files_but_those_that_are_named_must_be_usable) {
  EXPECT_NO_THROW(check_etcd_access({.endpoints = "https://a:1"}));
  EXPECT_THROW(check_etcd_access({.endpoints = "https://a:1", .ca = "/dev/null"}), Error);
  EXPECT_THROW(check_etcd_access({.endpoints = "https://a:1", .key = "client.key"}), Error);
}

}  // namespace
}  // namespace hemiola::net
