#include "cli/predict.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"
#include "data/files/thread_runner.h"
#include "hemiola/events.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {
namespace {

constexpr std::string_view kFromInput = "-";
constexpr const char* kRankScore = "rank_score";

std::vector<std::string> split_fields(const std::string& text, char separator) {
  std::vector<std::string> fields;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(separator, at), text.size());
    // Consecutive spaces count as one separator, but consecutive tabs enclose an empty name.
    if (end > at || separator == '\t') fields.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  return fields;
}

// Scores have the precision of a float, so this keeps only the digits that a float needs.
Json json_score(double score) {
  char text[32];
  const char* end = std::to_chars(text, text + sizeof text, static_cast<float>(score)).ptr;
  double shown = score;
  std::from_chars(text, end, shown);
  return shown;
}

std::string padded_column(const std::string& text) {
  constexpr size_t kWidth = 10;
  return std::string(kWidth - std::min(kWidth, text.size()), ' ') + text + "  ";
}

std::string padded_column(double score) { return padded_column(fmt::format("{:.4f}", score)); }

// One option of a query, such as --user, and its argument.
struct QueryPart {
  std::string option;
  std::string text;
};

std::vector<QueryPart> parts_of(const PredictOptions& o) {
  std::vector<QueryPart> parts;
  const auto add = [&](const char* option, const std::optional<std::string>& text) {
    if (text) parts.push_back({option, *text});
  };
  add("near", o.near);
  add("analogy", o.analogy);
  add("head", o.head);
  add("relation", o.relation);
  add("tail", o.tail);
  add("user", o.user);
  add("item", o.item);
  add("topic", o.topic);
  return parts;
}

// Filtered ranks in a knowledge graph count a true fact as a wrong answer if the filter does not
// know it, so the user is warned when the model was trained without validation facts.
bool lacks_validation_facts(const ModelReader& model) {
  const auto& settings = model.manifest().settings;
  const auto valid = settings.find("data.valid");
  return model.manifest().model == "kge" && (valid == settings.end() || valid->second.empty());
}

class PredictCommand {
 public:
  PredictCommand(const PredictOptions& options, std::istream& in, std::ostream& out,
                 std::ostream& errors)
      : options_(options), in_(in), out_(out), errors_(errors), parts_(parts_of(options)) {}

  int run() {
    check(options_);
    const ModelReader model(options_.folder);
    if (!options_.input.empty()) return score_input(model);
    const auto predictor = predictor_for(options_, model);
    const auto comes_from_input = [](const QueryPart& p) { return p.text == kFromInput; };
    fields_per_line_ =
        static_cast<size_t>(std::count_if(parts_.begin(), parts_.end(), comes_from_input));
    if (fields_per_line_ > 0) return answer_lines(*predictor);
    print_answers(parts_, answer(*predictor, parts_), predictor->score_name());
    return 0;
  }

 private:
  int score_input(const ModelReader& model) {
    const bool is_stream = options_.input == kFromInput;
    const ScoredFile scored = scores_of(model, is_stream ? "/dev/stdin" : options_.input);
    if (!out_.flush()) throw Error("cannot write the scores: the output is full or closed");
    const std::string source = is_stream ? " of standard input" : " of " + options_.input;
    if (!scored.quality.empty()) {
      errors_ << human_count(static_cast<double>(scored.evaluated)) << " " << scored.examples
              << source << ":" << metrics_text(scored.quality) << "\n";
    }
    if (scored.unlabelled > 0) {
      errors_ << "not evaluated: " << human_count(static_cast<double>(scored.unlabelled))
              << (scored.unlabelled == 1 ? " line" : " lines") << source
              << ", with labels that are " << (scored.label.empty() ? "missing or " : "")
              << "unknown to the model" << (scored.label.empty() ? "" : ": " + scored.label)
              << "\n";
    }
    if (scored.unscored > 0) {
      // Only models of users and items have a baseline prediction (models/user_items.h).
      const bool has_baseline = scored.examples == "ratings" || scored.examples == "clicks";
      errors_ << (has_baseline ? "used the baseline prediction for " : "no score for ")
              << human_count(static_cast<double>(scored.unscored))
              << (scored.unscored == 1 ? " line" : " lines") << source
              << "; first case: " << scored.first_unscored_reason << "\n";
    }
    if (!scored.note.empty()) errors_ << scored.note << "\n";
    if (!scored.quality.empty() && options_.facts.empty() && lacks_validation_facts(model)) {
      errors_ << "the ranks filter out only the facts of this input and those that the model was "
                 "given; if there is a validation set, pass it with --facts, or the MRR will be "
                 "too low\n";
    }
    return 0;
  }

