#include "cli/predict.h"

#include <gtest/gtest.h>

#include <cmath>
#include <complex>
#include <set>
#include <sstream>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {
namespace {

class Predict : public testing::Test {
 protected:
  void save(const std::string& kind, const std::vector<TestTable>& tables,
            std::map<std::string, double> facts = {},
            std::map<std::string, std::string> settings = {}) {
    Manifest manifest;
    manifest.model = kind;
    manifest.facts = std::move(facts);
    manifest.settings = std::move(settings);
    save_model(folder.path("run/model"), manifest, tables, 2);
  }
  void save_words() {
    save("word2vec", {{"input",
                       {{1, 0}, {10, 1}, {0, 1}, {1, 1}, {-1, 0}, {0, 0}},
                       {"east", "nearly east", "north", "northeast", "west", "nowhere"}}});
  }

  std::string output_of(PredictOptions options, const std::string& input = "") {
    options.folder = folder.path("run");
    std::istringstream in(input);
    std::ostringstream out, err;
    status = predict(options, in, out, err);
    error_output = err.str();
    return out.str();
  }
  std::string rejection_of(const PredictOptions& options) {
    return test::error_of([&] { output_of(options); });
  }
  std::vector<std::pair<std::string, double>> answers(PredictOptions options) {
    options.json = true;
    const std::string text = output_of(options);
    std::vector<std::pair<std::string, double>> found;
    const Json json = parse_json(text, "answers");
    for (const Json& a : *json.find("answers")->array()) {
      found.emplace_back(*a.find("name")->text(), *a.object()->at(1).second.number());
    }
    return found;
  }

