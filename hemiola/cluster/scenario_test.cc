// Transcripts: each tests/scenarios/cluster_*.txt is a list of commands with their expected
// results. HEMIOLA_UPDATE_TRANSCRIPTS=1 rewrites the results in the files, for you to review.
//
//   # a comment
//   command arguments ...
//   ----
//   what happens
//                         (an empty line ends it)
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>

#include "hemiola/cluster/harness_test.h"

namespace hemiola {
namespace {

using Words = std::istringstream;

Duration duration(const std::string& text) {
  size_t used = 0;
  const double number = std::stod(text, &used);
  const std::string unit = text.substr(used);
  if (unit == "ms") return seconds(number / 1000);
  if (unit == "s") return seconds(number);
  throw std::runtime_error("expected a duration such as 500ms or 2s, but got " + text);
}

std::string rest_of_line(Words& words) {
  std::string text;
  std::getline(words >> std::ws, text);
  return text;
}

template <class T>
T read_word(Words& words) {
  T value{};
  if (!(words >> value)) throw std::runtime_error("a command is missing an argument");
  return value;
}

class Scenario {
 public:
  // Runs one command and returns the log of its effects.
  std::string run(const std::string& line) {
    Words words(line);
    const std::string command = read_word<std::string>(words);
    if (command == "nodes") {
      const auto nodes = read_word<uint32_t>(words);
      const std::string keyword = read_word<std::string>(words);  // "workers"
      harness_ = std::make_unique<Harness>(nodes, read_word<uint32_t>(words));
      return keyword == "workers" ? "" : throw std::runtime_error("nodes N workers W");
    }
    if (!run_cluster_command(command, words) && !run_worker_command(command, words)) {
      throw std::runtime_error("no such command: " + line);
    }
    return harness_->take_log();
  }

  const std::string& violation() const { return harness_->violation(); }

 private:
  bool run_cluster_command(const std::string& command, Words& words) {
    Harness& h = *harness_;
    if (command == "set") {
      const auto node = read_word<uint32_t>(words);
      set(h.options(node), words);
    } else if (command == "start") {
      uint32_t node = 0;
      if (!(words >> node)) {
        h.start_all();
        return true;
      }
      do {
        h.start(node);
      } while (words >> node);
    } else if (command == "deliver") {
      h.deliver_all();
    } else if (command == "tick") {
      h.advance(duration(read_word<std::string>(words)));
    } else if (command == "lose") {
      const auto node = read_word<uint32_t>(words);
      h.lose(node, rest_of_line(words));
    } else if (command == "cut") {
      const auto a = read_word<uint32_t>(words);
      const auto b = read_word<uint32_t>(words);
      h.cut(a, b, rest_of_line(words));
    } else if (command == "freeze") {
      h.freeze(read_word<uint32_t>(words));
    } else if (command == "thaw") {
      h.thaw(read_word<uint32_t>(words));
    } else if (command == "leave" || command == "end_early") {
      h.ask_leave(read_word<uint32_t>(words), command == "end_early");
    } else if (command == "has_read") {
      const auto node = read_word<uint32_t>(words);
      h.prepare(node, rest_of_line(words));
    } else if (command == "quiet") {
      h.show_messages(false);
    } else if (command == "heartbeats") {
      h.show_heartbeats(true);
    } else {
      return false;
    }
    return true;
  }

  void set(ClusterOptions& o, Words& words) {
    const std::string key = read_word<std::string>(words);
    const std::string value = rest_of_line(words);
    if (key == "workers") {
      o.workers = static_cast<uint32_t>(std::stoul(value));
    } else if (key == "nodes") {
      o.nodes = static_cast<uint32_t>(std::stoul(value));
    } else if (key == "instance") {
      o.instance = std::stoull(value);
    } else if (key == "summary") {
      o.job_summary = value;
    } else if (key == "reads") {
      o.loads_data_first = value == "yes";
    } else if (key == "join_timeout") {
      o.join_timeout = duration(value);
    } else if (key == "on_silence") {
      o.on_silence = value == "end" ? OnSilence::end : OnSilence::wait;
    } else if (key == "silence_limit") {
      o.silence_limit = duration(value);
    } else {
      throw std::runtime_error("no such setting: " + key);
    }
  }

  bool run_worker_command(const std::string& command, Words& words) {
    Harness& h = *harness_;
    if (command == "plan") {
      const auto rows = read_word<uint32_t>(words);
      const auto columns = read_word<uint32_t>(words);
      auto plan = std::make_shared<BlockPlan>();
      for (uint32_t b = 0; b < rows * columns; ++b)
        plan->blocks.push_back({10, b / columns, b % columns});
      plan_ = plan;
      return true;
    }
    const WorkerId worker{read_word<uint32_t>(words)};
    if (command == "next" || command == "next_fixed") {
      auto next = std::make_unique<NextBlock>();
      next->pass = read_word<uint32_t>(words);
      next->seed = mix(7, next->pass);
      next->plan = plan_;
      next->fixed = command == "next_fixed";
      h.post(std::move(next), worker);
    } else if (command == "reduce") {
      auto reduce = std::make_unique<Reduce>();
      reduce->round = read_word<uint32_t>(words);
      for (double v; words >> v;) reduce->values.push_back(v);
      h.post(std::move(reduce), worker);
    } else if (command == "close" || command == "close_cut") {
      auto reduce = std::make_unique<Reduce>();
      reduce->round = read_word<uint32_t>(words);
      reduce->closes = read_word<uint32_t>(words);
      reduce->blocks_withheld = command == "close_cut";
      h.post(std::move(reduce), worker);
    } else if (command == "finish") {
      h.post(std::make_unique<Finish>(), worker);
    } else if (command == "fail") {
      auto fail = std::make_unique<Fail>();
      fail->text = rest_of_line(words);
      h.post(std::move(fail), worker);
    } else {
      return false;
    }
    return true;
  }

  std::unique_ptr<Harness> harness_;
  std::shared_ptr<const BlockPlan> plan_;
};

// Runs the commands of a transcript and returns it with the actual results filled in.
std::string replay(const std::string& transcript) {
  std::istringstream in(transcript);
  std::string out;
  Scenario scenario;
  std::string output;
  for (std::string line; std::getline(in, line);) {
    if (line == "----") {
      while (std::getline(in, line) && !line.empty()) {
      }
      out += "----\n" + std::exchange(output, {}) + "\n";
    } else {
      out += line + "\n";
      if (!line.empty() && line[0] != '#') output += scenario.run(line);
    }
  }
  EXPECT_EQ(scenario.violation(), "");
  return out;
}

std::string content(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

TEST(ClusterScenarios, Replaying_each_transcript_gives_its_recorded_results) {
  const bool update = std::getenv("HEMIOLA_UPDATE_TRANSCRIPTS") != nullptr;
  size_t found = 0;
  for (const auto& entry : std::filesystem::directory_iterator(HEMIOLA_SCENARIOS)) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with("cluster_")) continue;
    ++found;
    SCOPED_TRACE(name);
    const std::string expected = content(entry.path());
    const std::string actual = replay(expected);
    if (update) {
      std::ofstream(entry.path()) << actual;
    } else {
      EXPECT_EQ(actual, expected);
    }
  }
  EXPECT_GE(found, 10u);
}

}  // namespace
}  // namespace hemiola
