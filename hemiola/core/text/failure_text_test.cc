#include "hemiola/unstable/core/text/failure_text.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <new>
#include <stdexcept>
#include <system_error>

namespace hemiola {
namespace {

std::system_error system_error(int error) { return {error, std::generic_category()}; }

TEST(FailureText, An_exhausted_resource_is_reported_with_the_limit_to_raise) {
  constexpr size_t kMissing = std::string::npos;
  EXPECT_NE(errno_text(EMFILE).find("ulimit -n"), kMissing);
  EXPECT_NE(exception_text(system_error(EMFILE)).find("ulimit -n"), kMissing);
  EXPECT_NE(exception_text(system_error(EAGAIN)).find("ulimit -u"), kMissing);
  EXPECT_NE(exception_text(std::bad_alloc()).find("ulimit -v"), kMissing);
}

TEST(FailureText, Other_errors_keep_their_text) {
  EXPECT_EQ(errno_text(ENOENT), std::generic_category().message(ENOENT));
  EXPECT_EQ(exception_text(system_error(ENOENT)), system_error(ENOENT).what());
  EXPECT_EQ(exception_text(std::runtime_error("text")), "text");
}

}  // namespace
}  // namespace hemiola
