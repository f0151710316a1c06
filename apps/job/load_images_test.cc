#include <gtest/gtest.h>

#include "data/generated/fashion_mnist.h"
#include "data/images/idx.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "job/job.h"
#include "job/job_text.h"
#include "models/dense/dense.h"

namespace hemiola {
namespace {

class LoadImages : public testing::Test {
 protected:
  // 40 images of 4 x 4 for training and 20 for tests, in three classes.
  LoadImages() {
    for (const bool train : {true, false}) {
      Images set;
      set.height = set.width = 4;
      set.channels = 1;
      for (uint8_t i = 0; i < (train ? 40 : 20); ++i) {
        set.labels.push_back(i % 3);
        for (uint8_t p = 0; p < 16; ++p) set.pixels.push_back(static_cast<uint8_t>(i * p));
      }
      const std::string name = train ? "train" : "test";
      write_idx(set, folder_.path(name + "-images-idx3"), folder_.path(name + "-labels-idx1"));
    }
  }

  Job job(std::initializer_list<std::string> overrides) const {
    JobText text({"data.kind=images", "model.kind=dense",
                  "data.train=" + folder_.path("train-images-idx3"),
                  "data.test=" + folder_.path("test-images-idx3")});
    for (const auto& o : overrides) text.set(o);
    return make_job(text);
  }

  std::string error(std::initializer_list<std::string> overrides) const {
    try {
      load_task(job(overrides), run_sequentially);
    } catch (const Error& e) {
      return e.what();
    }
    return "no error";
  }

  const test::TempFolder folder_;
};

TEST_F(LoadImages, Settings_become_layers_of_a_net) {
  const LoadedTask loaded = load_task(
      job({"model.filters=3", "model.hidden=8, 5", "train.momentum=0.9"}), run_sequentially);
  EXPECT_EQ(loaded.description, "40 images to train on, 20 to test; 4 x 4 pixels, grey, 3 classes");
  const auto tables = loaded.task->tables();
  ASSERT_EQ(tables.size(), 4u);
  EXPECT_EQ(tables[0].name, "conv1");
  EXPECT_EQ(tables[2].name, "full2");
  EXPECT_EQ(tables[2].values(), 5u);
  EXPECT_EQ(tables[2].row_length, 10u);
  EXPECT_EQ(tables[3].rows, 6u);
}

TEST_F(LoadImages, Sgd_with_batches_of_64_is_the_default_and_a_test_set_is_optional) {
  const Job plain = job({"data.test="});
  EXPECT_EQ(plain.engine.text("train.optimizer"), "sgd");
  EXPECT_EQ(plain.engine.text("train.batch_size"), "64");
  const LoadedTask loaded = load_task(plain, run_sequentially);
  EXPECT_EQ(loaded.task->tables()[0].row_length, 3u);
  EXPECT_EQ(loaded.task->evaluation_parts(), 1u);
}

TEST_F(LoadImages, A_job_that_names_no_images_takes_fashion_mnist) {
  const Job job_ = job({"data.train=", "data.test="});
  EXPECT_EQ(job_.data.train, fashion_mnist_train());
  EXPECT_EQ(job_.data.test, fashion_mnist_test());
}

TEST_F(LoadImages, Invalid_settings_and_mismatched_data_are_reported_before_training) {
  EXPECT_EQ(
      error({"model.hidden=256;128"}),
      "`model.hidden` is \"256;128\", but must be comma-separated numbers from 1 to 65536, such as "
      "\"256, 128\"");
  EXPECT_NE(error({"model.filters=0"}).find("`model.filters` is \"0\""), std::string::npos);
  EXPECT_NE(error({"model.filters=5,,5"}).find("`model.filters` is"), std::string::npos);
  EXPECT_NE(error({"model.filters=5,5,5"}).find("too small"), std::string::npos);
  EXPECT_EQ(error({"model.kind=mf"}),
            "model.kind = \"mf\" learns from ratings, but data.kind is \"images\"");
  EXPECT_EQ(error({"data.kind=text"}),
            "model.kind = \"dense\" learns from images, but data.kind is \"text\"");
  EXPECT_NE(
      error({"data.train_labels=" + folder_.path("test-labels-idx1")}).find("has 20 labels, but"),
      std::string::npos);
}

TEST_F(LoadImages, The_learning_rate_decay_is_a_factor_or_the_name_of_a_curve) {
  EXPECT_EQ(job({"train.decay=0.5"}).engine.text("train.decay"), "0.5");
  EXPECT_EQ(job({"train.decay=cosine"}).engine.text("train.decay"), "cosine");
  EXPECT_NE(error({"train.decay=2"}).find("`train.decay` is \"2\", but must be a factor"),
            std::string::npos);
}

TEST_F(LoadImages, Momentum_and_Adam_are_rejected_for_tables_that_several_nodes_share) {
  for (const char* setting : {"train.momentum=0.9", "train.optimizer=adam"}) {
    EXPECT_NE(error({setting, "cluster.nodes=2", "sync.scheme=bsp"})
                  .find("cannot be used with tables that several workers share"),
              std::string::npos);
    EXPECT_EQ(error({setting, "cluster.nodes=2", "sync.scheme=gossip"}), "no error");
    EXPECT_EQ(error({setting, "cluster.nodes=1", "cluster.workers=2"}), "no error");
  }
}

TEST_F(LoadImages, A_missing_file_is_reported_with_where_to_get_it) {
  const std::string missing = "cannot open /no/such-images-idx3: No such file or directory";
  EXPECT_EQ(error({"data.test=/no/such-images-idx3"}), missing);
  EXPECT_EQ(error({"data.test=/no/such-images-idx3", "data.source=https://images.org"}),
            missing + "; get it from https://images.org");
}

}  // namespace
}  // namespace hemiola
