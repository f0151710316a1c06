#include "hemiola/transfer/sending_store.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(SendingStore, A_file_is_uploaded_to_a_remote_leader_and_otherwise_stays_local) {
  const test::TempFolder here, there;
  SendingStore leader({}, NodeId{2}, 22), neighbour({}, NodeId{3}, 33);
  FileServer server({}, {}, [&](const std::string& name) { return leader.local_path_of(name); });
  const CallRunner run_call = [&](Call& call) {
    auto& ask = static_cast<AskFile&>(call);
    if (ask.to != NodeId{2}) throw Error("gone");
    ask.answer = server.answer(NodeId{1}, ask.request);
  };
  SendingStore store(run_call, NodeId{1}, 11);
  std::filesystem::create_directory(here.path("a"));
  leader.set_folders(there.path("b"), there.path("safe"));
  for (SendingStore* local_store : {&store, &neighbour})
    local_store->set_folders(here.path("a"), here.path("a/safe"));
  const auto write = [&](uint32_t leader_rank, uint64_t instance, const std::string& name) {
    store.set_leader({.node = NodeId{leader_rank}, .instance = instance});
    Publisher file(here.path("a/") + name, store);
    file.write("abc", 3);
    file.commit();
    return std::pair(store.is_remote(), here.has("a/" + name));
  };
  EXPECT_EQ(write(2, 22, "model/shard"), std::pair(true, false));
  EXPECT_EQ(write(2, 22, "safe/ckpt-000001/part"), std::pair(true, false));
  EXPECT_EQ(there.read("b/model/shard") + there.read("safe/ckpt-000001/part"), "abcabc");
  EXPECT_EQ(write(1, 11, "own"), std::pair(false, true));
  EXPECT_EQ(write(3, 33, "same folder"), std::pair(false, true));
  EXPECT_EQ(write(3, 34, "came back elsewhere, and is gone"), std::pair(true, true));
}

TEST(SendingStore, The_leader_accepts_only_parts_of_models_and_checkpoints) {
  const test::TempFolder folder;
  SendingStore leader({}, NodeId{0}, 1);
  leader.set_folders(folder.path(""), folder.path(""));
  std::filesystem::create_symlink(folder.path(""), folder.path("ckpt-000002"));
  for (const char* name : {"run/report.html", "run/.fleet/token", "run/job.toml",
                           "run/model/../lock", "run/model/deep/part", "checkpoints/part",
                           "checkpoints/other/part", "checkpoints/ckpt-000002/part"})
    EXPECT_THROW(leader.local_path_of(name), Error) << name;
}

TEST(SendingStore, A_full_disk_of_the_leader_is_reported_as_such) {
  const test::TempFolder here;
  FileServer server({}, {}, [](const std::string& name) -> std::string {
    throw DiskError("cannot write " + name, ENOSPC);
  });
  const CallRunner run_call = [&](Call& call) {
    auto& ask = static_cast<AskFile&>(call);
    uint64_t id = 0;
    ask.answer = FileAnswer::decode(server.answer(NodeId{1}, ask.request).encode(1), id).value();
  };
  SendingStore store(run_call, NodeId{1}, 11);
  std::filesystem::create_directory(here.path("run"));
  store.set_folders(here.path("run"), here.path("run/checkpoints"));
  store.set_leader({.node = NodeId{0}, .instance = 10});
  try {
    publish_file(here.path("run/shard"), "abc", store);
    FAIL();
  } catch (const Error& error) {
    EXPECT_EQ(error.code(), ErrorCode::disk_full);
  }
  EXPECT_FALSE(here.has("run/shard"));
}

}  // namespace
}  // namespace hemiola
