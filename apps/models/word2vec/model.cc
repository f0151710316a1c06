// model.kind = "word2vec": its settings and its data.
#include "data/hold_out.h"
#include "data/memory_data.h"
#include "data/ratings/keep_names.h"
#include "data/text/text.h"
#include "data/text/word_eval.h"
#include "hemiola/unstable/core/text/human.h"
#include "models/descent.h"
#include "models/list.h"
#include "models/word2vec/kernels.h"
#include "models/word2vec/word2vec.h"

namespace hemiola {
namespace {

// A text, and the questions that evaluate its word vectors.
struct LoadedText {
  Corpus corpus;
  Analogies analogies;
  std::vector<Similarities> similarities;
  uint32_t kept = 0;  // words of the resumed run that are not in this text

  std::string description() const {
    std::string text = human_count(corpus.words_read) + " words, " +
                       human_count(corpus.tokens.size() + corpus.held_tokens.size()) +
                       " of them in the vocabulary; " + human_count(corpus.words.size()) +
                       " distinct words" + kept_text(kept, "words", "sentence");
    const size_t questions = analogies.semantic.size() + analogies.syntactic.size();
    uint64_t unknown = analogies.unknown;
    if (questions + unknown > 0) text += ", " + human_count(questions) + " analogies";
    for (const Similarities& s : similarities) {
      text += ", " + human_count(s.scores.size()) + " pairs of " + s.name;
      unknown += s.unknown;
    }
    return unknown == 0 ? text
                        : text + "; " + human_count(unknown) + " with unknown words are left out";
  }

  // Empty if there is something to evaluate on, because the names of the metrics say what it is.
  std::string evaluated_on() const {
    const bool has_questions =
        !analogies.semantic.empty() || !analogies.syntactic.empty() || !similarities.empty();
    return has_questions || corpus.held_tokens.size() > 0 ? "" : kTrainingDataText;
  }

  Word2VecData data() const {
    Word2VecData data{corpus.tokens, corpus.sentence_ends, corpus.counts, {}};
    data.held_tokens = corpus.held_tokens, data.held_ends = corpus.held_ends;
    data.questions.semantic = analogies.semantic;
    data.questions.syntactic = analogies.syntactic;
    for (const Similarities& s : similarities) {
      data.questions.similarity.push_back({s.name, s.pairs, s.scores});
    }
    return data;
  }
};

// Normalises the words of a query as the training text was normalised (data.words = "plain").
class PlainWordPredictor final : public Predictor {
 public:
  explicit PlainWordPredictor(std::unique_ptr<Predictor> words) : words_(std::move(words)) {}

  const char* score_name() const override { return words_->score_name(); }
  std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) override {
    std::vector<std::string> plain(parts.begin(), parts.end());
    for (std::string& part : plain) {
      if (std::string words = plain_words(part); !words.empty()) part = std::move(words);
    }
    return words_->answer(plain, top);
  }

 private:
  const std::unique_ptr<Predictor> words_;
};

class Word2VecModel final : public Model {
 public:
  DataForm form() const override { return DataForm::text; }
  bool gains_from_intents() const override { return true; }

  void declare(Settings& s, const DataOptions&) override {
    using Sharing = Word2VecOptions::Sharing;
    Word2VecOptions& o = options_;
    const char* const text = "data.kind=text";
    s.add("data.min_count", text_.min_count, "words that occur fewer times than this are dropped")
        .from(1)
        .only(text);
    s.add("data.words", text_.spelling, {{"as_is", Spelling::as_is}, {"plain", Spelling::plain}},
          "plain: convert words to lower case and strip surrounding punctuation")
        .only(text);
    s.add("data.analogies", analogies_, "file of analogies `a b c d`: a is to b as c is to d")
        .only(text)
        .path();
    s.add("data.similarity", similarity_,
          "files of `word word score`: a comma-separated list or a glob pattern")
        .only(text)
        .path(true);
    s.add("model.dim", o.dim, "dimension of the word vectors").from(1, Word2VecOptions::kMaxDim);
    s.add("model.negatives", o.negatives, "negative samples per pair of words")
        .from(1, kWord2VecMaxWidth - 1);
    s.add("model.sharing", o.sharing, {{"own", Sharing::own}, {"window", Sharing::window}},
          "negative samples are drawn for each pair, or shared by a window");
    s.add("model.window", o.window, "maximum number of context words on each side")
        .from(1, UINT8_MAX);
    s.add("model.power", o.power,
          "negatives are sampled in proportion to the word count raised to this power")
        .from(0, 4);
    s.add("model.subsample", o.subsample,
          "threshold for subsampling frequent words, as a share of the text; 0: none")
        .from(0, 1);
    s.add("model.analogy_words", o.analogy_words,
          "analogies are evaluated among this many of the most frequent words")
        .from(4);
    declare_batch(s, o.batch).from(1, Word2VecOptions::kMaxBatch);
    declare_rate(s, o.rate);
    s.add("train.final_rate_share", o.rate_end,
          "the learning rate decays linearly to this fraction of its initial value")
        .from(0, 1);
    declare_lookahead(s, o.lookahead).from(0, Word2VecOptions::kMaxLookahead);
  }

  // The learning rate falls over the whole run, so the number of epochs must be known.
  uint32_t default_epochs() const override { return 5; }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    auto text = std::make_shared<LoadedText>();
    const TextOptions text_options{text_.min_count, data.hold_out, text_.spelling};
    uint64_t digest =
        read_cached(shape.cache, cache_source_of_job(data), run, text->corpus,
                    [&](Corpus& corpus, const Runner& r) {
                      if (!data.memory)
                        return read_text(listed_files(data.train), text_options, r, corpus);
                      corpus = std::move(data.memory->text);
                      read_text({}, text_options, r, corpus);
                    });
    text->kept = keep_names(shape.inherited.rows(0), "", text->corpus.words, digest);
    text->corpus.counts.resize(text->corpus.words.size());
    const Dictionary& words = text->corpus.words;
    if (!analogies_.empty()) text->analogies = read_analogies(analogies_, words);
    if (!similarity_.empty()) {
      for (const std::string& path : listed_files(similarity_)) {
        text->similarities.push_back(read_similarities(path, words));
      }
    }
    Word2VecOptions options = options_;
    options.seed = shape.seed;
    options.parallelism = shape.parallelism;
    options.workers = shape.workers;
    options.epochs = shape.epochs;
    return {text,
            std::make_unique<Word2VecTask>(text->data(), options),
            text->description(),
            {names_of(words), names_of(words)},
            text->evaluated_on(),
            digest,
            memory_limit(
                shape.cache, [set = &text->corpus](DataFields& f) { f("tokens", set->tokens); },
                text->corpus.tokens.size())};
  }

  std::unique_ptr<Predictor> predictor(const DataOptions& data, const PredictOptions& question,
                                       const ModelReader& model) const override {
    auto answers = Model::predictor(data, question, model);
    if (text_.spelling == Spelling::as_is) return answers;
    return std::make_unique<PlainWordPredictor>(std::move(answers));
  }

 private:
  Word2VecOptions options_;
  TextOptions text_;
  std::string analogies_, similarity_;
};

}  // namespace

std::unique_ptr<Model> word2vec_model() { return std::make_unique<Word2VecModel>(); }

}  // namespace hemiola
