#include "hemiola/launcher/control_socket.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

using What = ControlRequest::What;

class ControlSocketTest : public testing::Test {
 protected:
  std::pair<ControlRequest, ControlResponse> ask(const ControlRequest& request,
                                                 const ControlResponse& answer) {
    ControlSocket control_socket(socket_, out_);
    auto client = std::async(std::launch::async, [&] { return ask_supervisor(out_, request); });
    ControlRequest received;
    pollfd ready{control_socket.fd(), POLLIN, 0};
    EXPECT_EQ(::poll(&ready, 1, 20'000), 1);
    control_socket.serve([&](const ControlRequest& r) {
      received = r;
      return answer;
    });
    return {received, client.get().value()};
  }

  const test::TempFolder folder_;
  const std::string socket_ = folder_.path("control"), out_ = folder_.path("run");
};

TEST_F(ControlSocketTest, A_request_and_its_response_arrive_unchanged) {
  const auto [received, response] = ask({What::leave, 2, {3, 0}}, {true, "node 3\nnode 0\n"});
  EXPECT_EQ(received.what, What::leave);
  EXPECT_EQ(received.nodes, (std::vector<uint32_t>{3, 0}));
  EXPECT_TRUE(response.ok);
  EXPECT_EQ(response.text, "node 3\nnode 0\n");
  const auto [next, refused] = ask({What::join, 4, {}}, {false, "no\n"});
  EXPECT_EQ(next.what, What::join);
  EXPECT_EQ(next.count, 4u);
  EXPECT_FALSE(refused.ok);
  EXPECT_EQ(refused.text, "no\n");
}

TEST_F(ControlSocketTest, A_copy_of_the_run_folder_does_not_reach_the_supervisor) {
  const ControlSocket control_socket(socket_, out_);
  std::filesystem::copy(out_, folder_.path("stranger"));
  EXPECT_FALSE(ask_supervisor(folder_.path("stranger"), {}));
  pollfd ready{control_socket.fd(), POLLIN, 0};
  EXPECT_EQ(::poll(&ready, 1, 0), 0);
}

TEST_F(ControlSocketTest, There_is_no_response_if_no_supervisor_is_running) {
  EXPECT_FALSE(ask_supervisor(out_, {}));
  {
    const ControlSocket control_socket(socket_, out_);
    EXPECT_TRUE(std::filesystem::exists(out_ + "/launcher"));
  }
  EXPECT_FALSE(std::filesystem::exists(out_ + "/launcher"));
  std::ofstream(out_ + "/launcher") << socket_ << "\n";  // left by a launcher that was killed
  EXPECT_FALSE(ask_supervisor(out_, {}));
}

TEST_F(ControlSocketTest, A_file_of_the_user_is_not_overwritten_with_the_address) {
  std::filesystem::create_directory(out_);
  folder_.write("run/launcher", "#!/bin/sh\n");
  EXPECT_THROW(ControlSocket(socket_, out_), Error);
  EXPECT_EQ(folder_.read("run/launcher"), "#!/bin/sh\n");
}

}  // namespace
}  // namespace hemiola
