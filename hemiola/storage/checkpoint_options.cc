#include "hemiola/storage/checkpoint_options.h"

#include <charconv>
#include <cmath>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {

std::string CheckpointEvery::name() const {
  if (epochs > 0) return std::to_string(epochs) + (epochs == 1 ? " epoch" : " epochs");
  if (seconds == 0) return "none";
  const auto [unit, name] = std::fmod(seconds, 3600) == 0 ? std::pair(3600, " h")
                            : std::fmod(seconds, 60) == 0 ? std::pair(60, " min")
                                                          : std::pair(1, " s");
  return number_text(seconds / unit) + name;
}

CheckpointEvery parse_every(std::string_view text) {
  if (text == "none") return {};
  double number = 0;
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, number);
  const auto refuse = [&] {
    throw Error("checkpoint.every = \"" + std::string(text) +
                "\" is not a valid interval; write \"none\", \"1 epoch\", \"3 epochs\", "
                "\"30 s\", \"10 min\" or \"2 h\"");
  };
  if (error != std::errc() || !(number >= 0) || number > 1e9) refuse();
  std::string_view unit(at, static_cast<size_t>(end - at));
  while (unit.starts_with(' ')) unit.remove_prefix(1);
  if (unit.empty() || unit == "epoch" || unit == "epochs") {
    if (number != std::floor(number)) refuse();
    return {.epochs = static_cast<uint32_t>(number)};
  }
  const double seconds = unit == "s" ? 1 : unit == "min" ? 60 : unit == "h" ? 3600 : 0;
  if (seconds == 0) refuse();
  return {.seconds = number * seconds};
}

void declare(Settings& s, CheckpointOptions& o) {
  s.add("checkpoint.every", o.every, parse_every, "interval: none, N epochs, N s, N min, N h");
  s.add("checkpoint.keep", o.keep, "number of checkpoints to keep").from(1, 1e6);
  s.add("checkpoint.dir", o.folder,
        "folder for the checkpoints; by default checkpoints/ in the run's folder");
}

}  // namespace hemiola
