#include "job/file_job.h"

#include <gtest/gtest.h>

#include <fstream>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

class FileJobTest : public testing::Test {
 protected:
  FileJob job_for(const std::string& text, const std::vector<std::string>& overrides = {}) {
    return job_for_file(folder_.write("a b.csv", text), overrides);
  }
  std::string job_error(const std::string& text, const std::vector<std::string>& overrides = {}) {
    try {
      make_job(job_for(text, overrides).text);
    } catch (const Error& e) {
      std::string message = e.what();
      const size_t at = message.find(path_);
      return at == message.npos ? message : message.replace(at, path_.size(), "FILE");
    }
    return "";
  }

  const test::TempFolder folder_;
  const std::string path_ = folder_.path("a b.csv");
  const std::string ratings_ = "isbn,user_id,stars\n034545104X,ann lee,5\n";
};

TEST_F(FileJobTest, The_contents_of_a_file_determine_the_model_and_its_settings) {
  const FileJob ratings = job_for(ratings_);
  EXPECT_EQ(ratings.description, path_ + " holds ratings: user_id, isbn, stars\n");
  EXPECT_EQ(ratings.example_predict_options, "--user 'ann lee'");
  const Job job = make_job(ratings.text);
  EXPECT_EQ(job.engine.name(), "a b");
  EXPECT_EQ(job.model_name, "mf");
  EXPECT_EQ(job.data.train, path_);
  EXPECT_EQ(job.engine.text("data.hold_out"), "0.1");

  const FileJob clicks = job_for("user_id,item_id,timestamp\nann,dune,99\n");
  EXPECT_EQ(clicks.description, path_ + " holds clicks: user_id, item_id\n");
  EXPECT_EQ(clicks.example_predict_options, "--user ann");
  EXPECT_EQ(make_job(clicks.text).model_name, "ranking");
  EXPECT_EQ(make_job(job_for(ratings_, {"model.kind=ranking"}).text).model_name, "ranking");

  EXPECT_EQ(make_job(job_for("a\tr\tb\n").text).model_name, "kge");
  EXPECT_EQ(job_for("a\tr\tb\n").example_predict_options, "--head a --relation r");
  EXPECT_EQ(make_job(job_for("1 2:1\n-1 3:1\n").text).engine.text("model.loss"), "logistic");
  EXPECT_EQ(make_job(job_for("1 2:1\n7 3:1\n").text).engine.text("model.loss"), "squared");
  const FileJob table = job_for("age,rooms,bought\n41,8,no\n17,2,yes\n30,1,no\n");
  EXPECT_EQ(table.description, path_ +
                                   " holds a table; predicting bought from the other 2 columns; "
                                   "set data.columns.label to predict another column\n");
  EXPECT_TRUE(
      job_for("a,b,c\n1,2,3\n2,3,4\n")
          .description.ends_with("another column, or data.kind=ratings to read it as ratings\n"));
  EXPECT_EQ(make_job(table.text).engine.text("model.loss"), "logistic");
  EXPECT_EQ(make_job(job_for("a,b\n1.5,2\n2.5,4\n3.5,6\n").text).engine.text("model.loss"),
            "squared");
  const std::string fish = "1.5,7,a\n2.5,8,b\n4.5,9,c\n";
  const Job multiclass = make_job(job_for("size,weight,kind\n" + fish + fish).text);
  EXPECT_EQ(multiclass.model_name, "dense");
  EXPECT_EQ(multiclass.engine.text("train.optimizer"), "adam");
  const Job text = make_job(job_for("What is this, if it is no text at all?\nIt is one.\n").text);
  EXPECT_EQ(text.model_name, "word2vec");
  EXPECT_EQ(text.engine.text("data.words"), "plain");
}

TEST_F(FileJobTest, Overrides_are_applied_and_can_change_how_the_file_is_read) {
  EXPECT_EQ(make_job(job_for(ratings_, {"model.dim=4"}).text).engine.text("model.dim"), "4");
  const std::string numbers = "1 2 3\n4 5 6\n";
  EXPECT_EQ(
      job_for(numbers).description,
      path_ + " holds ratings: user, item, rating; set data.kind=triples to read it as triples\n");
  for (const char* setting : {"data.kind=triples", "model.kind=kge", "data.columns.tail=2"}) {
    EXPECT_EQ(make_job(job_for(numbers, {setting}).text).model_name, "kge") << setting;
  }
}

TEST_F(FileJobTest, A_resumed_run_keeps_inferred_settings_unless_they_are_overridden) {
  const std::string run = folder_.write("job.toml", "[model]\nkind = \"mf\"\ndim = 9\n");
  FileJob job = job_for(ratings_);
  EXPECT_NE(make_job(job.text).engine.text("model.dim"), "9");
  keep_inferred_settings(run, job.text);
  EXPECT_EQ(make_job(job.text).engine.text("model.dim"), "9");
  FileJob overridden = job_for(ratings_, {"model.dim=16"});
  keep_inferred_settings(run, overridden.text);
  EXPECT_EQ(make_job(overridden.text).engine.text("model.dim"), "16");
}

