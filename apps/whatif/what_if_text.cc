#include "whatif/what_if_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <sstream>

#include "hemiola/unstable/core/text/human.h"

namespace hemiola::whatif {
namespace {

constexpr size_t kLineWidth = 96;
// A warning is given if the relative error of the replayed throughput is larger than this.
constexpr double kMaxReplayError = 0.15;

std::string label_of(const Scheme& scheme) {
  std::string label = scheme.name;
  for (const std::string& setting : scheme.settings) {
    label += " " + setting.substr(setting.find('.') + 1);
  }
  return label;
}

std::string nodes_text(size_t nodes) {
  return nodes == 1 ? "1 node" : fmt::format("{} nodes", nodes);
}

std::string speed_text(double examples_per_second) {
  return examples_per_second < 100 ? fmt::format("{:.3g}", examples_per_second)
                                   : human_count(examples_per_second);
}

std::string bytes_text(double bytes) {
  return bytes < 10 ? fmt::format("{:.2f} B", bytes) : human_bytes(static_cast<uint64_t>(bytes));
}

std::string machines_text(const Answer& answer) {
  const Machines& machines = answer.machines;
  std::string text = nodes_text(machines.nodes.size());
  if (machines.nodes.size() > 1) {
    const double rate = answer.question.bytes_per_second.value_or(machines.link.bytes_per_second);
    text +=
        fmt::format(", {}, {} latency", rate > 0 ? human_bandwidth(rate) : "unlimited bandwidth",
                    human_seconds(machines.link.latency));
  }
  const double typical = answer.profile.typical_node().step_seconds;
  for (size_t node = 0; node < machines.nodes.size(); ++node) {
    const double slowdown = machines.nodes[node].step_seconds / typical;
    if (slowdown > 1.25) text += fmt::format(", node {} is {:.1f}x slower", node, slowdown);
  }
  return text;
}

std::string table_text(const Answer& answer) {
  size_t width = 6;
  for (const Prediction& each : answer.ranking)
    width = std::max(width, label_of(each.scheme).size());
  const auto row = [width](const auto&... cells) {
    return fmt::format("  {1:<{0}}  {2:>10}  {3:>12}  {4:>9}  {5:>13}\n", width, cells...);
  };
  std::string text = row("scheme", "examples/s", "vs. recorded", "computing", "bytes/example");
  for (const auto& [scheme, throughput] : answer.ranking) {
    const double gain =
        throughput.examples_per_second / answer.profile.measured.examples_per_second;
    text +=
        row(label_of(scheme), speed_text(throughput.examples_per_second),
            fmt::format("{:.2f}x", gain), fmt::format("{:.0f} %", 100 * throughput.computing_share),
            bytes_text(throughput.bytes_per_example));
  }
  return text;
}

std::vector<std::string> warnings_of(const Answer& answer) {
  const RunProfile& profile = answer.profile;
  std::vector<std::string> warnings = answer.omissions;
  if (!profile.scheme_is_replayable && !answer.simulates_job) {
    warnings.push_back(fmt::format(
        "The run's own scheme, {}, is not in the table, and may be faster than those listed. Its "
        "messages depend on the data, so only a simulation of the job itself can predict it.",
        profile.scheme.name));
  }
  if (answer.replayed) {
    const double replay_error =
        answer.replayed->examples_per_second / profile.measured.examples_per_second - 1;
    if (std::abs(replay_error) > kMaxReplayError) {
      warnings.push_back(fmt::format(
          "The replay of the recorded run {} its throughput by {:.0f} %, so the "
          "predictions are rough.",
          replay_error > 0 ? "overestimates" : "underestimates", 100 * std::abs(replay_error)));
    }
  }
  return warnings;
}

std::string assumption_about_batch(const Answer& answer) {
  const RunProfile& profile = answer.profile;
  if (profile.micro_batches == 0) {
    return fmt::format("Each worker keeps its {} examples per step.",
                       human_count(profile.examples_per_step));
  }
  const std::string batch = fmt::format("{} micro-batches of {} examples", profile.micro_batches,
                                        human_count(profile.examples_per_step));
  const size_t nodes = answer.machines.nodes.size();
  if (nodes <= profile.micro_batches) return fmt::format("The batch stays at {}.", batch);
  return fmt::format(
      "Under exact the batch stays at {}, so more than {} cannot help. Under the "
      "other schemes the replay assumes {} micro-batches, one for each node.",
      batch, nodes_text(profile.micro_batches), nodes);
}

std::string assumption_about_epochs(const RunProfile& profile) {
  if (!(profile.steps_per_epoch > 0)) {
    return "The record has no complete epoch, so the ends of epochs are left out. With short "
           "epochs, the schemes that synchronise least are slower than predicted.";
  }
  return fmt::format(
      "An epoch still has {} examples, and all workers wait for each other at its end.",
      human_count(profile.steps_per_epoch * profile.examples_per_step));
}

std::vector<std::string> assumptions_about_job(const Answer& answer) {
  std::vector<std::string> assumptions = {
      "Under every scheme, an example takes as long as in the recorded run. That is optimistic for "
      "schemes that look up single rows, such as essp and async."};
  if (answer.profile.nodes.size() == 1 && answer.machines.nodes.size() > 1) {
    assumptions.emplace_back(
        "Several nodes compute as fast as one did. A run on two nodes gives a better prediction.");
  }
  return assumptions;
}

std::vector<std::string> assumptions_of(const Answer& answer) {
  const RunProfile& profile = answer.profile;
  std::vector<std::string> assumptions =
      answer.simulates_job
          ? assumptions_about_job(answer)
          : std::vector{assumption_about_batch(answer), assumption_about_epochs(profile)};
  assumptions.push_back(
      answer.machines.nodes.size() > profile.nodes.size()
          ? "Every node has its own machine, and added nodes are as fast as the median recorded "
            "node."
          : "Every node has its own machine, and computes as fast as in the recorded run.");
  if (!answer.question.bytes_per_second && answer.machines.nodes.size() > 1) {
    assumptions.push_back(!profile.link ? "The run used no network, so a fast one is assumed."
                          : profile.link->bytes_per_second > 0
                              ? "The bandwidth is that measured in the run, which may be below the "
                                "network's capacity."
                              : "The run shows no bandwidth limit, as is usual on one machine.");
    assumptions.back() += " Use --bandwidth and --latency to assume another network.";
  }
  if (answer.simulates_job) {
    assumptions.emplace_back("Messages take as much processor time as on a typical machine.");
    assumptions.emplace_back("Start-up, evaluations and checkpoints are left out.");
    return assumptions;
  }
  if (profile.tables.rows_per_step > 0) {
    assumptions.push_back(
        fmt::format("A step reads and updates {} random rows, and does not prefetch them.",
                    human_count(profile.tables.rows_per_step)));
  }
  assumptions.push_back(
      answer.replayed && profile.nodes.size() > 1
          ? "The processor time for messages is fitted to the recorded run."
          : "The processor time for messages is a guess. To fit it, record a run of a scheme in "
            "the table on two or more nodes, of which none fails or joins.");
  assumptions.push_back(
      profile.micro_batches > 0
          ? "Start-up, evaluations, checkpoints and diloco's warm start are left out."
          : "Start-up, evaluations and checkpoints are left out.");
  return assumptions;
}

// Wraps the text. The first line begins with `bullet`, and the others are indented by its width.
std::string paragraph(const std::string& bullet, const std::string& text) {
  std::string lines, line = bullet;
  std::istringstream words(text);
  for (std::string word; words >> word; line += word) {
    if (line.size() + word.size() >= kLineWidth) {
      lines += line + "\n";
      line.assign(bullet.size(), ' ');
    }
    if (line.size() > bullet.size()) line += ' ';
  }
  return lines + line + "\n";
}

Json::Object fields_of(const Throughput& throughput) {
  return {{"examples_per_second", throughput.examples_per_second},
          {"computing_share", throughput.computing_share},
          {"bytes_per_example", throughput.bytes_per_example}};
}

Json list_of(const std::vector<std::string>& texts) {
  return Json::Array(texts.begin(), texts.end());
}

}  // namespace

std::string answer_text(const std::string& run, const Answer& answer) {
  const RunProfile& profile = answer.profile;
  std::string text = fmt::format("run:      {}, {} on {}\n", run, label_of(profile.scheme),
                                 nodes_text(profile.nodes.size()));
  text += fmt::format("measured: {} examples/s, {:.0f} % computing",
                      speed_text(profile.measured.examples_per_second),
                      100 * profile.measured.computing_share);
  if (answer.replayed) {
    text += fmt::format(" (replayed: {} examples/s, {:.0f} %)",
                        speed_text(answer.replayed->examples_per_second),
                        100 * answer.replayed->computing_share);
  }
  text += "\n";
  for (const std::string& paths : answer.data) text += "data:     " + paths + "\n";
  text += paragraph("what if:  ", machines_text(answer)) + "\n" + table_text(answer) + "\n";
  for (const std::string& warning : warnings_of(answer)) text += paragraph("", warning) + "\n";
  text += paragraph("",
                    "This predicts time, not quality: a scheme that waits or sends less may need "
                    "more examples to reach the same loss. It assumes:");
  for (const std::string& assumption : assumptions_of(answer)) text += paragraph("- ", assumption);
  return text;
}

Json answer_json(const std::string& run, const Answer& answer) {
  const RunProfile& profile = answer.profile;
  Json::Array ranking;
  for (const auto& [scheme, throughput] : answer.ranking) {
    Json::Object row = fields_of(throughput);
    row.insert(row.begin(), {{"scheme", scheme.name}, {"settings", list_of(scheme.settings)}});
    ranking.emplace_back(std::move(row));
  }
  const Link& link = answer.machines.link;
  return Json::Object{
      {"run", run},
      {"recorded",
       Json::Object{{"scheme", profile.scheme.name},
                    {"nodes", uint64_t{profile.nodes.size()}},
                    {"measured", fields_of(profile.measured)},
                    {"replayed", answer.replayed ? Json(fields_of(*answer.replayed)) : Json()}}},
      {"nodes", uint64_t{answer.machines.nodes.size()}},
      {"bytes_per_second", link.bytes_per_second > 0 ? Json(link.bytes_per_second) : Json()},
      {"latency", link.latency},
      {"method", std::string(answer.simulates_job ? "job" : "stand-in")},
      {"data", list_of(answer.data)},
      {"overhead", answer.simulates_job ? Json() : Json(answer.costs.overhead)},
      {"ranking", std::move(ranking)},
      {"warnings", list_of(warnings_of(answer))},
      {"assumptions", list_of(assumptions_of(answer))}};
}

}  // namespace hemiola::whatif
