#include "data/cache/data_cache.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "hemiola/unstable/io/dictionary.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

struct Inner {
  Dictionary names;
  double share = 0;

  void fields(DataFields& f) { f("names", names), f("share", share); }
};

struct Set {
  BigArray<uint32_t> numbers;
  Inner inner;
  uint32_t count = 0;
  std::string text;

  void fields(DataFields& f) {
    f("numbers", numbers), f("inner", inner), f("count", count), f("text", text);
  }
};

class Cached : public testing::Test {
 protected:
  Cached() { source_ = folder_.write("source.txt", "1"); }

  uint64_t read(Set& set) {
    return read_cached(options_, cache_source_of_files({source_}), run_sequentially, set,
                       [&](Set& into, const Runner&) {
                         ++parsed_;
                         for (uint32_t i = 0; i < 100'000; ++i) into.numbers.push_back(i * i);
                         into.inner.names.add("ann");
                         into.inner.names.add("bob");
                         into.inner.share = 0.25;
                         into.count = 2;
                         into.text = "a \"text\"";
                       });
  }

  static void expect_all(const Set& set) {
    ASSERT_EQ(set.numbers.size(), 100'000U);
    EXPECT_EQ(set.numbers[300], 90'000U);
    EXPECT_EQ(set.inner.names.find("bob"), 1U);
    EXPECT_EQ(set.inner.names.name(0), "ann");
    EXPECT_EQ(set.inner.share, 0.25);
    EXPECT_EQ(set.count, 2U);
    EXPECT_EQ(set.text, "a \"text\"");
  }

  size_t cache_count() const {
    size_t count = 0;
    for (const std::string& name : names_in(options_.folder)) count += !name.ends_with(".lock");
    return count;
  }

  const test::TempFolder folder_;
  std::string source_;
  CacheOptions options_{.folder = folder_.path("cached"), .settings = "", .min_bytes = 0};
  int parsed_ = 0;
};

TEST_F(Cached, The_second_run_maps_what_the_first_one_has_parsed) {
  uint64_t digests[2];
  for (uint64_t& digest : digests) {
    Set set;
    digest = read(set);
    expect_all(set);
  }
  EXPECT_EQ(parsed_, 1);
  EXPECT_EQ(digests[0], digests[1]);
}

// Returns how many pages of the array are resident in this process's memory.
size_t resident(const BigArray<uint32_t>& array) {
  const uint32_t page = 4096;
  std::ifstream map;
  map.rdbuf()->pubsetbuf(nullptr, 0);  // pagemap must be read in whole 8-byte entries
  map.open("/proc/self/pagemap", std::ios::binary);
  size_t count = 0;
  for (size_t at = 0; at < array.size() * 4; at += page) {
    uint64_t entry = 0;
    map.seekg(
        static_cast<std::streamoff>((reinterpret_cast<uintptr_t>(array.data()) + at) / page * 8));
    map.read(reinterpret_cast<char*>(&entry), 8);
    count += entry >> 63;
  }
  return count;
}

TEST_F(Cached, Resident_pages_are_released_when_the_memory_limit_is_reached) {
  options_.memory = 200'000;
  Set set;
  read(set);
  const auto report_read =
      memory_limit(options_, [&](DataFields& f) { f("numbers", set.numbers); }, set.numbers.size());
  EXPECT_EQ(resident(set.numbers), 0U);
  uint64_t sum = 0;
  for (const uint32_t number : set.numbers) sum += number;
  EXPECT_GT(resident(set.numbers), 50U);
  report_read(40'000);
  EXPECT_GT(resident(set.numbers), 50U);
  report_read(10'000);
  EXPECT_EQ(resident(set.numbers), 0U);
  for (const uint32_t number : set.numbers) sum -= number;
  EXPECT_EQ(sum, 0U);
}

TEST_F(Cached, A_small_file_is_parsed_each_time_and_has_the_same_digest) {
  Set cached, plain;
  const uint64_t digest = read(cached);
  options_.min_bytes = 100;
  EXPECT_EQ(read(plain), digest);
  expect_all(plain);
  EXPECT_EQ(parsed_, 2);
}

TEST_F(Cached, A_changed_file_replaces_its_cache_and_other_settings_add_a_cache) {
  Set first, second, other;
  read(first);
  folder_.write("source.txt", "22");
  read(second);
  EXPECT_EQ(parsed_, 2);
  EXPECT_EQ(cache_count(), 1U);
  expect_all(first);  // it is still mapped
  options_.settings = "another way";
  read(other);
  EXPECT_EQ(parsed_, 3);
  EXPECT_EQ(cache_count(), 2U);
}

TEST_F(Cached, A_folder_that_gains_a_file_keeps_its_cache_name_with_a_new_version) {
  DataOptions data;
  data.train = folder_.path("days/");
  std::filesystem::create_directory(data.train);
  folder_.write("days/2", "2");
  const CacheSource before = cache_source_of_job(data);
  folder_.write("days/1", "1");
  const CacheSource after = cache_source_of_job(data);
  EXPECT_EQ(before.name, after.name);
  EXPECT_TRUE(after.name.starts_with("days-")) << after.name;
  EXPECT_NE(before.version, after.version);
}

void damage(const std::string& folder, const std::string& name) {
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
    if (entry.path().filename() != name) continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    const auto middle = static_cast<std::streamoff>(entry.file_size() / 2);
    const int old = (file.seekg(middle), file.get());
    file.seekp(middle), file.put(static_cast<char>(old ^ 1));
  }
}

TEST_F(Cached, A_damaged_cache_is_rebuilt) {
  std::string messages;
  options_.on_progress = [&](const std::string& line) { messages += line + "\n"; };
  Set first;
  read(first);
  int damaged_files = 0;
  for (const std::string name : {"numbers", "inner.names.text", "page-sums", "manifest.json"}) {
    messages.clear();
    damage(options_.folder, name);
    Set set;
    read(set);
    expect_all(set);
    EXPECT_EQ(parsed_, 1 + ++damaged_files) << name;
    EXPECT_NE(messages.find("; the data cache is rebuilt"), std::string::npos) << messages;
  }
  for (const auto& entry : std::filesystem::recursive_directory_iterator(options_.folder)) {
    if (entry.path().filename() == "numbers") std::filesystem::resize_file(entry.path(), 8);
  }
  Set set;
  read(set);
  expect_all(set);
  EXPECT_EQ(parsed_, 2 + damaged_files);
}

TEST_F(Cached, A_parse_error_leaves_no_cache_behind) {
  Set set;
  const auto fails = [](Set& into, const Runner&) {
    into.numbers.push_back(1);
    throw Error("source.txt:1: expected a number");
  };
  EXPECT_THROW(
      read_cached(options_, cache_source_of_files({source_}), run_sequentially, set, fails), Error);
  EXPECT_EQ(cache_count(), 0U);
}

TEST_F(Cached, The_data_stay_in_memory_if_the_cache_folder_is_unusable) {
  folder_.write("file", "");
  options_.folder = folder_.path("file");
  std::string messages;
  options_.on_progress = [&](const std::string& line) { messages = line; };
  Set set;
  read(set);
  expect_all(set);
  EXPECT_NE(messages.find("the data stay in memory"), std::string::npos) << messages;
}

}  // namespace
}  // namespace hemiola
