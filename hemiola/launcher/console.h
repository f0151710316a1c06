// Shows and keeps what the machines' nodes print. On a terminal the job's progress bar is below it.
#pragma once

#include <unistd.h>

#include <optional>
#include <set>

#include "hemiola/config/flags.h"
#include "hemiola/control/output.h"

namespace hemiola::fleet {

// Merges what several machines write to one stream, so that each line has a single prefix. A
// carriage return begins the line anew, so a progress bar keeps redrawing itself.
class LinePrefixer {
 public:
  // Returns what to write for `text`, which may begin and end anywhere in a line.
  std::string add(const std::string& prefix, std::string_view text);

 private:
  std::optional<std::string> open_;  // the prefix of the line that has not been ended
  bool is_at_start_ = true;          // of a line, where the prefix is still to be written
  std::set<std::string> cut_;        // those whose last line was ended for another's
};

class Console {
 public:
  explicit Console(const Flags& flags);

  // `machine` is empty if it has no name yet, or no log. The log never has a prefix.
  void print(const Printed& printed, const FileName& machine, bool with_prefix);
  // An empty line erases it.
  void show_bar(const std::string& line);

 private:
  const std::string logs_;
  const bool has_bar_, is_output_json_;
  const net::Fd events_file_;
  LinePrefixer output_lines_, error_lines_;
  std::string bar_;  // as it is shown
  Instant redraw_at_;
  bool is_in_line_ = false;  // a program has not ended its last one
};

}  // namespace hemiola::fleet
