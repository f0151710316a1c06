#include "data/generated/write.h"

#include <gtest/gtest.h>

#include "data/generated/synthetic.h"
#include "data/ratings/ratings_for_test.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

template <class Set>
void write(const std::string& path, const Set& set) {
  TextFile file(path);
  file.add(set);
  file.commit();
}

TEST(WriteTest, Ratings_are_read_back_bit_for_bit) {
  const test::TempFolder folder;
  Ratings made = make_ratings({.users = 900, .items = 90, .ratings = 300'000}).split.train;
  const std::string path = folder.path("ratings.txt");
  write(path, made);
  const Ratings back = test::as_written(read_ratings(path)).train;
  made.users = back.users, made.items = back.items;
  EXPECT_TRUE(back == made);
}

TEST(WriteTest, Examples_are_read_back_bit_for_bit) {
  const test::TempFolder folder;
  const std::string path = folder.path("examples.svm");
  SparseExamples made =
      make_regression({.rows = 20'000, .features = 5'000, .true_weights = 50}).train;
  write(path, made);
  EXPECT_TRUE(read_libsvm(path, {.classify = false}).examples == made);
  made = make_logistic({.rows = 20'000, .features = 5'000}).train;
  write(path, made);
  made.features = read_libsvm(path).examples.features;
  EXPECT_TRUE(read_libsvm(path).examples == made);
}

}  // namespace
}  // namespace hemiola