  const test::TempFolder folder;
  int status = 0;
  std::string error_output;
};

TEST_F(Predict, The_nearest_rows_are_ranked_by_cosine_similarity) {
  save_words();
  EXPECT_EQ(
      output_of({.near = "east", .top = 3}),
      "    cosine  name\n    0.9950  nearly east\n    0.7071  northeast\n    0.0000  north\n");
  const auto all = answers({.near = "east"});
  ASSERT_EQ(all.size(), 5U);  // all rows except "east" itself
  EXPECT_EQ(all[4], (std::pair<std::string, double>("west", -1)));
  EXPECT_EQ(answers({.near = "nowhere"})[0].second, 0);
}

TEST_F(Predict, An_analogy_leaves_out_its_own_words) {
  save_words();
  // East to northeast is a turn to the left; from north it leads towards west.
  const auto found = answers({.analogy = "east northeast north"});
  ASSERT_EQ(found.size(), 3U);
  EXPECT_EQ(found[0].first, "west");
  const double root = std::sqrt(0.5);
  const double length = std::hypot(root - 1, 1 + root);
  EXPECT_NEAR(found[0].second, (1 - root) / length, 1e-6);
  EXPECT_EQ(answers({.analogy = "nearly east\teast\tnorth"}).size(), 3U);
  EXPECT_EQ(rejection_of({.analogy = "east north"}),
            "an analogy is three names, such as \"man king woman\" (separated by tabs if names "
            "contain spaces), but there are 2 in \"east north\"");
}

TEST_F(Predict, JSON_output_includes_the_query_and_the_name_of_the_score) {
  save_words();
  EXPECT_EQ(output_of({.near = "north", .top = 1, .json = true}),
            "{\n  \"near\": \"north\",\n  \"answers\": [\n    {\"name\": \"northeast\", "
            "\"cosine\": 0.70710677}\n  ]\n}\n");
}

TEST_F(Predict, Each_input_line_is_a_query_and_a_bad_line_does_not_stop_the_rest) {
  save_words();
  EXPECT_EQ(output_of({.near = "-", .top = 1}, "east\n\nnearly east\r\n"),
            "east\n    0.9950  nearly east\nnearly east\n    0.9950  east\n");
  EXPECT_EQ(status, 0);
  EXPECT_EQ(output_of({.near = "-", .top = 1, .json = true}, "east\nup\nnorth"),
            "{\"near\": \"east\", \"answers\": [{\"name\": \"nearly east\", \"cosine\": "
            "0.9950372}]}\n"
            "{\"line\": \"up\", \"error\": \"no row of table `input` is called `up`\"}\n"
            "{\"near\": \"north\", \"answers\": [{\"name\": \"northeast\", \"cosine\": "
            "0.70710677}]}\n");
  EXPECT_EQ(status, 1);
  EXPECT_EQ(error_output, "hemiola: line 2: no row of table `input` is called `up`\n");
}

TEST_F(Predict, A_rating_is_the_sum_of_the_mean_the_biases_and_the_dot_product) {
  save("mf", {{"factors", {{1, 2, 0.5f}, {0, 1, 0}, {3, 1, -1}, {0, 0, 0.25f}, {9, 9, 9}}, {}, 1}},
       {{"users", 2}, {"items", 3}, {"factors", 2}, {"biases", 1}, {"mean", 3}});
  const auto one = answers({.user = "0", .item = "0"});
  ASSERT_EQ(one.size(), 1U);
  EXPECT_EQ(one[0], (std::pair<std::string, double>("item 0", 3 + 0.5 - 1 + 5)));
  const auto best = answers({.user = "1", .top = 2});
  ASSERT_EQ(best.size(), 2U);
  EXPECT_EQ(best[0], (std::pair<std::string, double>("item 2", 3 + 9 + 9)));
  EXPECT_EQ(best[1], (std::pair<std::string, double>("item 1", 3.25)));
  // Items are compared with items only, by their factors without the bias.
  const auto near = answers({.near = "item 0"});
  ASSERT_EQ(near.size(), 2U);
  EXPECT_EQ(near[0].first, "item 2");
  EXPECT_NEAR(near[0].second, 36 / (std::sqrt(10) * std::sqrt(162)), 1e-6);
  EXPECT_EQ(output_of({.user = "-", .item = "-", .json = true}, "0\t0\n1 1\n"),
            "{\"user\": \"0\", \"item\": \"0\", \"answers\": [{\"name\": \"item 0\", \"rating\": "
            "7.5}]}\n{\"user\": \"1\", \"item\": \"1\", \"answers\": [{\"name\": \"item 1\", "
            "\"rating\": 3.25}]}\n");
  output_of({.user = "-", .item = "-"}, "0\n0\t0\t0\n");
  EXPECT_EQ(error_output,
            "hemiola: line 1: expected user and item, separated by a tab, found `0`\n"
            "hemiola: line 2: expected user and item, separated by a tab, found `0 0 0`\n");
}

TEST_F(Predict, Users_and_items_are_asked_for_by_their_ids) {
  save("mf",
       {{"factors",
         {{1, 2}, {0, 1}, {3, 1}, {0, 2}},
         {"user ann", "user 7", "item dune", "item 7"}}},
       {{"users", 2}, {"items", 2}, {"factors", 2}, {"biases", 0}, {"mean", 3}});
  const auto best = answers({.user = "ann"});
  ASSERT_EQ(best.size(), 2U);
  EXPECT_EQ(best[0], (std::pair<std::string, double>("item dune", 8)));
  EXPECT_EQ(best[1], (std::pair<std::string, double>("item 7", 7)));
  EXPECT_EQ(answers({.user = "7", .item = "dune"})[0].second, 4);
  EXPECT_EQ(answers({.near = "dune"})[0].first, "item 7");
  EXPECT_EQ(rejection_of({.user = "anne"}),
            "no user anne in the training data; similar names: `user ann`");
}

TEST_F(Predict, Predictions_for_a_file_go_to_stdout_and_their_quality_to_stderr) {
  save("mf", {{"factors", {{1}, {0}, {3}}, {}}},
       {{"users", 2}, {"items", 1}, {"factors", 1}, {"biases", 0}, {"mean", 3}});
  const std::string file = folder.write("new.csv", "0,0,5\n1,0,3\n1,7,3\n");
  EXPECT_EQ(output_of({.input = file}), "6\n3\n3\n");
  EXPECT_EQ(status, 0);
  EXPECT_EQ(error_output, "3 ratings of " + file +
                              ":  rmse 0.57735\nused the baseline prediction for 1 line of " +
                              file + "; first case: no item 7 in the training data\n");
}

// ---- links: each scorer against its formula ------------------------------------------------

using Row = std::vector<float>;
using Number = std::complex<double>;

Number at(const Row& row, size_t i) { return {row[i], row[i + row.size() / 2]}; }

double formula(const std::string& scorer, int norm, const Row& h, const Row& r, const Row& t) {
  double sum = 0, squares = 0;
  const size_t half = h.size() / 2;
  if (scorer == "complex") {
    for (size_t i = 0; i < half; ++i) sum += (at(h, i) * at(r, i) * std::conj(at(t, i))).real();
    return sum;
  }
  if (scorer == "rotate") {
    for (size_t i = 0; i < half; ++i) {
      const double difference =
          std::abs(at(h, i) * std::polar(1.0, static_cast<double>(r[i])) - at(t, i));
      sum += difference, squares += difference * difference;
    }
    return norm == 1 ? -sum : -std::sqrt(squares);
  }
  for (size_t i = 0; i < h.size(); ++i) {
    const double difference = scorer == "transe" ? h[i] + r[i] - t[i] : 0;
    if (scorer == "distmult") sum += static_cast<double>(h[i]) * r[i] * t[i];
    for (size_t j = 0; scorer == "rescal" && j < h.size(); ++j) {
      sum += static_cast<double>(h[i]) * r[i * h.size() + j] * t[j];
    }
    squares += difference * difference, sum -= scorer == "transe" ? std::fabs(difference) : 0;
  }
  return scorer == "transe" && norm == 2 ? -std::sqrt(squares) : sum;
}

class PredictLinks : public Predict {
 protected:
  static constexpr uint32_t kEntities = 9, kRelations = 3, kDim = 6;

