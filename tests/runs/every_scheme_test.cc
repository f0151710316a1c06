// Every model under every scheme: a small job of each model must learn in the simulator.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "hemiola/config/sync.h"
#include "hemiola/core/random.h"
#include "hemiola/events/summary.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "job/job_text.h"
#include "tests/runs/small_jobs.h"

namespace hemiola {
namespace {

struct Model {
  std::string name;
  std::vector<std::string> settings;
};

std::string triples(uint32_t seed) {
  std::string text;
  Random random(seed);
  for (int i = 0; i < 600; ++i) {
    const auto a = random.below(30), r = random.below(3);
    text += "e" + std::to_string(a) + "\tr" + std::to_string(r) + "\te" +
            std::to_string((a + 7 * r + 1) % 30) + "\n";
  }
  return text;
}

// Words of ten topics; each line has words of one topic.
std::string words() {
  std::string text;
  Random random(4);
  for (int line = 0; line < 300; ++line) {
    const auto topic = random.below(10);
    for (int i = 0; i < 20; ++i) {
      text += "w" + std::to_string(topic * 5 + random.below(5)) + (i == 19 ? "\n" : " ");
    }
  }
  return text;
}

void put_big_endian(std::string& text, uint32_t n) {
  for (int shift = 24; shift >= 0; shift -= 8) text += static_cast<char>(n >> shift);
}

// Images of 8 x 8, with a bright row that shows their class.
std::pair<std::string, std::string> make_images(uint32_t count, uint64_t seed) {
  std::string images, labels;
  Random random(seed);
  put_big_endian(images, 0x803), put_big_endian(images, count), put_big_endian(images, 8);
  put_big_endian(images, 8), put_big_endian(labels, 0x801), put_big_endian(labels, count);
  for (uint32_t i = 0; i < count; ++i) {
    const auto label = random.below(8);
    labels += static_cast<char>(label);
    for (uint32_t p = 0; p < 64; ++p) {
      images += static_cast<char>(random.below(90) + (p / 8 == label ? 120 : 0));
    }
  }
  return {images, labels};
}

class EveryScheme : public testing::TestWithParam<std::string> {
 protected:
  std::vector<Model> models() {
    const auto [images, labels] = make_images(1200, 1);
    folder_.write("train-images-idx3-ubyte", images);
    folder_.write("train-labels-idx1-ubyte", labels);
    const auto [test_images, test_labels] = make_images(200, 2);
    folder_.write("t10k-images-idx3-ubyte", test_images);
    folder_.write("t10k-labels-idx1-ubyte", test_labels);
    const std::string at = folder_.path("");
    return {
        {"mf", {"data.examples=20000", "data.users=100", "data.items=60", "model.dim=4"}},
        {"linear",
         {"model.kind=linear", "data.generator=sparse", "data.examples=8000", "data.features=500",
          "data.nonzeros=10"}},
        {"kge",
         {"model.kind=kge", "data.kind=triples", "data.train=" + folder_.write("kg", triples(1)),
          "data.test=" + folder_.write("kt", triples(2)), "model.dim=8", "model.negatives=10",
          "model.n3=0", "model.dropout=0", "train.learning_rate=0.1", "train.batch_size=16"}},
        {"word2vec",
         {"model.kind=word2vec", "data.kind=text", "data.train=" + folder_.write("w", words()),
          "data.min_count=1", "model.dim=8", "model.subsample=0", "train.batch_size=64",
          "train.learning_rate=0.05"}},
        {"dense",
         {"model.kind=dense", "data.kind=images", "data.train=" + at + "train-images-idx3-ubyte",
          "data.test=" + at + "t10k-images-idx3-ubyte", "model.hidden=16", "train.batch_size=32"}},
        {"ranking",
         {"model.kind=ranking", "data.examples=40000", "data.users=100", "data.items=60",
          "model.min_rating=4", "model.dim=4", "train.batch_size=32"}},
        {"bpr",
         {"model.kind=ranking", "model.loss=bpr", "data.examples=40000", "data.users=100",
          "data.items=60", "model.min_rating=4", "model.dim=4", "model.negatives=2",
          "train.batch_size=32"}},
    };
  }

