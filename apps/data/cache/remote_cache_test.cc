#include "data/cache/remote_cache.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

constexpr uint32_t kRemoteNumbers = 30'000;

struct RemoteSet {
  BigArray<uint32_t> numbers;
  BigArray<uint64_t> none;
  std::string text;

  void fields(DataFields& f) {
    f.verified_lazily("numbers", numbers), f("none", none), f("text", text);
  }
};

// Copies files from a single peer in the same process.
class DirectExchange final : public FileExchange {
 public:
  void offer(Locator locator) override { locate = std::move(locator); }
  void fetch(const std::string& name, const std::string& path) override {
    if (fetches_until_failure-- == 0) throw Error("the peer has failed", ErrorCode::unavailable);
    std::string content = read(name);
    if (corrupts_download && name.ends_with("numbers")) content[5000] ^= 1;
    std::ofstream(path) << content;
    ++files_fetched;
  }
  std::string read(const std::string& name) override {
    try {
      return text_in(peer->locate(name));
    } catch (const Error& error) {
      throw Error(error.what(), ErrorCode::unavailable);
    }
  }

  Locator locate;
  DirectExchange* peer = nullptr;
  int files_fetched = 0, fetches_until_failure = -1;
  bool corrupts_download = false;
};

// One process of a node, whose data file and caches are in `folder`.
struct CachingNode {
  CachingNode(const test::TempFolder& folder, CachingNode* peer)
      : data(options_in(folder)), remote(exchange, data, [this] {
          RemoteSet again;
          read(again, 0);
        }) {
    if (peer) exchange->peer = peer->exchange.get();
  }

  static DataOptions options_in(const test::TempFolder& folder) {
    DataOptions options;
    options.train = folder.path("source");
    options.cache = folder.path("cache");
    return options;
  }

  uint64_t read(RemoteSet& into, uint64_t min_bytes) {
    const CacheOptions options{.folder = data.cache, .min_bytes = min_bytes, .peers = &remote};
    return read_cached(options, cache_source_of_job(data), run_sequentially, into,
                       [this](RemoteSet& parsed, const Runner&) {
                         parsed.text = text_in(data.train);
                         if (parsed.text.empty()) throw MissingFile(data.train);
                         for (uint32_t i = 0; i < kRemoteNumbers; ++i) {
                           parsed.numbers.push_back(i * i);
                         }
                       });
  }

  uint64_t load() {
    const uint64_t digest = read(set, 1 << 20);
    remote.finish_loading();
    return digest;
  }

  const DataOptions data;
  const std::shared_ptr<DirectExchange> exchange = std::make_shared<DirectExchange>();
  RemoteCache remote;
  RemoteSet set;
};

class RemoteCacheTest : public testing::Test {
 protected:
  RemoteCacheTest() { start_owner("a text"); }

  void start_owner(const std::string& text) {
    there_.write("source", text);
    owner_.emplace(there_, nullptr);
    digest_ = owner_->load();
  }

  // Loads the data in a new process and returns how many files it has fetched.
  int load_here() {
    CachingNode node(here_, &*owner_);
    EXPECT_EQ(node.load(), digest_);
    EXPECT_TRUE(node.set.numbers == owner_->set.numbers);
    EXPECT_EQ(node.set.text, owner_->set.text);
    return node.exchange->files_fetched;
  }

  std::vector<std::string> caches_here() const {
    std::vector<std::string> names = names_in(here_.path("cache"));
    std::erase_if(names, [](const std::string& name) { return name.ends_with(".lock"); });
    return names;
  }

  test::TempFolder there_, here_;
  std::optional<CachingNode> owner_;
  uint64_t digest_ = 0;
};

TEST_F(RemoteCacheTest, The_data_are_fetched_once_and_again_when_they_change) {
  EXPECT_GT(load_here(), 0);
  EXPECT_EQ(load_here(), 0);
  start_owner("another text");
  EXPECT_GT(load_here(), 0);
  EXPECT_EQ(caches_here().size(), 1U);
}

TEST_F(RemoteCacheTest, A_damaged_cache_is_fetched_again) {
  load_here();
  const std::string file = here_.path("cache/" + caches_here().at(0) + "/numbers");
  std::fstream(file, std::ios::in | std::ios::out).seekp(5000).put('x');
  EXPECT_GT(load_here(), 0);
}

TEST_F(RemoteCacheTest, A_damaged_or_incomplete_download_is_not_published) {
  for (const bool corrupts_download : {true, false}) {
    CachingNode node(here_, &*owner_);
    node.exchange->corrupts_download = corrupts_download;
    if (!corrupts_download) node.exchange->fetches_until_failure = 3;
    EXPECT_THROW(node.load(), Error);
    EXPECT_TRUE(caches_here().empty());
  }
}

TEST_F(RemoteCacheTest, A_node_serves_fetched_data_to_other_nodes) {
  const test::TempFolder elsewhere;
  CachingNode second(here_, &*owner_), third(elsewhere, &second);
  EXPECT_THROW(third.load(), MissingFile) << "its only peer does not have the data yet";
  second.load();
  EXPECT_EQ(third.load(), digest_);
}

TEST_F(RemoteCacheTest, Peers_wait_for_a_node_that_is_still_reading) {
  const CachingNode reading(there_, nullptr);
  EXPECT_EQ(reading.exchange->locate(kCacheManifest), "");
}

TEST_F(RemoteCacheTest, Only_files_of_the_cache_are_served) {
  load_here();
  const std::string cache = caches_here().at(0), digest = cache.substr(cache.rfind('-') + 1);
  EXPECT_NE(owner_->exchange->locate(digest + "/numbers"), "");
  for (const std::string& name : std::vector<std::string>{
           "/etc/passwd", "numbers", "0000000000000000/numbers", digest + "/../../source"}) {
    EXPECT_THROW(owner_->exchange->locate(name), Error) << name;
  }
}

TEST(SeesFiles, A_node_sees_the_data_only_if_all_files_exist_locally) {
  const test::TempFolder here;
  DataOptions data;
  EXPECT_TRUE(sees_files(data));
  data.train = here.write("a1", "") + ", " + here.write("a2", "A");
  EXPECT_TRUE(sees_files(data));
  data.test = here.path("none");
  EXPECT_FALSE(sees_files(data));
  data.test = here.path("b*");
  EXPECT_FALSE(sees_files(data));
}

}  // namespace
}  // namespace hemiola
