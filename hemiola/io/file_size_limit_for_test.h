// Imitates a full disk in tests. While a FileSizeLimit exists, a write by this process fails with
// "File too large" if it would make a file longer than the given number of bytes.
#pragma once

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>

namespace hemiola::test {

class FileSizeLimit {
 public:
  explicit FileSizeLimit(size_t bytes) : previous_handler_(std::signal(SIGXFSZ, SIG_IGN)) {
    EXPECT_EQ(::getrlimit(RLIMIT_FSIZE, &previous_limit_), 0);
    const rlimit limit{bytes, previous_limit_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_FSIZE, &limit), 0);
  }
  ~FileSizeLimit() {
    ::setrlimit(RLIMIT_FSIZE, &previous_limit_);
    std::signal(SIGXFSZ, previous_handler_);
  }

 private:
  const sighandler_t previous_handler_;
  rlimit previous_limit_{};
};

}  // namespace hemiola::test