TEST_F(FileJobTest, Settings_can_force_a_file_to_be_read_as_clicks_or_as_ratings) {
  const std::string plays = "user_id,item_id,plays\nann,dune,2500\nbob,it,3\n";
  EXPECT_EQ(job_for(plays).description,
            path_ +
                " holds clicks: user_id, item_id; plays does not look like ratings; set "
                "data.columns.rating=plays to read it as ratings\n");
  const auto model = [&](const std::string& text, const std::vector<std::string>& overrides) {
    return make_job(job_for(text, overrides).text).model_name;
  };
  EXPECT_EQ(model(plays, {}), "ranking");
  EXPECT_EQ(model(plays, {"data.columns.rating=plays"}), "mf");
  EXPECT_EQ(model(plays, {"data.kind=ratings"}), "mf");
  EXPECT_EQ(model(ratings_, {"data.kind=clicks"}), "ranking");
  EXPECT_EQ(model("1 2 3\n4 5 6\n", {"data.kind=clicks"}), "ranking");

  const std::string log = "when,who,what,event\n2024-01-01,ann,dune,view\n2024-01-02,bob,it,buy\n";
  EXPECT_EQ(model(log, {"data.columns.user=who", "data.columns.item=what"}), "ranking");
  const std::vector<std::string> swapped = {"data.columns.user=2", "data.columns.item=1"};
  const Job job = make_job(job_for("dune,ann,5\nit,bob,4\n", swapped).text);
  EXPECT_EQ(job.model_name, "mf");
  EXPECT_EQ(job.data.columns.at("rating").text, "3");
}

TEST_F(FileJobTest, Columns_detected_in_unusual_positions_are_stored_in_the_settings) {
  const Job job =
      make_job(job_for("1997-09-20 03:05:10,ann,dune\n1997-09-20 03:06:10,bob,it\n").text);
  EXPECT_EQ(job.model_name, "ranking");
  EXPECT_EQ(job.data.columns, (ColumnNames{{"user", {"2"}}, {"item", {"3"}}}));
}

TEST_F(FileJobTest, The_description_reports_which_columns_are_used) {
  EXPECT_EQ(job_for("1997-09-20 03:05:10,ann,dune\n1997-09-20 03:06:10,bob,it\n").description,
            path_ +
                " holds clicks: user in column 2, item in column 3; set data.columns to use other "
                "columns\n");
}

TEST_F(FileJobTest, A_file_that_no_model_can_train_on_is_rejected_with_the_reason) {
  EXPECT_EQ(job_error("3430\n6906\n353160\n"),
            "FILE does not look like ratings, triples, a table, libsvm or text; specify its format "
            "with data.kind and data.columns");
  EXPECT_EQ(job_error("a,b,c,d,e,f\n1,2,3,4,5,x\n1,2,3,4,5,y\n1,2,3,4,5,z\n"),
            "no column of FILE looks like a label; a label column must be numeric or have up to "
            "256 classes; name it with data.columns.label");
  EXPECT_EQ(job_error(ratings_, {"data.kind=images"}).substr(0, 33),
            "data.kind=images needs a job file");
}

TEST_F(FileJobTest, The_job_file_that_is_written_makes_the_same_job) {
  const Job job =
      make_job(job_for(ratings_, {"data.test=x.csv", "train.learning_rate=auto", "job.name=a \"b\"",
                                  "data.columns.item=isbn", "data.columns.user=2",
                                  "sync.scheme=ssp(3)", "cluster.nodes=2"})
                   .text);
  const std::string path = folder_.write("job.toml", job_file_text(job));
  EXPECT_TRUE(is_job_file(path));
  const Job again = make_job(read_job_file(path));
  EXPECT_EQ(again.engine.values(), job.engine.values());
  EXPECT_TRUE(again.data.test.ends_with("/x.csv") && again.data.test.starts_with("/"));
}

TEST_F(FileJobTest, A_file_that_follows_the_test_file_is_not_taken_for_training_data) {
  const std::string further = folder_.write("b.csv", ratings_);
  EXPECT_THROW(job_for(ratings_, {"data.test=a.csv", further}), Error);
  EXPECT_TRUE(
      make_job(job_for(ratings_, {further, "data.test=a.csv"}).text).data.train.ends_with(further));
}

TEST_F(FileJobTest, A_test_file_among_the_training_files_is_refused_in_any_job) {
  const std::string first = folder_.write("1.csv", ratings_);
  const std::string both = first + "," + folder_.write("2.csv", ratings_);
  const auto load = [](const std::string& train, const std::string& test) {
    load_task(make_job(JobText({"data.train=" + train, "data.test=" + test})), run_sequentially);
  };
  EXPECT_THROW(load(both, first), Error);
  EXPECT_NO_THROW(load(both, both));  // evaluating on all the training data is deliberate
  EXPECT_NO_THROW(load(first, folder_.path("2.csv")));
}

TEST_F(FileJobTest, A_job_file_is_recognised_by_its_name_or_its_first_line) {
  EXPECT_TRUE(is_job_file("missing.toml"));
  EXPECT_TRUE(is_job_file(folder_.write("job", "# mine\n\n[data]\ntrain = 1\n")));
  EXPECT_FALSE(is_job_file(folder_.write("data", "# mine\n1 2 3\n")));
  EXPECT_FALSE(is_job_file(folder_.write("empty", "")));
  EXPECT_TRUE(is_job_file(folder_.write("commented", "[sync.placements] # mine\r\n")));
  EXPECT_FALSE(is_job_file(folder_.write("book", "[Chapter 1]\nCall me Ishmael.\n")));
  EXPECT_FALSE(is_job_file(folder_.write("speech", "[applause] thank you\n")));
}

}  // namespace
}  // namespace hemiola
