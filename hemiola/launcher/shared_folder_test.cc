// A folder travels from the launcher, or from a malicious one, to a machine's FolderCopy.
#include "hemiola/launcher/shared_folder.h"

#include <gtest/gtest.h>

#include <fstream>

#include "hemiola/agent/folder_copy.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

class Sharing : public testing::Test {
 protected:
  using Files = std::map<std::string, std::string>;
  using Path = std::filesystem::path;

  ~Sharing() override { std::filesystem::current_path(directory_); }

  void put(const std::string& name, const std::string& content) const {
    std::filesystem::create_directories(Path(launcher_.path(name)).parent_path());
    std::ofstream(launcher_.path(name)) << content;
  }

  static Files files_in(const Path& folder) {
    Files files;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
      if (!entry.is_directory())
        files[entry.path().lexically_relative(folder)] = read_regular_file(entry.path());
    }
    return files;
  }

  FolderCopy new_copy() const {
    std::filesystem::current_path(machine_.path(""));
    return FolderCopy("../job");
  }

  // Returns the machine's files. Each chunk is lost with its channel with the given probability.
  Files share(double loss = 0) {
    std::filesystem::current_path(launcher_.path(""));
    reminder_ =
        pack_working_folder(launcher_.path(".pack"), included_, "the token", continues_).reminder;
    const SharedFolder shared(launcher_.path(".pack"), {"true"});
    FolderCopy copy = new_copy();
    Random random(1);
    std::deque<PackRange> ranges;
    const auto take = [&](const std::optional<Fetch>& fetch) {
      if (fetch) ranges.assign(fetch->ranges.begin(), fetch->ranges.end());
    };
    received_ = 0;
    for (take(copy.on_new_channel(shared.job(), run_id_)); !ranges.empty();) {
      const Chunk chunk = shared.next_chunk(ranges).value();
      const bool is_lost = random.chance(loss);
      received_ += is_lost ? 0 : chunk.bytes.size();
      take(is_lost ? copy.on_new_channel(shared.job(), run_id_) : copy.on(chunk));
    }
    EXPECT_TRUE(copy.is_complete());
    received_ -= shared.job().listing.bytes;
    return files_in(copy.path());
  }

  const Path directory_ = std::filesystem::current_path();
  const test::TempFolder launcher_, machine_;
  uint64_t received_ = 0;  // of files
  std::string run_id_ = "1";
  bool continues_ = false;
  std::vector<std::string> included_;
  std::string reminder_;
};

TEST_F(Sharing, Each_byte_is_sent_once_through_broken_channels_and_later_runs) {
  Files files = {{"a", "1"}, {"empty", ""}, {"b/c/large", std::string(1'000'000, 'x')}};
  for (const auto& [name, content] : files) put(name, content);
  EXPECT_TRUE(share(0.5) == files);
  EXPECT_EQ(received_, 1'000'001u);
  put("a", files["a"] = "2");
  EXPECT_TRUE(share() == files);
  EXPECT_EQ(received_, 1u);

  std::filesystem::remove_all(launcher_.path("b"));
  put("b", "now a file");
  EXPECT_EQ(share(), (Files{{"a", "2"}, {"b", "now a file"}, {"empty", ""}}));
}

TEST_F(Sharing, Another_run_finds_nothing_that_the_program_has_left) {
  put("src/a", "1");
  share();
  const Path copy = new_copy().path();
  const Files left = {{".cache", "x"}, {"out/model", "x"}, {"src/cache", "x"}};
  Files kept = {{".venv/a", "x"}, {"runs/a", "x"}, {"src/a", "1"}}, all = left;
  all.insert(kept.begin(), kept.end());
  for (const auto& [name, content] : all) {
    std::filesystem::create_directories((copy / name).parent_path());
    std::ofstream(copy / name) << content;
  }
  EXPECT_EQ(share(), all);
  run_id_ = "2";
  EXPECT_EQ(share(), kept);
  EXPECT_EQ(received_, 0u);
  EXPECT_EQ(files_in(copy.string() + ".earlier"), left);
}

