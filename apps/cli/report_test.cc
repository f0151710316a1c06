#include "cli/report.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "hemiola/error.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/record/page.h"

namespace hemiola {
namespace {

class ReportCommands : public testing::Test {
 protected:
  std::string run_with_scheme(const std::string& name, const std::string& scheme) {
    std::filesystem::create_directory(folder_.path(name));
    folder_.write(name + "/record.json", to_text(to_json(record::RunRecord{{.scheme = scheme}})));
    return folder_.path(name);
  }

  const test::TempFolder folder_;
  std::ostringstream printed_;
};

TEST_F(ReportCommands, A_page_replaces_an_older_page_but_no_other_file) {
  const ReportOptions options{.runs = {run_with_scheme("a", "bsp")}, .out = folder_.path("x.html")};
  report(options, printed_);
  report(options, printed_);
  EXPECT_TRUE(folder_.read("x.html").starts_with(record::kPageOpening));
  EXPECT_FALSE(folder_.has("a/report.html"));
  folder_.write("x.html", "mine");
  EXPECT_THROW(report(options, printed_), Error);
  EXPECT_EQ(folder_.read("x.html"), "mine");
}

TEST_F(ReportCommands, A_record_cannot_send_control_characters_to_the_terminal) {
  compare({.runs = {run_with_scheme("a", "bsp"), run_with_scheme("b", "x\x1b[2J\xC2\x9By")},
           .out = folder_.path("x.html")},
          printed_);
  EXPECT_NE(printed_.str().find("x?[2J?y"), std::string::npos);
}

}  // namespace
}  // namespace hemiola
