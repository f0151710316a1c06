// On a terminal: how far this process is with reading or writing, for as long as the object lives.
// The system counts the bytes, so no reader or writer has to report.
#pragma once

#include <cstdint>
#include <future>
#include <string>

#include "hemiola/report/progress.h"
#include "hemiola/storage/background.h"

namespace hemiola {

class Activity {
 public:
  enum class Is : uint8_t { loading, saving };

  // `bytes`: about so many are expected; 0: unknown.
  Activity(Progress& progress, Is what, uint64_t bytes);
  ~Activity() { ends_.set_value(); }

 private:
  std::promise<void> ends_;
  Background background_{0, 0};
};

}  // namespace hemiola
