#include "hemiola/unstable/storage/manifest.h"

#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/io/safetensors.h"

namespace hemiola {
namespace {

const std::string kManifestError = "m.json is not a valid manifest: ";

Manifest example() {
  Manifest m;
  m.job = "a \"job\"";
  m.model = "kge";
  m.settings = {{"model.dim", "8"}, {"model.scorer", "complex"}};
  m.facts = {{"mean", 3.25}};
  m.tables = {{"entities",
               5,
               16,
               1,
               {{"entity", 5}},
               {"names.entities.txt", 30, 77},
               {{{"entities.0.safetensors", 300, 4'000'000'000}, 3},
                {{"entities.1.safetensors", 200, 5}, 2}}},
              {"relations", 1, 16, 0, {}, {}, {{{"relations.0.safetensors", 100, 9}, 1}}}};
  m.known = {"known.txt", 7, 1};
  return m;
}

Manifest example_checkpoint() {
  Manifest m = example();
  m.sequence = 7;
  m.scheme = "essp(3)";
  m.seed = 9'000'000'000'000'000'001U;
  m.data = UINT64_MAX;
  for (uint32_t pass = 0; pass < 4; ++pass) {
    m.progress_log->close(pass, {{0.1 * pass, 5}, {1e-9}, 1.0 / (3 + pass)});
  }
  m.progress_log->add(4, {7, {0.25, 100}});
  m.clock = 1234;
  m.nodes = 2;
  m.workers = 3;
  m.examples = 272'115;
  m.epochs = {{1, 0.25, 0.5, 1.0 / 3, 272'115, {{"mrr", 0.1}, {"hits@1", 0.05}}, std::nullopt},
              {2, 0.5, 1.5, 0.3, 272'115, {}, 1e-7}};
  return m;
}

std::string refusal(const std::string& text) {
  return test::error_of([&] { parse_manifest(text, "m.json"); });
}

std::string error_after_replacing(const std::string& from, const std::string& to) {
  std::string text = first_version(to_json(example()));
  const size_t at = text.find(from);
  EXPECT_NE(at, text.npos) << from;
  return refusal(text.replace(at, from.size(), to));
}

TEST(Manifest, Manifests_of_models_and_checkpoints_survive_a_round_trip) {
  for (const Manifest& m : {example(), example_checkpoint()}) {
    const Manifest read = parse_manifest(to_json(m), "m.json");
    EXPECT_EQ(to_json(read), to_json(m));
    EXPECT_EQ(read.tables, m.tables);
    EXPECT_EQ(read.seed, m.seed);
    EXPECT_EQ(read.data, m.data);
    EXPECT_EQ(read.epoch(), m.epoch());
    EXPECT_EQ(read.progress_log->pass(), m.progress_log->pass());
    EXPECT_EQ(read.progress_log->done(), m.progress_log->done());
    EXPECT_EQ(read.progress_log->last_pass_ended(), m.progress_log->last_pass_ended());
  }
  const Manifest read = parse_manifest(to_json(example_checkpoint()), "m.json");
  EXPECT_EQ(read.epochs[0].loss, 1.0 / 3);
  EXPECT_EQ(read.progress_log->last_pass_ended(), 1.0 / 6);
  EXPECT_FALSE(read.epochs[0].spread);
  EXPECT_EQ(example().bytes(), 300U + 200 + 30 + 100 + 7);
}

std::string as_version_2(const Manifest& manifest) {
  std::string text = to_json(manifest);
  text.replace(text.find("\"version\": 3"), 12, "\"version\": 2");
  text.resize(text.rfind(",\n  \"checksum\""));
  const uint32_t sum = crc32(std::as_bytes(std::span(text)));
  return text + ",\n  \"checksum\": " + std::to_string(sum) + "\n}\n";
}

TEST(Manifest, A_checkpoint_of_version_2_is_refused_with_advice) {
  const std::string message = refusal(as_version_2(example_checkpoint()));
  EXPECT_NE(message.find("finish the run with the version"), message.npos) << message;
}

TEST(Manifest, Files_are_named_after_their_table_and_node) {
  EXPECT_EQ(shard_name("entities", 12), "entities.12.safetensors");
  EXPECT_EQ(names_file_name("entities"), "names.entities.txt");
}

TEST(Manifest, A_checkpoint_of_averaged_models_lists_one_replica_per_node_instead_of_shards) {
  Manifest m = example_checkpoint();
  m.averages = true;
  for (StoredTable& t : m.tables) t.shards.clear();
  EXPECT_EQ(refusal(to_json(m)), kManifestError + "`replicas` must have one entry per node");
  m.replicas = {{"workers.0.safetensors", 3, 1}, {"workers.1.safetensors", 4, 1}};
  EXPECT_EQ(parse_manifest(to_json(m), "m.json").replicas, m.replicas);
}

TEST(Manifest, The_shards_must_have_all_rows) {
  Manifest m = example_checkpoint();
  m.tables[0].shards.pop_back();
  EXPECT_EQ(refusal(to_json(m)),
            kManifestError + "table `entities` has 5 rows, but its shards have 3");
}

TEST(Manifest, A_metric_that_is_NaN_is_read_back_as_NaN) {
  Manifest m = example_checkpoint();
  m.epochs[0].metrics[0].value = std::numeric_limits<double>::quiet_NaN();
  EXPECT_TRUE(std::isnan(parse_manifest(to_json(m), "m.json").epochs[0].metrics[0].value));
}

TEST(Manifest, Every_changed_byte_and_every_truncation_is_detected) {
  const std::string good = to_json(example_checkpoint());
  for (size_t at = 0; at < good.size(); ++at) {
    std::string text = good;
    text[at] = static_cast<char>(text[at] ^ (1 << at % 8));
    EXPECT_NE(refusal(text), "no error") << at;
    EXPECT_NE(refusal(good.substr(0, at)), "no error") << at;
  }
}

TEST(Manifest, Each_kind_of_invalid_manifest_has_its_own_error_message) {
  EXPECT_EQ(refusal(first_version(to_json(example()))), "no error");
  EXPECT_EQ(error_after_replacing("\"hemiola model\"", "\"other\""),
            kManifestError + "its `format` is wrong");
  EXPECT_EQ(error_after_replacing("\"hemiola model\"", "\"hemiola checkpoint\""),
            "m.json was written by an earlier version: finish the run with the version of Hemiola "
            "that started it, or start without --resume");
  EXPECT_EQ(error_after_replacing("\"version\": 1", "\"version\": 5"),
            "m.json has format version 5; this program reads versions up to 4");
  EXPECT_EQ(error_after_replacing("\"version\": 1", "\"version\": 2"),
            kManifestError + "its checksum is missing");
  EXPECT_EQ(error_after_replacing("\"job\"", "\"jobs\""), kManifestError + "`job` is missing");
  EXPECT_EQ(error_after_replacing("\"model\": \"kge\"", "\"model\": 3"),
            kManifestError + "`model` is not a string");
  EXPECT_EQ(error_after_replacing("\"8\"", "8"),
            kManifestError + "`settings.model.dim` is not a string");
  EXPECT_EQ(error_after_replacing("3.25", "\"3\""),
            kManifestError + "`facts.mean` is not a number");
  EXPECT_EQ(error_after_replacing("\"rows\": 5", "\"rows\": 5.5"),
            kManifestError + "`rows` is not a non-negative integer");
  EXPECT_EQ(error_after_replacing("4000000000", "5000000000"),
            kManifestError + "`crc32` is too large");
  EXPECT_EQ(error_after_replacing("\"rows\": 5", "\"rows\": 6"),
            kManifestError +
                "table `entities` has a number of rows that differs from the sum over its `kinds`");
  EXPECT_EQ(error_after_replacing("\"relations\",\n      \"rows\": 1",
                                  "\"relations\",\n      \"rows\": 6"),
            kManifestError + "table `relations` has 6 rows, but its shards have 1");
  EXPECT_EQ(error_after_replacing("\"columns\": 16", "\"columns\": 0"),
            kManifestError + "table `entities` has no rows or no columns");
  EXPECT_EQ(error_after_replacing("\"relations\"", "\"entities\""),
            kManifestError + "it has table `entities` twice");
  for (const char* name : {"../x", "/x", ".x", "a/b", "", "a\\u0000b"}) {
    EXPECT_NE(error_after_replacing("\"names.entities.txt\"", "\"" + std::string(name) + "\"")
                  .find("is not the name of a file in the manifest's folder"),
              std::string::npos)
        << name;
  }
  Manifest empty = example();
  empty.tables.clear();
  EXPECT_EQ(refusal(to_json(empty)), kManifestError + "it has no tables");
  EXPECT_EQ(refusal("[]"), kManifestError + "its `format` is wrong");
  EXPECT_EQ(refusal("{"), kManifestError + "expected a key in quotes, at byte 1");
}

TEST(Manifest, A_damaged_text_without_a_checksum_is_refused_or_consistent) {
  const std::string good = first_version(to_json(example()));
  Random random(3);
  int refused = 0;
  for (int i = 0; i < 5'000; ++i) {
    std::string text = good;
    for (uint64_t n = 1 + random.below(3); n > 0; --n) {
      text[random.below(text.size())] =
          static_cast<char>(random.below(random.chance(0.5) ? 256 : 58));
    }
    const std::string message = test::error_of([&] {
      const std::string again = to_json(parse_manifest(text, "m.json"));
      EXPECT_EQ(to_json(parse_manifest(again, "m.json")), again);
    });
    EXPECT_EQ(message.find('\n'), message.npos);
    refused += message != "no error";
  }
  EXPECT_GT(refused, 1'000);
}

TEST(Manifest, Stored_tables_split_each_row_into_value_columns_and_state_columns) {
  const auto tables =
      stored_tables({{{{"a", 4, 6, 4, {}}, {{"user", 4}}, {}}, {{"b", 2, 3, 0, {}}, {}, {}}}});
  EXPECT_EQ(tables[0], (StoredTable{"a", 4, 4, 2, {{"user", 4}}, {}, {}}));
  EXPECT_EQ(tables[1], (StoredTable{"b", 2, 3, 0, {}, {}, {}}));
}

TEST(Manifest, A_model_of_version_2_is_refused_only_if_its_settings_have_old_names) {
  Manifest model = example();
  EXPECT_EQ(parse_manifest(as_version_2(model), "m.json").settings, model.settings);
  model.settings["train.rate"] = "0.1";
  const std::string message = refusal(as_version_2(model));
  EXPECT_NE(message.find("export the model with version 0.2"), message.npos) << message;
}

}  // namespace
}  // namespace hemiola
