#include "hemiola/agent/python_hook.h"

#include <fmt/format.h>

#include <filesystem>

#include "hemiola/control/private_folder.h"
#include "hemiola/unstable/core/hash.h"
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

// A script's descendants may outlive the job with this path. If the folder were removed, another
// user could make one of that name.
Environment variables_for_python_hook(Environment environment) {
  const std::string folder = fmt::format("{}/python-{:x}", folder_of_user(), hash_bytes(kHook));
  std::error_code error;
  if (const std::string file = folder + "/sitecustomize.py";
      !std::filesystem::exists(file, error)) {
    std::filesystem::create_directory(folder, error);
    publish_file(file, kHook);
  }
  const std::string users = environment["PYTHONPATH"];
  return {{"HEMIOLA_HOOK", folder}, {"PYTHONPATH", users.empty() ? folder : folder + ":" + users}};
}

}  // namespace hemiola::fleet
