#include "data/cache/remote_cache.h"

#include <gtest/gtest.h>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

constexpr uint32_t kNumbers = 3'000'000;  // 12 parts

struct CopiedSet {
  BigArray<uint32_t> numbers;
  BigArray<uint64_t> places;
  std::string text;

  void fields(DataFields& f) { f("numbers", numbers), f("places", places), f("text", text); }
};

// Node 0 and node 2 have the data, node 1 gets them; all in one process.
class CopiesTest : public testing::Test {
 protected:
  struct Owner {
    CopiedSet set;
    std::unique_ptr<OwnCopies> copies;
    bool lives = true;
  };

  CopiesTest() {
    source_ = there_.write("source", "1");
    for (Owner& owner : owners_) {
      owner.copies = std::make_unique<OwnCopies>([this, &owner] {
        CopiedSet again;
        read(again, {.folder = there_.path("packed"), .from_bytes = 0, .far = owner.copies.get()});
      });
      read(owner.set, {.folder = there_.path("packed"), .far = owner.copies.get()});
      owner.copies->ready();
    }
  }

  uint64_t read(CopiedSet& into, const CacheOptions& options) {
    return read_cached(options, cache_source_of_files({source_}), in_order, into,
                       [](CopiedSet& set, const Runner&) {
                         for (uint32_t i = 0; i < kNumbers; ++i) set.numbers.push_back(i * i);
                         set.places.push_back(7);
                         set.text = "a text";
                       });
  }

  // Node 1 as a new process.
  std::unique_ptr<ReceivedCopies> node(std::vector<NodeId> from = {NodeId{0}, NodeId{2}}) {
    const auto ask = [this](Call& call) {
      auto& asked = static_cast<AskFile&>(call);
      const std::lock_guard lock(mutex_);
      if (over_) throw JobEnded("over");
      Owner& owner = owners_[asked.to.value / 2];
      if (!owner.lives) throw Error("node " + std::to_string(asked.to.value) + " is gone");
      const FilePlaces places = [&](const std::string& name) { return owner.copies->place(name); };
      asked.answer = FileServer({}, places).answer(NodeId{1}, asked.request);
      bytes_ += asked.answer.bytes.size();
    };
    const auto stop = [this](const std::string& why) {
      const std::lock_guard lock(mutex_);
      over_ = true, why_ = why;
    };
    return std::make_unique<ReceivedCopies>(
        ReceivedOptions{here_.path("packed"), "settings", std::move(from), ask, stop});
  }

  static void expect_numbers(const CopiedSet& set) {
    ASSERT_EQ(set.numbers.size(), kNumbers);
    for (uint32_t i = 0; i < kNumbers; ++i) ASSERT_EQ(set.numbers[i], i * i);
    EXPECT_EQ(set.places[0], 7U);
    EXPECT_EQ(set.text, "a text");
  }

  const test::TempFolder there_, here_;
  std::string source_;
  std::mutex mutex_;
  std::array<Owner, 2> owners_;
  uint64_t bytes_ = 0;  // sent
  bool over_ = false;
  std::string why_;
};

TEST_F(CopiesTest, Only_what_is_read_is_sent_and_never_again) {
  uint64_t sent = 0;
  for (const bool first : {true, false}) {
    const auto copies = node();
    CopiedSet set;
    const uint64_t digest = read(set, {.far = copies.get()});
    EXPECT_EQ(digest, digest_of([&](DataFields& f) { owners_[0].set.fields(f); }, in_order));
    if (first) {
      EXPECT_LT(bytes_, 1000U);
      EXPECT_EQ(set.numbers[0], 0U);
      expect_numbers(set);
      EXPECT_GT(bytes_, kNumbers * sizeof(uint32_t));
    } else {
      expect_numbers(set);
      EXPECT_LT(bytes_, sent + 1000);
    }
    sent = bytes_;
  }
}

TEST_F(CopiesTest, A_damaged_part_is_sent_again) {
  for (const bool first : {true, false}) {
    const auto copies = node();
    CopiedSet set;
    read(set, {.far = copies.get()});
    expect_numbers(set);
    if (!first) continue;
    for (const auto& file : std::filesystem::recursive_directory_iterator(here_.path("packed"))) {
      if (file.path().filename() != "numbers") continue;
      std::fstream(file.path(), std::ios::in | std::ios::out).seekp(5'000'000).put('x');
    }
  }
}

TEST_F(CopiesTest, When_a_node_dies_another_gives_the_rest) {
  const auto copies = node();
  CopiedSet set;
  read(set, {.far = copies.get()});
  EXPECT_EQ(set.numbers[0], 0U);
  {
    const std::lock_guard lock(mutex_);
    owners_[0].lives = false;
  }
  expect_numbers(set);
}

TEST_F(CopiesTest, When_nobody_has_the_rest_the_job_ends_and_nobody_waits) {
  const auto copies = node();
  CopiedSet set;
  read(set, {.far = copies.get()});
  {
    const std::lock_guard lock(mutex_);
    for (Owner& owner : owners_) owner.lives = false;
  }
  EXPECT_EQ(set.numbers[kNumbers - 1], 0U);
  const std::lock_guard lock(mutex_);
  EXPECT_NE(why_.find("no other gives it the rest: node"), std::string::npos) << why_;
}

TEST_F(CopiesTest, Who_has_received_a_part_gives_it_to_others) {
  const auto copies = node();
  CopiedSet set;
  read(set, {.far = copies.get()});
  EXPECT_EQ(set.numbers[0], 0U);
  EXPECT_NE(text_in(copies->place("copy data manifest.json 0 0")), "");
  EXPECT_NE(copies->place("copy data numbers 0 0"), "");
  EXPECT_THROW(copies->place("copy data numbers 9 0"), Error);
  EXPECT_NE(copies->place("copy data numbers 9 1"), "");  // it gets it for the other
  for (const char* name : {"copy data other 0 0", "copy other numbers 0 0"}) {
    EXPECT_THROW(copies->place(name), Error) << name;
  }
  for (const char* name : {"/etc/passwd", "copy data ../../x 0 0", "copy data numbers"}) {
    EXPECT_THROW(copies->place(name), Error) << name;
    EXPECT_THROW(owners_[0].copies->place(name), Error) << name;
  }
}

}  // namespace
}  // namespace hemiola
