// A child process prints numbered lines through an OutputBuffer, and the test is its reader.
#include "hemiola/control/output_buffer.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include <fstream>
#include <set>
#include <sstream>

#include "hemiola/control/output.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet {
namespace {

constexpr size_t kPrintedLines = 100'000;  // far more than a pipe or a terminal holds

class OutputBuffers : public testing::TestWithParam<bool> {
 protected:
  // Returns when the child has ended, of whose output nothing has been read.
  void print_unread(size_t buffer_bytes, bool has_reader = true) {
    int ends[2] = {-1, -1};
    const winsize window{.ws_row = 10, .ws_col = 77};
    if (GetParam()) {
      ends[0] = ::posix_openpt(O_RDWR | O_NOCTTY);
      ::unlockpt(ends[0]);
      ends[1] = ::open(::ptsname(ends[0]), O_RDWR | O_NOCTTY);
      ::ioctl(ends[0], TIOCSWINSZ, &window);
    } else {
      ASSERT_EQ(::pipe(ends), 0);
    }
    reader_ = net::Fd(ends[0]);
    const net::Fd writer(ends[1]);
    std::fflush(nullptr);
    const pid_t child = ::fork();
    if (child == 0) {
      reader_.reset();
      for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(writer.get(), fd);
      {
        const OutputBuffer buffer({folder_.path("logs"), buffer_bytes, {}});
        winsize seen{};
        ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &seen);
        if (GetParam() && seen.ws_col != window.ws_col) ::_exit(1);
        for (size_t n = 0; n < kPrintedLines; ++n)
          write_all(n % 2 ? STDOUT_FILENO : STDERR_FILENO, std::to_string(n) + "\n");
      }
      ::_exit(0);
    }
    pollfd first_line{reader_.get(), POLLIN, 0};
    if (!has_reader && ::poll(&first_line, 1, -1) == 1) reader_.reset();
    int status = -1;
    ::waitpid(child, &status, 0);
    ASSERT_EQ(status, 0);
  }

  // Until the pump has ended.
  std::vector<size_t> read_numbers() {
    std::stringstream text;
    char bytes[4096];
    for (ssize_t got = 0; (got = ::read(reader_.get(), bytes, sizeof bytes)) > 0;)
      text.write(bytes, got);
    return numbers_in(text);
  }

  std::vector<size_t> logged_numbers() {
    std::ifstream log(folder_.path("logs/unread-output"));
    return numbers_in(log);
  }

  std::vector<size_t> numbers_in(std::istream& text) {
    std::vector<size_t> numbers;
    for (std::string line; std::getline(text, line);) {
      if (line.starts_with("hemiola: ")) {
        ++notices_;
      } else {
        numbers.push_back(std::stoul(line));
      }
    }
    return numbers;
  }

  const test::TempFolder folder_;
  net::Fd reader_;
  int notices_ = 0;
};

TEST_P(OutputBuffers, A_reader_that_begins_after_the_end_gets_everything_in_order) {
  print_unread(1 << 20);
  const std::vector<size_t> numbers = read_numbers();
  EXPECT_EQ(numbers.size(), kPrintedLines);
  EXPECT_TRUE(std::ranges::is_sorted(numbers));
  EXPECT_EQ(notices_, 0);
}

TEST_P(OutputBuffers, What_does_not_fit_is_in_the_log_and_a_line_says_so) {
  print_unread(100'000);
  const std::vector<size_t> numbers = read_numbers(), logged = logged_numbers();
  ASSERT_LT(numbers.size(), kPrintedLines);
  EXPECT_TRUE(std::ranges::is_sorted(numbers));
  EXPECT_EQ(numbers.back(), kPrintedLines - 1);
  EXPECT_GE(notices_, 1);
  std::set<size_t> all(numbers.begin(), numbers.end());
  all.insert(logged.begin(), logged.end());
  EXPECT_EQ(all.size(), kPrintedLines);
}

TEST(OutputBuffer, A_line_arrives_if_the_thread_of_the_pump_takes_the_last_address_space) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "a sanitizer cannot run under such a limit";
#endif
  const std::string line = std::string(200, 'x') + "\n";
  const auto page = static_cast<size_t>(::getpagesize());
  pthread_attr_t defaults;
  size_t stack = 0;
  ::pthread_attr_init(&defaults);
  ::pthread_attr_getstacksize(&defaults, &stack);
  for (size_t spare_pages = 0; spare_pages < 100; ++spare_pages) {
    int ends[2] = {-1, -1};
    ASSERT_EQ(::pipe(ends), 0);
    std::fflush(nullptr);
    const pid_t child = ::fork();
    if (child == 0) {
      for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(ends[1], fd);
      size_t pages = 0;
      std::ifstream("/proc/self/statm") >> pages;
      const rlimit limit{(pages + spare_pages) * page + stack, RLIM_INFINITY};
      ::setrlimit(RLIMIT_AS, &limit);
      {
        const OutputBuffer buffer({});
        write_all(STDERR_FILENO, line);
      }
      ::_exit(0);
    }
    ::close(ends[1]);
    const net::Fd reader(ends[0]);
    char bytes[300];
    EXPECT_EQ(::read(reader.get(), bytes, sizeof bytes), std::ssize(line)) << spare_pages;
    ::waitpid(child, nullptr, 0);
  }
}

TEST_P(OutputBuffers, A_reader_that_has_gone_ends_no_writer) {
  print_unread(1 << 20, false);
  while (std::ranges::count(logged_numbers(), kPrintedLines - 1) == 0) ::usleep(1000);
}

INSTANTIATE_TEST_SUITE_P(PipeOrTerminal, OutputBuffers, testing::Bool());

}  // namespace
}  // namespace hemiola::fleet
