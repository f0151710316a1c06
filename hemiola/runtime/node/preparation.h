// Program::prepare can read data for minutes and cannot be interrupted. If the job ends meanwhile,
// the process must not wait for it.
#pragma once

#include <functional>
#include <stop_token>

namespace hemiola::runtime {

// Runs `work` in a thread, and rethrows its exception. Returns false as soon as `stop` is
// requested. `work` may then still run, so it must own all that it uses, and a later std::exit()
// skips static destructors.
bool run_unless_stopped(std::function<void()> work, const std::stop_token& stop);

}  // namespace hemiola::runtime
