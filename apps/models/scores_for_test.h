// A test fixture that scores files of examples with a saved model.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "hemiola/storage/model_for_test.h"
#include "models/predictor.h"

namespace hemiola {

// Derived classes save the model in `folder_`.
class ScoresTest : public testing::Test {
 protected:
  // Scores a file with this content, and leaves the output in `written_`.
  ScoredFile score(const std::string& content, bool json = false) {
    return score_at(folder_.write("new.txt", content), json);
  }
  ScoredFile score_at(const std::string& path, bool json = false) {
    written_.clear();
    return score_file(
        ModelReader(folder_.path("")),
        {.path = path, .json = json, .write = [&](std::string_view lines) { written_ += lines; }});
  }

  test::TempFolder folder_;
  std::string written_;
};

}  // namespace hemiola
