#include "hemiola/launch/remote_events.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>

#include "hemiola/launch.h"

namespace hemiola {
namespace {

TEST(RemoteEvents, A_line_is_relayed_only_when_it_is_complete) {
  const PrivateFolder folder;
  const std::string path = folder.path() + "/events";
  EventFifo fifo(path);
  EXPECT_EQ(fifo.take_lines(), "");
  std::ofstream(path) << "one\ntwo\nthr";
  EXPECT_EQ(fifo.take_lines(), "one\ntwo\n");
  EXPECT_EQ(fifo.take_lines(), "");
  std::ofstream(path) << "ee\n";
  EXPECT_EQ(fifo.take_lines(), "three\n");
}

TEST(RemoteEvents, A_fifo_without_a_reader_does_not_block_the_supervisor) {
  const PrivateFolder folder;
  const std::string path = folder.path() + "/events";
  ASSERT_EQ(::mkfifo(path.c_str(), 0600), 0);
  RelayedEventFile(path).append("dropped\n");
}

}  // namespace
}  // namespace hemiola
