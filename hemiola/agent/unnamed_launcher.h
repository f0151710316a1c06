// What a launcher may order if the machine's user has not named it.
//
// An agent that has lost its launcher also dials its peers, of which any may pose as a successor.
// The *named* launcher is the one whose key the agent has found at the user's address. Any other
// may continue the job, but the command, the files, the variables and the paths stay as they were.
#pragma once

#include <set>

#include "hemiola/control/messages.h"
#include "hemiola/control/startup_message.h"

namespace hemiola::fleet {

// Replaces `startup` by the named launcher's message, with only the listed fields of its own, none
// of which can choose a variable or a path. Returns the names of the settings that it has
// overruled. Throws Error.
std::set<std::string> restrict_to(const Welcome& named, StartupMessage& startup);
// The part of that for the settings and variables, which must be equal on all nodes.
std::set<std::string> keep_paths_and_variables(const StartupMessage& original,
                                               const std::vector<std::string>& pathless_settings,
                                               StartupMessage& startup);

}  // namespace hemiola::fleet
