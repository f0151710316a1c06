#include "hemiola/agent/python_hook.h"

#include <filesystem>

#include "hemiola/unstable/io/publish.h"

namespace hemiola::fleet {
namespace {

// Any Python 3 must be able to run it, with or without Hemiola.
constexpr std::string_view kHook = R"(import os
import sys


class FrameworkWatcher:
    has_warned = False

    def find_spec(self, name, path=None, target=None):
        if name in ("accelerate", "lightning", "pytorch_lightning", "torch", "transformers"):
            try:
                import hemiola._unchanged
            except ImportError as error:
                if not self.has_warned:
                    self.has_warned = True
                    sys.stderr.write("hemiola: warning: %s cannot join the job (%s); install "
                                     "Hemiola there\n" % (sys.executable, error))


sys.meta_path.insert(0, FrameworkWatcher())
sys.path[:] = [entry for entry in sys.path if entry != os.path.dirname(__file__)]
this = sys.modules.pop(__name__)
try:
    import sitecustomize  # the user's own
except ImportError as error:
    sys.modules["sitecustomize"] = this
    if error.name != "sitecustomize":
        raise
)";

}  // namespace

std::string with_python_hook(const std::string& folder, Environment environment) {
  // python/hemiola/_runtime/place.py expects it beside the agent's socket.
  const std::string own = folder + "/python", users = environment["PYTHONPATH"];
  if (std::error_code error; std::filesystem::create_directory(own, error))
    publish_file(own + "/sitecustomize.py", kHook);
  return users.empty() ? own : own + ":" + users;
}

}  // namespace hemiola::fleet