  ScoredFile scores_of(const ModelReader& model, const std::string& path) {
    const uint32_t threads = std::max(1U, std::thread::hardware_concurrency());
    std::vector<std::string> known_facts;
    if (!options_.facts.empty()) known_facts.push_back(options_.facts);
    try {
      return score_file(model, {.path = path,
                                .json = options_.json,
                                .run = thread_runner(threads),
                                .write = [&](std::string_view lines) { out_ << lines; },
                                .known_facts = known_facts});
    } catch (const Error& error) {
      std::string text = error.what();
      // Drop the advice to skip bad lines, because every input line must get a score.
      if (text.ends_with(kSkipBad)) text.resize(text.size() - kSkipBad.size());
      throw Error(text);
    }
  }

  std::vector<Answer> answer(Predictor& predictor, const std::vector<QueryPart>& parts) const {
    std::vector<std::string> texts;
    for (const QueryPart& p : parts) texts.push_back(p.text);
    return predictor.answer(texts, options_.top);
  }

  int answer_lines(Predictor& predictor) {
    int status = 0;
    std::string line;
    for (uint64_t number = 1; std::getline(in_, line); ++number) {
      if (line.ends_with('\r')) line.pop_back();
      if (line.empty()) continue;
      try {
        const auto parts = parts_for_line(line);
        print_answers(parts, answer(predictor, parts), predictor.score_name());
      } catch (const Error& error) {
        errors_ << "hemiola: line " << number << ": " << error.what() << "\n";
        if (options_.json) print_error(line, error.what());
        status = 1;
      }
      if (!out_.flush()) throw Error("cannot write the answers: the output is full or closed");
    }
    return status;
  }

  // Returns the query with each `-` replaced by the next field of the line.
  std::vector<QueryPart> parts_for_line(const std::string& line) const {
    const char separator = line.find('\t') != line.npos ? '\t' : ' ';
    const auto fields = fields_per_line_ == 1 ? std::vector{line} : split_fields(line, separator);
    std::vector<QueryPart> parts = parts_;
    std::string wanted;
    size_t next = 0;
    for (QueryPart& p : parts) {
      if (p.text != kFromInput) continue;
      if (next < fields.size()) p.text = fields[next];
      ++next;
      wanted += (wanted.empty() ? "" : " and ") + p.option;
    }
    if (next != fields.size()) {
      throw Error("expected " + wanted + ", separated by a tab, found " + shown(line));
    }
    return parts;
  }

  void print_answers(const std::vector<QueryPart>& parts, const std::vector<Answer>& answers,
                     const std::string& score_label) {
    if (options_.json) {
      Json::Object json;
      for (const QueryPart& p : parts) json.emplace_back(p.option, p.text);
      Json::Array list;
      for (const Answer& a : answers) {
        Json::Object entry{{"name", a.name}, {score_label, json_score(a.score)}};
        if (a.rank_score) entry.emplace_back(kRankScore, json_score(*a.rank_score));
        list.push_back(std::move(entry));
      }
      json.emplace_back("answers", std::move(list));
      out_ << to_text(std::move(json), fields_per_line_ > 0 ? 0 : 2) << "\n";
      return;
    }
    if (fields_per_line_ > 0) {
      for (size_t i = 0; i < parts.size(); ++i) out_ << (i > 0 ? "\t" : "") << parts[i].text;
      out_ << "\n";
    } else if (!options_.item && !answers.empty()) {
      if (answers[0].rank_score) out_ << padded_column(kRankScore);
      out_ << padded_column(score_label) << "name\n";
    }
    for (const Answer& a : answers) {
      if (a.rank_score) out_ << padded_column(*a.rank_score);
      out_ << padded_column(a.score) << a.name << "\n";
    }
  }

  void print_error(const std::string& line, const std::string& error) {
    out_ << to_text(Json::Object{{"line", line}, {"error", error}}) << "\n";
  }

  const PredictOptions& options_;
  std::istream& in_;
  std::ostream& out_;
  std::ostream& errors_;
  const std::vector<QueryPart> parts_;
  size_t fields_per_line_ = 0;  // 0 if no queries are read from the input
};

}  // namespace

int predict(const PredictOptions& options, std::istream& in, std::ostream& out,
            std::ostream& errors) {
  return PredictCommand(options, in, out, errors).run();
}

}  // namespace hemiola
