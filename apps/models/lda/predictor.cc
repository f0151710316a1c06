#include "models/lda/predictor.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "data/text/documents.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "models/lda/shares.h"

namespace hemiola {
namespace {

struct SavedTopics {
  Matrix words;
  LdaPriors priors;
  std::vector<double> totals;

  explicit SavedTopics(const ModelReader& model)
      : words(model.values(model.table("words"))), totals(words.columns) {
    const Matrix saved = model.values(model.table("priors"));
    if (saved.rows != 1 || saved.columns != words.columns + 1) {
      manifest_contradicts(model, "`priors` and `words` have different numbers of topics");
    }
    priors = {{saved.row(0).begin(), saved.row(0).end() - 1}, saved.row(0).back()};
    for (uint32_t w = 0; w < words.rows; ++w) {
      for (uint32_t k = 0; k < words.columns; ++k) totals[k] += words.row(w)[k];
    }
  }
};

class TopicPredictor final : public Predictor {
 public:
  explicit TopicPredictor(const ModelReader& model)
      : saved_(model), labels_(model, model.table("words")) {}

  const char* score_name() const override { return "share"; }

  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override {
    if (parts[0] == "all") return all_topics(top);
    uint32_t topic = 0;
    if (parse_all(parts[0], topic) && topic < saved_.totals.size()) return words_of(topic, top);
    throw Error(fmt::format("there is no topic {}; write a number from 0 to {}, or all",
                            shown(parts[0]), saved_.totals.size() - 1));
  }

 private:
  std::vector<Answer> words_of(uint32_t topic, uint32_t top) const {
    std::vector<float> shares(saved_.words.rows);
    for (uint32_t w = 0; w < shares.size(); ++w) {
      const float count = saved_.words.row(w)[topic];
      shares[w] = count > 0 ? static_cast<float>(count / saved_.totals[topic]) : kLeftOut;
    }
    return best_rows(shares, 0, top, labels_);
  }

  std::vector<Answer> all_topics(uint32_t top) const {
    const double tokens = std::accumulate(saved_.totals.begin(), saved_.totals.end(), 0.0);
    std::vector<Answer> topics;
    for (uint32_t k = 0; k < saved_.totals.size(); ++k) {
      topics.push_back({fmt::format("{}:", k), saved_.totals[k] / tokens});
      for (const Answer& word : words_of(k, top)) topics.back().name += " " + word.name;
    }
    std::ranges::stable_sort(topics, std::greater(), &Answer::score);
    return topics;
  }

  const SavedTopics saved_;
  const RowLabels labels_;
};

void add_shares(std::string& lines, std::span<const float> shares, bool json) {
  if (json) lines += "{\"shares\": [";
  for (size_t k = 0; k < shares.size(); ++k) {
    if (k > 0) lines += json ? ", " : "\t";
    lines += number_text(shares[k]);
  }
  lines += json ? "]}\n" : "\n";
}

}  // namespace

std::unique_ptr<Predictor> topic_predictor(const ModelReader& model) {
  return std::make_unique<TopicPredictor>(model);
}

ScoredFile score_documents(const ModelReader& model, const ScoreRequest& wanted) {
  const SavedTopics saved(model);
  const Vocabulary vocabulary{model.names(model.table("words")), fact(model, "numbered") != 0,
                              fact(model, "first_word") != 0};
  const Documents documents = read_documents(wanted.path, vocabulary, wanted.run);
  const TopicShares shares(saved.priors, saved.totals, saved.words.rows,
                           [&](uint32_t w) { return saved.words.row(w); });
  enum : size_t { kLoss, kTokens, kEvaluated, kEmpty, kSums };
  const auto score = [&](size_t begin, size_t end, std::string& lines, std::span<double> sums) {
    for (size_t d = begin; d < end; ++d) {
      add_shares(lines, shares.infer(documents[d]), wanted.json);
      const LossSum loss = shares.completion_loss(documents[d]);
      sums[kLoss] += loss.sum, sums[kTokens] += loss.examples;
      sums[kEvaluated] += loss.examples > 0, sums[kEmpty] += documents[d].empty();
    }
  };
  const std::vector<double> sums = write_scores(documents.size(), 16, kSums, wanted, score);
  ScoredFile scored{.examples = "documents", .evaluated = static_cast<uint64_t>(sums[kEvaluated])};
  if (scored.evaluated > 0) scored.quality = TopicShares::quality({sums[kLoss], sums[kTokens]});
  if (sums[kEmpty] > 0) {
    scored.note =
        fmt::format("no known word in {} of the documents: their topic shares come from the prior",
                    static_cast<uint64_t>(sums[kEmpty]));
  }
  return scored;
}

}  // namespace hemiola
