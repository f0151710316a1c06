// Runs Program::prepare, in which the user's training code reads its data, while the node is
// already connected to the others.
//
// Reading data can take minutes and cannot be interrupted. If the job fails or is stopped
// meanwhile, the process should still end at once, so it does not wait for the reading thread.
#pragma once

#include <functional>
#include <stop_token>

namespace hemiola::runtime {

// Runs `work` in a thread of its own. Returns true when `work` has returned, and rethrows any
// exception from it. Returns false as soon as `stop` is requested. `work` may then still run, so it
// must own all that it uses, and a later std::exit() of this process will skip the destructors of
// static objects.
bool run_unless_stopped(std::function<void()> work, const std::stop_token& stop);

}  // namespace hemiola::runtime
