#include "models/kge/defaults.h"

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// A setting whose default depends on the graph, and its valid range.
struct AutoSetting {
  const char* key;
  double least, most;
};

constexpr AutoSetting kDimSetting{"model.dim", 1, KgeOptions::kMaxDim};
constexpr AutoSetting kNegativesSetting{"model.negatives", 0, 1e6};
constexpr AutoSetting kN3Setting{"model.n3", 0, 1e6};
constexpr AutoSetting kDropoutSetting{"model.dropout", 0, 0.99};
constexpr AutoSetting kRateSetting{"train.learning_rate", 1e-12, 1e6};

template <class Number, const AutoSetting& setting>
KgeDefaults::Explicit<Number> parse_explicit(std::string_view text) {
  double number = 0;
  constexpr bool kWhole = std::is_integral_v<Number>;
  if (parse_all(text, number) && number >= setting.least && number <= setting.most &&
      (!kWhole || number == std::floor(number))) {
    return {static_cast<Number>(number)};
  }
  const auto bound = [](double value) { return number_text(static_cast<Number>(value)); };
  throw Error("`" + std::string(setting.key) + "` is " + std::string(text) +
              ", but must be \"auto\" or a " + (kWhole ? "whole " : "") + "number from " +
              bound(setting.least) + " to " + bound(setting.most));
}

float in_hundredths(double value) { return static_cast<float>(std::round(value * 100) / 100); }

// Computes the default settings for a graph. Each formula is bounded, so that neither cost nor
// regularisation becomes extreme on graphs unlike those on which it was measured.
KgeOptions options_for_graph(const GraphSize& graph, KgeOptions o) {
  const auto entities = static_cast<double>(std::max<uint64_t>(graph.entities, 1));
  const double density = std::max(1.0, static_cast<double>(graph.triples) / entities);
  o.dim = 128;
  o.negatives = 1000;
  o.n3 = o.dropout = 0;
  o.rate = o.default_rate();
  // The scores of transe and rotate are distances, which a penalty would only shrink.
  if (o.scorer == KgeScorer::transe || o.scorer == KgeScorer::rotate) return o;
  // The formulas were measured with the softmax loss, and the other losses have a different scale.
  if (o.loss != KgeLoss::softmax) return o;
  o.n3 = in_hundredths(std::clamp(0.2 / std::sqrt(density), 0.01, 0.15));
  if (o.optimizer == Optimizer::adagrad) o.rate = 0.2F;
  // A step of rescal costs the square of the dimension.
  if (o.scorer == KgeScorer::rescal) return o;
  o.dim = static_cast<uint32_t>(std::clamp(32 * std::ceil(std::sqrt(entities) / 32), 128.0, 256.0));
  o.dropout = in_hundredths(std::min(0.6 / density, 0.3));
  // Negatives that are drawn for each triple cost far more than shared ones.
  if (o.sharing == KgeSharing::shared) {
    o.negatives = static_cast<uint32_t>(std::min(50 * std::round(9 * std::sqrt(density)), 4000.0));
  }
  return o;
}

template <const AutoSetting& setting, class Number>
Number choose_value(Number by_rule, const KgeDefaults::Values& resumed,
                    KgeDefaults::Values& chosen) {
  const auto before = resumed.find(setting.key);
  const bool is_kept = before != resumed.end() && before->second != "auto";
  const Number value = is_kept ? parse_explicit<Number, setting>(before->second).value : by_rule;
  chosen[setting.key] = number_text(value);
  return value;
}

}  // namespace

void KgeDefaults::declare(Settings& s) {
  s.add(kNegativesSetting.key, negatives_, parse_explicit<uint32_t, kNegativesSetting>,
        "negative samples per query; 0: all entities; auto: more for a dense graph")
      .or_number();
  s.add(kN3Setting.key, n3_, parse_explicit<float, kN3Setting>,
        "weight of the N3 penalty (cubes of a triple's three vectors); auto: more for a sparse "
        "graph")
      .or_number();
  s.add(kDropoutSetting.key, dropout_, parse_explicit<float, kDropoutSetting>,
        "dropout on the query vectors; auto: more for a sparse graph")
      .or_number();
}

bool KgeDefaults::covers(std::string_view key) {
  const auto all = {kDimSetting, kNegativesSetting, kN3Setting, kDropoutSetting, kRateSetting};
  return std::ranges::any_of(all, [&](const AutoSetting& setting) { return key == setting.key; });
}

KgeDefaults::Values KgeDefaults::choose(const GraphSize& graph, const Values& resumed,
                                        KgeOptions& o) const {
  const KgeOptions rule = options_for_graph(graph, o);
  Values chosen;
  if (o.dim == 0) o.dim = choose_value<kDimSetting>(rule.dim, resumed, chosen);
  if (o.rate == 0) {
    // Earlier versions saved "auto" for a learning rate that did not depend on anything else.
    const float rate = resumed.empty() ? rule.rate : o.default_rate();
    o.rate = choose_value<kRateSetting>(rate, resumed, chosen);
  }
  o.negatives = negatives_ ? negatives_->value
                           : choose_value<kNegativesSetting>(rule.negatives, resumed, chosen);
  o.n3 = n3_ ? n3_->value : choose_value<kN3Setting>(rule.n3, resumed, chosen);
  o.dropout =
      dropout_ ? dropout_->value : choose_value<kDropoutSetting>(rule.dropout, resumed, chosen);
  return chosen;
}

}  // namespace hemiola
