#include "hemiola/agent/unnamed_launcher.h"

#include <algorithm>
#include <filesystem>

#include "hemiola/control/uploads.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

// Whether it names one file that the launcher has sent. A comma would begin another path.
bool is_sent_input(const NamedSetting& setting) {
  const std::filesystem::path path = setting.text;
  return setting.key.starts_with("data.") && is_relative_path(setting.text) &&
         path.parent_path().parent_path() == kInputsFolder && !setting.text.contains(',');
}

}  // namespace

std::set<std::string> keep_paths_and_variables(const StartupMessage& original,
                                               const std::vector<std::string>& pathless_settings,
                                               StartupMessage& startup) {
  const auto may_change = [&](const NamedSetting& setting) {
    return std::ranges::count(pathless_settings, setting.key) > 0;
  };
  std::vector<NamedSetting> settings;
  std::set<std::string> overruled;
  std::ranges::remove_copy_if(original.settings, std::back_inserter(settings), may_change);
  for (const NamedSetting& setting : startup.settings) {
    const auto is_same = [&](const NamedSetting& other) {
      return other.key == setting.key && other.text == setting.text;
    };
    if (setting.where == kCopiedInput ? is_sent_input(setting) : may_change(setting)) {
      settings.push_back(setting);
    } else if (std::ranges::none_of(original.settings, is_same)) {
      overruled.insert(setting.key);
    }
  }
  startup.settings = std::move(settings);
  startup.thread_count = original.thread_count;
  return overruled;
}

std::set<std::string> restrict_to(const Welcome& named, StartupMessage& startup) {
  const StartupMessage original = decode_startup_message(Bytes::copy_of(named.startup));
  const StartupMessage wanted = std::exchange(startup, original);
  const auto permit = [](auto& to, const auto& from, auto... field) {
    ((to.*field = from.*field), ...);
  };
  using Startup = StartupMessage;
  permit(startup, wanted, &Startup::settings, &Startup::nodes, &Startup::restarts);
  // A node only shows the two addresses, and asks its agent for links to them.
  permit(startup.place, wanted.place, &NodePlace::self, &NodePlace::address, &NodePlace::rendezvous,
         &NodePlace::secret, &NodePlace::joins_later, &NodePlace::precedes_job,
         &NodePlace::instance);
  permit(startup.flags, wanted.flags, &Flags::next_checkpoint, &Flags::paused_seconds,
         &Flags::resumes_own_checkpoint, &Flags::json, &Flags::quiet, &Flags::verbose,
         &Flags::terminal, &Flags::colour, &Flags::faults);
  const ResumeFlags& resume = wanted.flags.resume;
  // Node 0 sends the files below this path to its peers.
  const std::string path = resume.number == 0 ? original.flags.resume.path
                                              : original.flags.run_folder + "/checkpoints/" +
                                                    checkpoint_name(resume.number);
  startup.flags.resume = resume ? resume.at(path) : ResumeFlags{};
  return keep_paths_and_variables(original, named.pathless_settings, startup);
}

}  // namespace hemiola::fleet
