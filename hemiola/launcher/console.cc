#include "hemiola/launcher/console.h"

#include <fcntl.h>

#include <utility>

#include "hemiola/control/this_process.h"
#include "hemiola/events/text_lines.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {

std::string LinePrefixer::add(const std::string& prefix, std::string_view text) {
  if (!text.empty() && cut_.erase(prefix) && text[0] == '\n') text.remove_prefix(1);
  std::string merged;
  if (!text.empty() && open_ && open_ != prefix && text[0] != '\r') {
    cut_.insert(*std::exchange(open_, std::nullopt));
    merged += '\n';
    is_at_start_ = true;
  }
  constexpr std::string_view kErase = kEraseLine.substr(1);
  while (!text.empty()) {
    const size_t size = text.starts_with(kErase) ? kErase.size() : 1;
    if (text[0] == '\n') open_.reset();
    if (text[0] == '\n' || text[0] == '\r') {
      is_at_start_ = true;
    } else if (size == 1 && std::exchange(is_at_start_, false)) {
      merged += open_.emplace(prefix);
    }
    merged += text.substr(0, size);
    text.remove_prefix(size);
  }
  return merged;
}

Console::Console(const Flags& flags)
    : logs_(logs_folder_in(flags.run_folder)),
      has_bar_(flags.terminal && !flags.quiet && !flags.json),
      is_output_json_(flags.json),
      // Without O_NONBLOCK, opening a FIFO whose reader has gone would wait for another.
      events_file_(
          ::open(flags.events_file.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC)) {}

void Console::print(const Printed& printed, const FileName& machine, bool with_prefix) {
  print_safely(events_file_.get(), printed.events);
  const std::string output = safe_for_terminal(printed.output);
  const std::string errors = safe_for_terminal(printed.errors);
  const std::string notice =
      printed.notice.empty()
          ? ""
          : safe_for_terminal("hemiola: " + (machine.empty() ? "" : machine.text() + ": ") +
                              printed.notice + "\n");
  const std::string both = output + errors + notice;
  if (both.empty()) return;
  show_bar("");
  const std::string prefix = with_prefix && !machine.empty() ? "[" + machine.text() + "] " : "";
  write_all(STDOUT_FILENO, output_lines_.add(is_output_json_ ? "" : prefix, output));
  write_all(STDERR_FILENO, error_lines_.add(prefix, errors));
  write_all(STDERR_FILENO, error_lines_.add("", notice));
  is_in_line_ = !both.ends_with('\n');
  if (!machine.empty()) append_to_log(logs_, machine, both);
}

// An unchanged bar is drawn again too, because a notice of the launcher may have erased it.
void Console::show_bar(const std::string& line) {
  if (!has_bar_ || is_in_line_ || (line == bar_ && (line.empty() || steady_now() < redraw_at_)))
    return;
  write_all(STDOUT_FILENO, line.empty() ? std::string(kEraseLine) : redrawn(line, STDOUT_FILENO));
  bar_ = line;
  redraw_at_ = steady_now() + seconds(1);
}

}  // namespace hemiola::fleet
