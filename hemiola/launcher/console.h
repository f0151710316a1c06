// Shows and keeps what the machines' nodes print. On a terminal the job's progress bar is below it.
#pragma once

#include <unistd.h>

#include "hemiola/config/flags.h"
#include "hemiola/control/output.h"

namespace hemiola::fleet {

class Console {
 public:
  explicit Console(const Flags& flags);

  void print(const Printed& printed, const std::string& machine);
  // An empty line erases it.
  void show_bar(const std::string& line);

  void watch(std::vector<pollfd>& fds) const;
  void serve();
  void drain();

 private:
  void keep(const std::string& text, const std::string& machine) const;

  const std::string logs_;
  const bool has_bar_;
  const net::Fd events_file_;
  WriteQueue output_{STDOUT_FILENO}, errors_{STDERR_FILENO}, events_{events_file_.get()};
  std::string bar_;  // as it is shown
  Instant redraw_at_;
  bool is_in_line_ = false;  // a program has not ended its last one
};

}  // namespace hemiola::fleet
