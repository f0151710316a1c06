#include "tests/runs/small_jobs.h"

#include <algorithm>
#include <array>

#include "hemiola/core/random.h"
#include "trainer/trainer.h"

namespace hemiola::test {
namespace {

std::string big_endian_bytes(uint32_t n) {
  std::string bytes;
  for (int shift = 24; shift >= 0; shift -= 8) bytes += static_cast<char>(n >> shift);
  return bytes;
}

}  // namespace

RunFinished simulate_job(const Job& job, double ns_per_example) {
  RunFinished result;
  const auto listener = [&](const RunEvent& event) {
    if (const auto* finished = std::get_if<RunFinished>(&event)) result = *finished;
  };
  const LoadedTask loaded = load_task(job, run_sequentially);
  simulate(config_for(job, {.writes_files = false,
                            .output = {.quiet = true},
                            .listener = listener,
                            .simulation = {.ns_per_example = ns_per_example}}),
           [&](Run& run) { train(run, job, loaded); });
  return result;
}

std::pair<std::string, std::string> make_graph(uint32_t entities, uint32_t relations,
                                               uint32_t answers) {
  std::vector<std::string> facts;
  Random random(1);
  for (uint32_t r = 0; r < relations; ++r) {
    const auto shift = random.below(entities);
    for (uint32_t head = 0; head < entities; ++head) {
      const uint64_t from = r % 2 == 0 ? head : entities - head;
      for (uint32_t k = 0; k < answers; ++k) {
        facts.push_back("e" + std::to_string(head) + "\tr" + std::to_string(r) + "\te" +
                        std::to_string((from + shift + k) % entities) + "\n");
      }
    }
  }
  shuffle(facts, random);
  std::pair<std::string, std::string> parts;
  for (size_t i = 0; i < facts.size(); ++i) (i % 10 == 0 ? parts.second : parts.first) += facts[i];
  return parts;
}

std::string make_text(uint32_t lines, uint32_t topics) {
  std::string text;
  Random random(4);
  for (uint32_t line = 0; line < lines; ++line) {
    const auto topic = random.below(topics);
    for (int i = 0; i < 15; ++i) {
      const bool common = random.below(5) == 0;
      text += common ? "c" + std::to_string(random.below(30))
                     : "w" + std::to_string(topic * 10 + random.below(10));
      text += i == 14 ? "\n" : " ";
    }
  }
  return text;
}

std::pair<std::string, std::string> make_images(uint32_t count, uint64_t seed) {
  constexpr uint32_t kClasses = 10, kPatterns = 3, kPixels = 64;
  std::array<std::array<uint64_t, kPixels>, kClasses * kPatterns> patterns;
  Random pattern_random(7), random(seed);
  for (auto& pattern : patterns) {
    for (uint64_t& pixel : pattern) pixel = pattern_random.below(90);
  }
  std::string images =
      big_endian_bytes(0x803) + big_endian_bytes(count) + big_endian_bytes(8) + big_endian_bytes(8);
  std::string labels = big_endian_bytes(0x801) + big_endian_bytes(count);
  for (uint32_t i = 0; i < count; ++i) {
    const auto label = random.below(kClasses);
    const auto& pattern = patterns[label * kPatterns + random.below(kPatterns)];
    labels += static_cast<char>(label);
    for (const uint64_t pixel : pattern) images += static_cast<char>(pixel + random.below(160));
  }
  return {images, labels};
}

}  // namespace hemiola::test