  void save_links(const std::string& scorer, int norm, bool reciprocal) {
    Random random(7);
    const auto rows = [&](uint32_t count, uint32_t columns) {
      std::vector<Row> list(count, Row(columns));
      for (Row& row : list) {
        for (float& v : row) v = static_cast<float>(random.normal());
      }
      return list;
    };
    const bool complex = scorer == "complex" || scorer == "rotate";
    const uint32_t width = complex ? 2 * kDim : kDim;
    entities = {"entities", rows(kEntities, width), {}, width};
    relations = {"relations",
                 rows(kRelations * (reciprocal ? 2 : 1), scorer == "rotate"   ? kDim
                                                         : scorer == "rescal" ? kDim * kDim
                                                                              : width),
                 {}};
    for (uint32_t e = 0; e < kEntities; ++e) entities.names.push_back("e" + std::to_string(e));
    for (uint32_t r = 0; r < relations.rows.size(); ++r) {
      relations.names.push_back(r < kRelations ? "r" + std::to_string(r) : "");
    }
    save("kge", {entities, relations}, {},
         {{"model.scorer", scorer},
          {"model.dim", std::to_string(kDim)},
          {"data.train", "none.txt"},
          {"model.norm", std::to_string(norm)},
          {"model.reciprocal", reciprocal ? "true" : "false"}});
  }