TEST_F(Sharing, A_launcher_that_takes_over_or_resumes_shares_the_edits_but_not_the_output) {
  put("train.py", "old");
  share();
  put("train.py", "new");
  put("output/checkpoint", "x");
  continues_ = true;
  EXPECT_EQ(share(), (Files{{"train.py", "new"}}));
  std::filesystem::remove(launcher_.path(".pack"));  // as a launcher does when it ends
  EXPECT_EQ(share(), (Files{{"train.py", "new"}}));
}

TEST_F(Sharing, A_program_is_named_by_its_whole_path_unless_it_is_shared) {
  for (const char* name : {"bin/start", ".venv/bin/python"}) put(name, "x");
  share();
  std::filesystem::current_path(launcher_.path(""));
  const auto named = [](const char* program) {
    return SharedFolder(".pack", {program}).job().command.at(0);
  };
  EXPECT_EQ(named("python"), "python");
  EXPECT_EQ(named("bin/start"), "./bin/start");
  EXPECT_EQ(named(".venv/bin/python"), std::filesystem::absolute(".venv/bin/python"));
}

TEST_F(Sharing, Hidden_files_links_runs_environments_and_tokens_stay_at_the_launcher) {
  for (const char* name : {"train.py", ".env", "a/.ssh/key", "runs/train/1/model", "token",
                           "old.token", "venv/pyvenv.cfg", "out/model", "__pycache__/a.pyc"})
    put(name, "x");
  put("out/lock", "0a1b2c3d\n");
  put("start.sh", "HEMIOLA_TOKEN='the token' hemiola run");
  std::filesystem::create_symlink(launcher_.path(".env"), launcher_.path("link"));
  EXPECT_EQ(share(), (Files{{"train.py", "x"}}));
}

TEST_F(Sharing, A_private_key_stays_unless_it_is_named_but_code_that_reads_one_is_sent) {
  const std::string line = std::string(64, 'A') + "\n";
  const Files sent = {{"id_rsa.pub", "x"},
                      {"cert.pem", "-----BEGIN CERTIFICATE-----\n" + line},
                      {"keys.py", "HEADER = '-----BEGIN RSA PRIVATE KEY-----'\nprint(HEADER)\n"}};
  for (const auto& [name, content] : sent) put(name, content);
  for (const char* name : {"id_ed25519", "data/client.p12"}) put(name, "x");
  put("data/deploy", "-----BEGIN OPENSSH PRIVATE KEY-----\n" + line);
  put("old.pem", "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\n" + line);
  put("secret.asc", "-----BEGIN PGP PRIVATE KEY BLOCK-----\n\n" + line);
  put("account.json", R"({"private_key": "-----BEGIN PRIVATE KEY-----\n)" + line);
  included_ = {"data"};
  EXPECT_EQ(share(), sent);
  included_ = {"data/deploy"};
  EXPECT_TRUE(share().contains("data/deploy"));
}

TEST_F(Sharing, Files_keep_their_modes_in_a_private_folder) {
  put("file", "x");
  for (const uint32_t mode : {0600, 0755, 0444, 0664}) {
    std::filesystem::permissions(launcher_.path("file"), std::filesystem::perms(mode));
    share();
    EXPECT_EQ(mode_of(new_copy().path() + "/file"), mode);
  }
  EXPECT_EQ(mode_of(new_copy().path()), 0700u);
}

