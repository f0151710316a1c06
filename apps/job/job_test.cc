#include "job/job.h"

#include <gtest/gtest.h>

#include "job/job_for_test.h"
#include "models/list.h"

namespace hemiola {
namespace {

TEST(Job, The_defaults_make_a_job) {
  const Job job = job_with({});
  EXPECT_EQ(job.engine.text("sync.scheme"), "shared");
  EXPECT_EQ(job.engine.text("sync.updates"), "lockfree");
  EXPECT_EQ(job.engine.text("data.examples"), "1000000");
}

TEST(Job, The_checkpoint_interval_is_validated_before_the_run_begins) {
  EXPECT_EQ(job_with({"checkpoint.every=3 epochs"}).engine.text("checkpoint.every"), "3 epochs");
  EXPECT_NE(error_of({"checkpoint.every=often"}).find("\"10 min\""), std::string::npos);
}

TEST(Job, The_model_must_match_the_kind_of_data) {
  EXPECT_EQ(error_of({"model.kind=linear"}), "");
  EXPECT_EQ(error_of({"model.kind=linear", "data.generator=ratings"}),
            "model.kind = \"linear\" learns from sparse examples, but data.generator is "
            "\"ratings\"");
  EXPECT_EQ(error_of({"model.kind=kge"}),
            "`data.train` is missing: data.kind is \"triples\", which needs a file to train on");
  EXPECT_EQ(error_of({"model.kind=kge", "data.kind=synthetic"}),
            "model.kind = \"kge\" learns from triples, but data.kind is \"synthetic\"");
  EXPECT_EQ(job_with({"model.kind=linear", "data.train=x"}).engine.text("data.kind"), "libsvm");
  EXPECT_EQ(error_of({"model.kind=word2vec", "data.kind=triples", "data.train=x"}),
            "model.kind = \"word2vec\" learns from text, but data.kind is \"triples\"");
  EXPECT_EQ(error_of({"data.kind=text", "data.train=x"}),
            "model.kind = \"mf\" learns from ratings, but data.kind is \"text\"");
  EXPECT_EQ(error_of({"model.kind=linear", "data.generator=lasso"}),
            "data.generator = \"lasso\" needs model.loss = \"squared\"");
  EXPECT_EQ(error_of({"model.kind=linear", "data.generator=lasso", "model.loss=squared"}), "");
}

TEST(Job, Softmax_is_a_loss_of_linear_with_its_own_defaults) {
  const Job job =
      job_with({"model.kind=linear", "model.loss=softmax", "data.train=x", "model.c=2"});
  EXPECT_EQ(job.model_name, "linear");
  EXPECT_EQ(job.engine.text("model.loss"), "softmax");
  EXPECT_EQ(job.engine.text("train.batch_size"), "256");
  EXPECT_EQ(job.train.epochs, 10U);
  EXPECT_NE(error_of({"model.kind=linear", "model.loss=softmax"}), "");  // generated data
  EXPECT_NE(error_of({"model.kind=linear", "model.loss=softmax", "data.train=x", "model.l1=1"}),
            "");
  EXPECT_NE(error_of({"model.kind=linear", "data.train=x", "model.c=2"}), "");
}

TEST(Job, Values_that_are_only_valid_for_other_models_are_rejected) {
  EXPECT_EQ(error_of({"model.kind=linear", "model.loss=bpr"}),
            "`model.loss` in the command line is the string \"bpr\", but must be \"logistic\", "
            "\"squared\" or \"softmax\"");
  EXPECT_NE(error_of({"model.kind=kge", "data.train=x", "model.sharing=window"}), "");
  EXPECT_NE(error_of({"model.kind=word2vec", "data.train=x", "model.sharing=shared"}), "");
}

TEST(Job, A_setting_that_the_model_optimizer_or_scheme_does_not_support_is_rejected) {
  EXPECT_EQ(error_of({"model.kind=dense", "model.n3=0.5"}),
            "`model.n3` in the command line applies only to model.kind = \"kge\", not "
            "\"dense\"; remove it");
  EXPECT_EQ(error_of({"model.kind=dense", "train.momentum=0.9", "train.optimizer=adagrad"}),
            "`train.momentum` in the command line applies only to train.optimizer = \"sgd\", not "
            "\"adagrad\"; remove it");
  EXPECT_EQ(error_of({"cluster.nodes=2", "sync.scheme=gossip", "sync.outer_rate=1"}),
            "`sync.outer_rate` in the command line applies only to sync.scheme = \"outer\" or "
            "\"diloco\", not \"gossip\"; remove it");
  EXPECT_NE(error_of({"cluster.nodes=4", "sync.scheme=groups(2, 2)", "sync.topology=ring"}), "");
  // Default values are accepted, also where they have no effect.
  EXPECT_EQ(error_of({"model.kind=dense", "model.margin=9", "train.learning_rate=auto"}), "");
}

TEST(Job, Job_file_settings_that_the_command_line_makes_irrelevant_are_ignored) {
  JobText text = parse_job("[data]\nusers = 50\n", "a.toml");
  text.set("data.train=x");
  EXPECT_EQ(make_job(text).engine.text("data.kind"), "ratings");
  text = parse_job("[model]\ndim = 9\n[sync]\nplacement = \"intent\"\n", "a.toml");
  text.set("cluster.nodes=2");
  make_job(text);
  text.set("model.kind=linear");
  text.set("sync.scheme=gossip");
  EXPECT_EQ(make_job(text).engine.text("model.dim"), "");
}

TEST(Job, Kge_and_word2vec_each_have_their_own_defaults) {
  const Job kge = job_with({"model.kind=kge", "data.kind=triples", "data.train=x", "data.valid=y"});
  EXPECT_EQ(kge.engine.text("model.loss"), "softmax");
  EXPECT_EQ(kge.engine.text("model.sharing"), "shared");
  EXPECT_EQ(kge.engine.text("train.evaluate_on"), "valid");
  EXPECT_EQ(kge.engine.text("model.negatives"), "auto");
  const Job words = job_with({"model.kind=word2vec", "data.kind=text", "data.train=x"});
  EXPECT_EQ(words.engine.text("model.negatives"), "5");
  EXPECT_EQ(words.engine.text("model.sharing"), "own");
}

TEST(Job, Evaluation_needs_a_file_or_held_out_data) {
  EXPECT_EQ(error_of({"model.kind=kge", "data.kind=triples", "data.train=x", "data.valid=y",
                      "train.evaluate_on=both", "data.hold_out=0"}),
            "train.evaluate_on = \"both\" needs `data.test`, which is missing");
  const Job held_out = job_with({"model.kind=kge", "data.kind=triples", "data.train=x"});
  EXPECT_EQ(held_out.engine.text("train.evaluate_on"), "test");
  EXPECT_EQ(held_out.engine.text("data.hold_out"), "0.1");
  const Job none =
      job_with({"model.kind=kge", "data.kind=triples", "data.train=x", "data.hold_out=0"});
  EXPECT_EQ(none.engine.text("train.evaluate_on"), "none");
}

TEST(Job, A_missing_training_file_setting_is_reported) {
  EXPECT_EQ(error_of({"data.kind=ratings"}),
            "`data.train` is missing: data.kind is \"ratings\", which needs a file to train on");
}

TEST(Job, The_test_fold_is_0_unless_it_is_set) {
  const Job job = job_with({"data.kind=ratings", "data.train=x", "data.fold_column=4"});
  EXPECT_EQ(job.engine.text("data.test_fold"), "0");
}

std::string error_in_file(const std::string& key, const Written& value) {
  JobText text;
  text.add({key, value, true, "job.toml:12", ""});
  try {
    make_job(text);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

TEST(Job, An_unknown_key_is_reported_with_its_location_and_the_most_similar_key) {
  EXPECT_EQ(error_in_file("sync.schem", "bsp"),
            "unknown key `sync.schem` in job.toml:12: did you mean `sync.scheme`?");
  EXPECT_EQ(error_in_file("job.colour", "blue"),
            "unknown key `job.colour` in job.toml:12; `hemiola options --all` lists all keys");
}

TEST(Job, A_value_of_the_wrong_type_is_rejected_with_the_valid_values) {
  EXPECT_EQ(
      error_in_file("train.epochs", "three"),
      "`train.epochs` in job.toml:12 is the string \"three\", but must be a whole number from "
      "0 to 1e+06");
  EXPECT_EQ(error_in_file("train.epochs", 2.5),
            "`train.epochs` in job.toml:12 is 2.5, but must be a whole number from 0 to 1e+06");
  EXPECT_EQ(error_in_file("job.name", true),
            "`job.name` in job.toml:12 is true, but must be a string");
  EXPECT_EQ(error_in_file("model.kind", "forest"),
            "`model.kind` in job.toml:12 is the string \"forest\", but must be " +
                words_text(model_names()));
}

TEST(Job, A_name_that_leads_out_of_the_folder_of_runs_is_refused) {
  for (const char* name : {"", ".", "..", "a/../..", "../x"}) {
    EXPECT_NE(error_in_file("job.name", name).find("does not name a folder in runs/"),
              std::string::npos)
        << name;
  }
  EXPECT_EQ(error_in_file("job.name", "tries/one"), "");
}

TEST(Job, Numbers_out_of_range_are_refused) {
  EXPECT_NE(error_in_file("train.epochs", int64_t{-1}), "");
  EXPECT_NE(error_in_file("cluster.nodes", int64_t{-1}), "");
  EXPECT_NE(error_in_file("train.learning_rate", -0.5), "");
  EXPECT_EQ(error_in_file("train.learning_rate", int64_t{1}), "");
}

TEST(Job, Overrides_take_the_type_of_their_setting) {
  const Job job = job_with({"sync.scheme=ssp(3)", "job.name=7", "data.examples=1e6",
                            "train.learning_rate=0.25", "sync.tables.factors=ssp(2)"});
  EXPECT_EQ(job.engine.scheme(), "ssp(3)");
  EXPECT_EQ(job.engine.name(), "7");
  EXPECT_EQ(job.engine.text("data.examples"), "1000000");
  EXPECT_EQ(job.engine.text("train.learning_rate"), "0.25");
  EXPECT_EQ(job.engine.text("sync.tables.factors"), "ssp(2)");
  EXPECT_EQ(job_with({"train.learning_rate=0.25", "train.learning_rate=auto"})
                .engine.text("train.learning_rate"),
            "auto");
}

TEST(Job, An_override_without_equals_sign_is_refused) {
  EXPECT_EQ(error_of({"bsp"}),
            "`bsp` is not a setting; write key=value, such as sync.scheme=async");
  EXPECT_NE(error_of({"train.epochs=many"}), "");
}

TEST(Job, The_explicitly_given_settings_reproduce_the_job) {
  const Job job = job_with({"sync.scheme=ssp(3)", "train.learning_rate=0.1",
                            "sync.tables.factors=bsp", "job.name=true", "cluster.nodes=2"});
  JobText again;
  for (const NamedSetting& n : job.engine.named()) again.add({n.key, n.text, false, n.where, ""});
  EXPECT_EQ(make_job(again).engine.values(), job.engine.values());
  EXPECT_TRUE(job.engine.has_named("train.learning_rate"));
  EXPECT_FALSE(job.engine.has_named("train.epochs"));
}

TEST(Job, Old_names_are_refused_with_the_new_ones) {
  EXPECT_THROW(parse_job("[model]\nfactors = 9\n", "a.toml"), Error);
  EXPECT_TRUE(error_of({"train.rate=0.5"}).ends_with("train.learning_rate"));
  EXPECT_TRUE(error_of({"model.kind=softmax"}).ends_with("model.loss=softmax"));
}

TEST(Job, A_run_prints_only_the_settings_that_have_an_effect) {
  const std::string text =
      job_with({"model.kind=linear", "data.generator=sparse"}).effective_settings;
  EXPECT_NE(text.find("loss = \"logistic\""), std::string::npos) << text;
  EXPECT_EQ(text.find("dim ="), std::string::npos) << text;
}

TEST(Job, Settings_that_could_have_no_effect_or_cannot_hold_are_refused) {
  EXPECT_EQ(
      error_of({"cluster.nodes=3", "cluster.max_nodes=2"}),
      "`cluster.max_nodes` is 2, but the job starts with 3 nodes; raise it or leave it unset");
  EXPECT_EQ(error_of({"data.kind=ratings", "data.train=x", "data.test_fold=2"}),
            "`data.test_fold` is set, so `data.fold_column` must say which column has the folds");
  EXPECT_EQ(
      error_of({"model.kind=dense", "data.kind=table", "data.train=x", "model.filters=4"}),
      "`model.filters` needs images, but these data are a table or sparse examples; remove it");
  EXPECT_NE(error_of({"model.kind=kge", "data.train=x", "model.dim=9000"}), "");
}

}  // namespace
}  // namespace hemiola