  RunFinished run(const Model& model, const std::string& scheme,
                  const std::string& codec = "none") {
    JobText text(model.settings);
    for (const std::string s : {"train.epochs=6", "train.save=false", "cluster.nodes=2",
                                "cluster.workers=2", "sync.copies=1"}) {  // backups are not encoded
      text.set(s);
    }
    text.set("sync.scheme=" + scheme);
    text.set("sync.compress=" + codec);
    SCOPED_TRACE(model.name + " under " + scheme + " with " + codec);
    return test::simulate_job(make_job(text), 1000);
  }

 private:
  test::TempFolder folder_;
};

TEST_P(EveryScheme, Every_model_learns) {
  for (const Model& model : models()) {
    const RunFinished result = run(model, GetParam());
    const double first = result.summary->epochs.at(0).loss, last = result.loss;
    EXPECT_LT(last, 0.97 * first) << model.name;
    std::printf("%-9s %-16s loss %.4g -> %.4g\n", model.name.c_str(), GetParam().c_str(), first,
                last);
  }
}

std::string scheme_name(const testing::TestParamInfo<std::string>& scheme) {
  std::string name = scheme.param;
  for (char& c : name) c = std::isalnum(c) ? c : '_';
  return name;
}

INSTANTIATE_TEST_SUITE_P(Schemes, EveryScheme,
                         testing::Values("bsp", "bsp strict", "ssp(2)", "essp(2)", "async",
                                         "allreduce", "local(4)", "outer(4)", "diloco(4)", "gossip",
                                         "consensus", "backup_workers", "groups(2, 2)"),
                         scheme_name);

// The codecs to test with a scheme. It is enough to test one scheme of each kind.
struct SchemeCodecs {
  const char* scheme;
  std::vector<std::string> codecs;
};
const SchemeCodecs kSchemeCodecs[] = {
    {"ssp(2)", {"bf16", "quantise(8)", "quantise(4)", "quantise(2)"}},
    {"async", {"bf16", "quantise(4)"}},
    {"allreduce", {"bf16", "quantise(8)", "quantise(4)", "quantise(2)", "topk(0.1)", "sign"}},
    {"gossip", {"bf16", "quantise(4)", "topk(0.3)"}},
    {"backup_workers", {"bf16", "quantise(4)", "topk(0.3)"}},
    {"groups(4, 2)", {"bf16", "quantise(8)", "quantise(4)"}},
};

// Very small vectors are sent uncompressed, so this test makes the models a little larger.
class EveryCodec : public EveryScheme {};

TEST_P(EveryCodec, Every_model_learns_and_sends_less) {
  for (const SchemeCodecs& entry : kSchemeCodecs) {
    if (entry.scheme != GetParam()) continue;
    for (Model model : models()) {
      const std::map<std::string, std::string> larger = {
          {"mf", "model.dim=16"},       {"linear", "data.features=3000"},
          {"kge", "model.dim=64"},      {"word2vec", "model.dim=32"},
          {"dense", "model.hidden=48"}, {"ranking", "model.dim=96"},
          {"bpr", "model.dim=16"}};
      model.settings.push_back(larger.at(model.name));
      if (!parse_scheme(GetParam()).average) model.settings.push_back("sync.placement=static");
      const double uncompressed_bytes = run(model, GetParam()).summary->totals.bytes_sent;
      for (const std::string& codec : entry.codecs) {
        const RunFinished result = run(model, GetParam(), codec);
        const double first = result.summary->epochs.at(0).loss, last = result.loss;
        const double share = result.summary->totals.bytes_sent / uncompressed_bytes;
        EXPECT_LT(last, 0.97 * first) << model.name << " " << codec;
        EXPECT_LT(share, 0.95) << model.name << " " << codec;
        std::printf("%-9s %-12s loss %.4g -> %.4g, %.2f of the bytes\n", model.name.c_str(),
                    codec.c_str(), first, last, share);
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Schemes, EveryCodec,
                         testing::Values("ssp(2)", "async", "allreduce", "gossip", "backup_workers",
                                         "groups(4, 2)"),
                         scheme_name);

}  // namespace
}  // namespace hemiola
