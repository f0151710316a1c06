// model.kind = "lda": its settings and its data.
#include "hemiola/unstable/core/text/human.h"
#include "models/descent.h"
#include "models/lda/lda.h"
#include "models/lda/predictor.h"
#include "models/list.h"

namespace hemiola {
namespace {

std::string description_of(const DocumentSet& set) {
  const auto count = [](size_t n) { return human_count(static_cast<double>(n)); };
  return count(set.train.size()) + " documents with " + count(set.train.tokens.size()) +
         " tokens to train on, " + count(set.test.size()) + " to test; " +
         count(set.vocabulary.words.size()) + " different words";
}

class LdaModel final : public Model {
 public:
  DataForm form() const override { return DataForm::documents; }
  bool can_average() const override { return false; }
  bool is_exact() const override { return true; }
  void complete(DataOptions& data) override {
    has_no_test_data_ = data.test.empty() && data.hold_out == 0;
  }
  uint32_t default_epochs() const override { return has_no_test_data_ ? 300 : 0; }
  // An evaluation takes as long as an epoch, and one epoch changes little.
  uint32_t default_evaluate_every() const override { return 20; }

  void declare(Settings& s, const DataOptions&) override {
    const char* const bow = "data.kind=bow";
    s.add("data.vocab", document_options_.vocab,
          "vocabulary file with one word per line; it names the word ids of numbered input, or "
          "selects the words to keep from text")
        .only(bow)
        .path();
    s.add("data.min_count", document_options_.min_count,
          "words that occur fewer times than this are dropped from text input")
        .from(1)
        .only(bow);
    s.add("data.drop_common", document_options_.drop_common,
          "number of most frequent words to drop from text input")
        .only(bow);
    s.add("model.topics", options_.topics, "number of topics").from(1, LdaLayout::kMaxTopics);
    s.add("model.alpha", options_.alpha,
          "Dirichlet prior of a document's topics; auto: learnt for each topic")
        .from(1e-6, LdaPriors::kMax)
        .automatic();
    s.add("model.beta", options_.beta, "Dirichlet prior of a topic's words; auto: learnt")
        .from(1e-6, LdaPriors::kMax)
        .automatic();
    declare_batch(s, options_.batch);
    declare_lookahead(s, options_.lookahead);
  }

  std::vector<std::string> inherited_facts() const override { return {"corpus"}; }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    auto set = std::make_shared<DocumentSet>();
    DataOptions files = data;
    // The vocabulary is listed as a data file, so that a change to it also invalidates the cache.
    files.valid = document_options_.vocab;
    const uint64_t digest = read_cached(shape.cache, cache_source_of_job(files), run, *set,
                                        [&](DocumentSet& into, const Runner& r) {
                                          read_documents(data, document_options_, r, into);
                                        });
    if (set->train.tokens.size() == set->train.size()) {
      throw Error("no document of " + data.train +
                  " has more than one word, but topics are learnt from words that occur together; "
                  "write one document per line");
    }
    const Vocabulary& vocabulary = set->vocabulary;
    uint64_t hash = vocabulary.words.size();
    for (const uint32_t w : set->train.tokens) hash = hash * 0x9e3779b97f4a7c15 + w + 1;
    const auto corpus_hash = static_cast<double>(mix(hash) >> 24);
    const auto saved_hash = shape.inherited.facts.find("corpus");
    if (saved_hash != shape.inherited.facts.end() && saved_hash->second != corpus_hash) {
      throw Error("the checkpoint was trained on documents that differ from those in " +
                  data.train + "; resume with the same documents, or start without --resume");
    }
    LdaOptions options = options_;
    options.seed = shape.seed;
    options.workers = shape.workers;
    return {.data = set,
            .task = std::make_unique<LdaTask>(*set, options),
            .description = description_of(*set),
            .names = {names_of(vocabulary.words)},
            .evaluated_on = evaluated_on_text(set->test.size(), "documents"),
            .digest = digest,
            .facts = {{"corpus", corpus_hash},
                      {"numbered", vocabulary.numbered},
                      {"first_word", vocabulary.first}}};
  }

  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    return question.topic ? topic_predictor(model) : Model::predictor(data, question, model);
  }

  ScoredFile score(const DataOptions&, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    return score_documents(model, wanted);
  }

 private:
  LdaOptions options_;
  DocumentOptions document_options_;
  bool has_no_test_data_ = false;  // if so, early stopping is not possible
};

}  // namespace

std::unique_ptr<Model> lda_model() { return std::make_unique<LdaModel>(); }

}  // namespace hemiola
