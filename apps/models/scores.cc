#include "models/scores.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "data/tabular/examples.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola {

ScoreRequest with_gaps(const ScoreRequest& wanted, const Gaps& gaps) {
  ScoreRequest result = wanted;
  if (wanted.json) return result;
  result.write = [write = wanted.write, &gaps, lines = uint64_t{0},
                  next = size_t{0}](std::string_view text) mutable {
    for (size_t at = 0;; ++next) {
      const uint64_t gap = next < gaps.at.size() ? gaps.at[next] : UINT64_MAX;
      const size_t begin = at;
      for (; lines < gap && at < text.size(); ++lines) at = text.find('\n', at) + 1;
      write(text.substr(begin, at - begin));
      if (lines < gap) return;
      write("\n");
    }
  };
  return result;
}

std::string ScoreLines::header() const {
  std::string text;
  for (const std::string& column : columns_) text += (text.empty() ? "" : "\t") + column;
  return json_ ? "" : text + "\n";
}

void ScoreLines::begin(size_t column, std::string& to) const {
  if (json_) {
    to += (column == 0 ? "{\"" : ", \"") + columns_[column] + "\": ";
  } else if (column > 0) {
    to += '\t';
  }
}

void ScoreLines::add(std::string& to, std::initializer_list<float> scores) const {
  add_from(0, to, scores);
}

void ScoreLines::add(std::string& to, std::string_view word,
                     std::initializer_list<float> scores) const {
  begin(0, to);
  to += json_ ? to_text(Json(word)) : std::string(word);
  add_from(1, to, scores);
}

void ScoreLines::add_from(size_t column, std::string& to,
                          std::initializer_list<float> scores) const {
  HEMIOLA_CHECK(column + scores.size() == columns_.size());
  for (const float score : scores) {
    begin(column++, to);
    char text[32];
    if (score == std::round(score) && std::abs(score) < kLabelLimit) {
      to += std::to_string(static_cast<int32_t>(score));  // a class such as 100000 is not 1e+05
    } else if (std::isfinite(score)) {
      to.append(text, std::to_chars(text, text + sizeof text, score).ptr);
    } else {
      to += json_ ? "null" : "nan";
    }
  }
  to += json_ ? "}\n" : "\n";
}

std::vector<double> write_scores(size_t count, size_t examples_per_part, size_t sums,
                                 const ScoreRequest& wanted, const ScorePart& score) {
  constexpr size_t kPartsAtOnce = 64;
  std::vector<double> totals(sums);
  for (size_t first = 0; first < count; first += kPartsAtOnce * examples_per_part) {
    const size_t parts =
        std::min(kPartsAtOnce, (count - first + examples_per_part - 1) / examples_per_part);
    std::vector<std::string> lines(parts);
    std::vector<std::vector<double>> part_sums(parts, std::vector<double>(sums));
    wanted.run(parts, [&](size_t part) {
      const size_t begin = first + part * examples_per_part;
      score(begin, std::min(count, begin + examples_per_part), lines[part], part_sums[part]);
    });
    for (size_t part = 0; part < parts; ++part) {
      wanted.write(lines[part]);
      for (size_t i = 0; i < sums; ++i) totals[i] += part_sums[part][i];
    }
  }
  return totals;
}

}  // namespace hemiola
