#include "job/job_text.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"
#include "job/job.h"

namespace hemiola {
namespace {

Job job_in(std::string_view text, const std::string& path) {
  return make_job(parse_job(text, path));
}

std::string error_in(std::string_view text) {
  try {
    make_job(parse_job(text, "job.toml"));
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

TEST(JobText, The_sections_of_a_job_file_are_combined_with_the_defaults) {
  const Job job = job_in(R"toml(
[job]
seed = 7
[data]
kind = "libsvm"
train = "a9a.gz"
[model]
kind = "linear"
[train]
learning_rate = 1
[sync]
scheme = "ssp(3)"
tables = { items = "ssp(2)" }
)toml",
                         "jobs/clicks.toml");
  EXPECT_EQ(job.engine.name(), "clicks");
  EXPECT_EQ(job.engine.seed(), 7u);
  EXPECT_EQ(job.data.train, "jobs/a9a.gz");
  EXPECT_EQ(job.data.test, "");
  EXPECT_EQ(job.engine.text("train.learning_rate"), "1");
  EXPECT_EQ(job.engine.text("sync.scheme"), "ssp(3)");
  EXPECT_EQ(job.engine.text("sync.tables.items"), "ssp(2)");
  EXPECT_EQ(job.train.epochs, 0u);
}

TEST(JobText, Absolute_paths_are_not_changed) {
  EXPECT_EQ(job_in("[data]\nkind = \"ratings\"\ntrain = \"/data/x\"", "jobs/a.toml").data.train,
            "/data/x");
}

TEST(JobText, Each_path_in_a_list_is_relative_to_the_job_file) {
  const Job text = job_in(R"toml(
[model]
kind = "word2vec"
[data]
kind = "text"
train = "a.txt.gz, b*.txt,/c.txt"
similarity = "x.txt,y.txt"
analogies = "q.txt"
)toml",
                          "jobs/a.toml");
  EXPECT_EQ(text.engine.text("data.train"), "jobs/a.txt.gz,jobs/b*.txt,/c.txt");
  EXPECT_EQ(text.engine.text("data.similarity"), "jobs/x.txt,jobs/y.txt");
  EXPECT_EQ(text.engine.text("data.analogies"), "jobs/q.txt");
  const Job triples =
      job_in("[model]\nkind = \"kge\"\n[data]\nkind = \"triples\"\ntrain = \"a,b\"\nvalid = \"v\"",
             "j/a.toml");
  EXPECT_EQ(triples.data.train, "j/a,j/b");
  EXPECT_EQ(triples.data.valid, "j/v");
}

TEST(JobText, An_unknown_key_is_reported_with_its_line_and_the_most_similar_key) {
  EXPECT_EQ(error_in("[sync]\n\nschem = \"bsp\"\n"),
            "unknown key `sync.schem` in job.toml:3: did you mean `sync.scheme`?");
  EXPECT_EQ(error_in("epochs = 3\n"),
            "unknown key `epochs` in job.toml:1: did you mean `train.epochs`?");
  EXPECT_EQ(error_in("[sync.table]\nitems = \"bsp\"\n"),
            "unknown key `sync.table` in job.toml:1: did you mean `sync.tables`?");
}

TEST(JobText, An_unknown_section_is_reported_with_the_most_similar_section) {
  EXPECT_EQ(error_in("[synk]\n"), "unknown section [synk] in job.toml:1: did you mean [sync]?");
  EXPECT_EQ(
      error_in("[colours]\n"),
      "unknown section [colours] in job.toml:1; the sections are [job], [data], [model], [train], "
      "[sync], [cluster] and [checkpoint]");
  EXPECT_EQ(error_in("data = 3\n"), "`data` in job.toml:1 must be a section: write [data]");
}

TEST(JobText, A_value_of_the_wrong_type_is_reported_with_its_line) {
  EXPECT_EQ(error_in("[train]\nlearning_rate = \"fast\"\n"),
            "`train.learning_rate` in job.toml:2 is the string \"fast\", but must be a number from "
            "1e-12 to "
            "1e+06");
  EXPECT_EQ(error_in("[train]\nepochs = [1]\n"),
            "`train.epochs` in job.toml:2 is a list, but must be a single value; see `hemiola "
            "options --all`");
}

TEST(JobText, Broken_TOML_is_reported_with_its_line) {
  EXPECT_EQ(error_in("[train]\nepochs = \n").substr(0, 27), "job.toml:2 is not TOML: Err");
}

TEST(JobText, A_missing_job_file_is_reported_with_its_path) {
  try {
    read_job_file("no/such.toml");
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(), "the job file no/such.toml cannot be read: No such file or directory");
  }
}

}  // namespace
}  // namespace hemiola