TEST_F(Sharing, An_ignored_path_or_a_link_is_sent_if_it_is_included) {
  put(".gitignore", "data/\n*.bin\n");
  for (const char* name : {"data/a", "data/b", "data/.c", "d.bin", ".store/e"}) put(name, "x");
  std::filesystem::create_symlink(".store", launcher_.path("link"));
  EXPECT_EQ(share(), Files{});
  EXPECT_NE(reminder_.find("d.bin, data/, link (a link)"), std::string::npos) << reminder_;
  included_ = {"data/a"};
  EXPECT_EQ(share(), (Files{{"data/a", "x"}}));
  included_ = {"./data/", launcher_.path("d.bin"), "link", "data/a"};
  continues_ = true;
  EXPECT_EQ(share(), (Files{{"data/a", "x"}, {"data/b", "x"}, {"d.bin", "x"}, {"link/e", "x"}}));
  EXPECT_EQ(reminder_, "");
  for (const char* wrong : {"absent", "..", "/etc/passwd", ".store"}) {
    included_ = {wrong};
    EXPECT_THROW(share(), Error) << wrong;
  }
}

TEST_F(Sharing, Without_git_only_a_folder_without_its_rules_is_sent) {
  const std::string path = std::getenv("PATH");
  ::setenv("PATH", "/absent", 1);
  put("deep/a", "x");
  EXPECT_EQ(share(), (Files{{"deep/a", "x"}}));
  put("deep/.gitignore", "a");
  EXPECT_THROW(share(), Error);
  ::setenv("PATH", path.c_str(), 1);
}

TEST_F(Sharing, A_machine_that_becomes_the_launcher_shares_what_it_has_got) {
  for (const char* name : {"train.py", "data/sample"}) put(name, name);
  share();
  EXPECT_FALSE(adopt_pack_of_copy(machine_.path("pack")));
  std::filesystem::current_path(new_copy().path());
  std::filesystem::resize_file("data/sample", Listing::kMaxBytes + 1);
  EXPECT_TRUE(adopt_pack_of_copy(machine_.path("pack")));
  EXPECT_EQ(machine_.read("pack"), launcher_.read(".pack"));
}

TEST_F(Sharing, A_folder_that_is_too_large_is_refused) {
  put("data", "");
  std::filesystem::resize_file(launcher_.path("data"), Listing::kMaxBytes + 1);
  EXPECT_THROW(share(), Error);
}

TEST_F(Sharing, A_malicious_launcher_changes_nothing_outside_the_copy) {
  put("precious", "old");
  const auto offer = [&](const Listing::File& file) {
    FolderCopy copy = new_copy();
    const std::string listing = as_text(encode_message(Listing{{file}}));
    copy.on_new_channel({{"true"}, {0, listing.size()}, hash_bytes(listing)}, run_id_);
    copy.on({listing});
    std::error_code exists;  // those that were there earlier have been set aside
    std::filesystem::create_symlink(launcher_.path(""), copy.path() + "/folder", exists);
    std::filesystem::create_symlink(launcher_.path("precious"), copy.path() + "/file", exists);
    copy.on({"new"});
    return copy.path();
  };
  for (const std::string& path : std::vector<std::string>{"../a",
                                                          "a/../../b",
                                                          launcher_.path("precious"),
                                                          "folder/precious",
                                                          "folder/new/a",
                                                          "",
                                                          ".",
                                                          "a/",
                                                          ".bashrc",
                                                          "a/.git/config",
                                                          "runs/.joined/a",
                                                          "runs",
                                                          {"a\0/b", 4}}) {
    EXPECT_THROW(offer({path, 3, hash_bytes("new")}), Error) << path;
  }
  EXPECT_THROW(offer({"a", 3, hash_bytes("other")}), Error);
  EXPECT_THROW(offer({"a", UINT64_MAX, 0}), Error);
  const std::string copy = offer({"file", 3, hash_bytes("new")});
  EXPECT_EQ(read_regular_file(copy + "/file"), "new");
  EXPECT_EQ(files_in(launcher_.path("")), (Files{{"precious", "old"}}));
  for (const auto& [name, content] : files_in(machine_.path("")))
    EXPECT_TRUE(name.starts_with("runs/.shared/_._job-0")) << name;
}

}  // namespace
}  // namespace hemiola::fleet