  TestTable entities, relations;
};

TEST_F(PredictLinks, Every_scorer_ranks_by_its_formula) {
  for (const std::string scorer : {"complex", "distmult", "transe", "rotate", "rescal"}) {
    for (const int norm : {1, 2}) {
      for (const bool reciprocal : {false, true}) {
        save_links(scorer, norm, reciprocal);
        const Row &from = entities.rows[4], &forward = relations.rows[1];
        const Row& back = reciprocal ? relations.rows[kRelations + 1] : forward;
        const auto tails = answers({.head = "e4", .relation = "r1"});
        const auto heads = answers({.relation = "r1", .tail = "e4"});
        ASSERT_EQ(tails.size(), kEntities);
        ASSERT_EQ(heads.size(), kEntities);
        for (uint32_t i = 0; i < kEntities; ++i) {
          const Row& tail = entities.rows[std::stoul(tails[i].first.substr(1))];
          const Row& head = entities.rows[std::stoul(heads[i].first.substr(1))];
          EXPECT_NEAR(tails[i].second, formula(scorer, norm, from, forward, tail), 1e-4) << scorer;
          EXPECT_NEAR(heads[i].second,
                      reciprocal ? formula(scorer, norm, from, back, head)
                                 : formula(scorer, norm, head, back, from),
                      1e-4)
              << scorer;
          if (i == 0) continue;
          EXPECT_LE(tails[i].second, tails[i - 1].second);
          EXPECT_LE(heads[i].second, heads[i - 1].second);
        }
      }
    }
  }
}

TEST_F(PredictLinks, Known_facts_are_left_out_on_request) {
  save_links("complex", 1, true);
  folder.write("known.txt", "e4\tr1\te2\ne4\tr1\te7\ne3\tr1\te4\nstranger\tr1\te4\ne4\tr9\te1\n");
  const auto names = [&](PredictOptions options) {
    options.only_new = true;
    options.facts = folder.path("known.txt");
    std::set<std::string> found;
    for (const auto& [name, score] : answers(options)) found.insert(name);
    return found;
  };
  EXPECT_EQ(names({.head = "e4", .relation = "r1"}),
            (std::set<std::string>{"e0", "e1", "e3", "e4", "e5", "e6", "e8"}));
  EXPECT_EQ(names({.relation = "r1", .tail = "e4"}),
            (std::set<std::string>{"e0", "e1", "e2", "e4", "e5", "e6", "e7", "e8"}));
  EXPECT_EQ(names({.head = "e4", .relation = "r2"}).size(), kEntities);
  PredictOptions without{.head = "e4", .relation = "r1"};
  without.only_new = true;
  EXPECT_EQ(rejection_of(without), "--new needs the known facts, but the model in " +
                                       folder.path("run/model") +
                                       " was saved without them; name a file with --facts");
  without.only_new = false;
  without.facts = "x";
  EXPECT_EQ(rejection_of(without), "--facts needs --new or --input too");
  PredictOptions near{.near = "e4"};
  near.only_new = true;
  EXPECT_EQ(rejection_of(near), "--new can only be used with --head, --relation and --tail");
}

TEST_F(PredictLinks, An_unknown_name_or_an_inverse_relation_is_reported) {
  save_links("distmult", 1, true);
  EXPECT_EQ(rejection_of({.head = "e44", .relation = "r1"}),
            "no row of table `entities` is called `e44`; similar names: `e4`");
  EXPECT_EQ(rejection_of({.head = "e4", .relation = "x"}),
            "no row of table `relations` is called `x`");
  EXPECT_EQ(rejection_of({.head = "e4", .relation = "#4"}),
            "`#4` is the inverse of a relation, which the model uses to predict heads; give the "
            "relation itself");
}

TEST_F(PredictLinks, A_manifest_that_does_not_fit_its_tables_is_reported) {
  save_links("distmult", 1, false);
  const std::string path = folder.path("run/model/manifest.json");
  const std::string good = first_version(folder.read("run/model/manifest.json"));
  const auto error_after_replacing = [&](const std::string& from, const std::string& to) {
    std::string text = good;
    text.replace(text.find(from), from.size(), to);
    folder.write("run/model/manifest.json", text);
    return rejection_of({.head = "e4", .relation = "r1"});
  };
  const std::string prefix = path + " is inconsistent: ";
  EXPECT_EQ(error_after_replacing("\"distmult\"", "\"tucker\""),
            prefix + "model.scorer is `tucker`");
  EXPECT_EQ(error_after_replacing("model.scorer", "model.other"),
            prefix + "`model.scorer` is missing");
  EXPECT_EQ(error_after_replacing("\"6\"", "\"six\""), prefix + "model.dim is `six`");
  EXPECT_EQ(error_after_replacing("\"6\"", "\"7\""),
            prefix + "the sizes of its tables do not match model.scorer and model.dim");
  EXPECT_EQ(error_after_replacing("\"relations\"", "\"others\""),
            "there is no table `relations` in " + folder.path("run/model") +
                "; its tables are `entities`, `others`");
}

TEST_F(Predict, Invalid_combinations_of_options_and_models_are_reported) {
  save_words();
  EXPECT_EQ(rejection_of({}).substr(0, 44), "specify what to predict: --near NAME, --anal");
  EXPECT_EQ(rejection_of({.near = "east", .analogy = "a b c"}),
            "give only one kind of query: --near, --analogy, --head/--relation/--tail, "
            "--user/--item, --topic or --input");
  EXPECT_EQ(rejection_of({.near = "east", .input = "x"}).substr(0, 27),
            "give only one kind of query");
  EXPECT_EQ(rejection_of({.input = "x"}), "--input needs a model that scores examples, but " +
                                              folder.path("run/model") +
                                              " holds one of kind word2vec");
  EXPECT_EQ(rejection_of({.head = "east", .relation = "r"}),
            "--head, --relation and --tail need a model of kind kge, but " +
                folder.path("run/model") + " holds one of kind word2vec");
  EXPECT_EQ(rejection_of({.user = "1"}), "--user and --item need a model of users and items, but " +
                                             folder.path("run/model") +
                                             " holds one of kind word2vec");
  EXPECT_EQ(rejection_of({.table = "output", .near = "east"}).substr(0, 26),
            "there is no table `output`");
  save("kge", {{"entities", {{1, 2}}, {"a"}}});
  EXPECT_EQ(rejection_of({.relation = "r"}), "--relation needs --head or --tail too");
  EXPECT_EQ(rejection_of({.head = "a"}), "--head and --tail need --relation too");
  EXPECT_EQ(rejection_of({.head = "a", .relation = "r", .tail = "a"}),
            "give only one of --head and --tail; the other is predicted");
  EXPECT_EQ(rejection_of({.table = "entities", .head = "a", .relation = "r"}),
            "--table can only be used with --near or --analogy");
  save("mf", {{"factors", {{1, 2}}, {}}});
  EXPECT_EQ(rejection_of({.item = "1"}), "--item needs --user too");
  EXPECT_EQ(rejection_of({.user = "1"}), folder.path("run/model/manifest.json") +
                                             " is inconsistent: `mean` is missing from `facts`");
  save("linear", {{"weights", {{1}, {2}}, {}}});
  EXPECT_EQ(rejection_of({.near = "1"}),
            "rows of table `weights` are single numbers, which have no directions to compare; "
            "choose another table with --table");
  save("dense", {{"features", {{1, 2}, {3, 4}}, {}}});
  EXPECT_EQ(rejection_of({.near = "1"}),
            folder.path("run/model") +
                " holds a model of kind dense, whose rows are layer weights and cannot be queried; "
                "use --input to classify a file of examples");
}

TEST_F(Predict, A_batch_of_queries_ends_when_the_output_is_closed) {
  save_words();
  std::istringstream in("east\nwest\n");
  std::ostream closed(nullptr);
  std::ostringstream errors;
  PredictOptions options{.folder = folder.path("run"), .near = "-"};
  EXPECT_THROW(predict(options, in, closed, errors), Error);
  EXPECT_EQ(in.peek(), 'w');
}

}  // namespace
}  // namespace hemiola
