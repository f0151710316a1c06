#include "models/schedule.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

bool read_factor(std::string_view text, float& factor) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  return parse_all(text, factor) && factor > 0 && factor <= 1;
}

}  // namespace

std::string Decay::name() const {
  if (cosine) return "cosine";
  if (every == 1) return number_text(factor);
  return "step(" + number_text(every) + ", " + number_text(factor) + ")";
}

Decay parse_decay(std::string_view text) {
  Decay decay;
  if (text == "cosine") return {.cosine = true};
  if (read_factor(text, decay.factor)) return decay;
  if (text.starts_with("step(") && text.ends_with(")")) {
    const std::string_view arguments = text.substr(5, text.size() - 6);
    const size_t comma = std::min(arguments.find(','), arguments.size());
    if (parse_all(arguments.substr(0, comma), decay.every) && decay.every > 0 &&
        read_factor(arguments.substr(std::min(comma + 1, arguments.size())), decay.factor)) {
      return decay;
    }
  }
  throw Error("`train.decay` is \"" + std::string(text) +
              "\", but must be a factor above 0 and at most 1, such as 0.9, or \"cosine\", or "
              "a factor that is applied every few epochs, such as \"step(30, 0.1)\"");
}

void RateSchedule::set_epochs(uint32_t run_epochs) {
  epochs = run_epochs;
  if (!decay.cosine || epochs > 0) return;
  throw Error(
      "train.decay = \"cosine\" needs train.epochs, because the learning rate reaches 0 after the "
      "last epoch");
}

float RateSchedule::at(uint32_t epoch, double done) const {
  const double warmup_factor =
      has_warmup() ? std::min(1.0, (epoch + done) / static_cast<double>(warmup)) : 1;
  if (decay.cosine) {
    const double progress = std::min(1.0, static_cast<double>(epoch) / epochs);
    return static_cast<float>(warmup_factor * (1 + std::cos(std::numbers::pi * progress)) / 2);
  }
  return static_cast<float>(warmup_factor) *
         std::pow(decay.factor, static_cast<float>(epoch / decay.every));
}

}  // namespace hemiola
