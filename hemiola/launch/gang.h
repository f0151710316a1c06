// Processes of this machine that run a program which is not ours: what `hemiola run` starts, and
// the copies that hemiola::run() makes. They meet in a private folder.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/launch/rendezvous.h"
#include "hemiola/launch/places.h"

namespace hemiola {

// One process's place.
struct GangPlace {
  // What its death would mean. joining, in_job: the others have all that counts. dropped: they go
  // on without it, so its failure is none of the job. on_its_own: nobody else does what it does
  // now.
  enum class State : char { unknown, joining = 'w', in_job = 'j', dropped = 'd', on_its_own = 'o' };

  std::string folder;
  uint32_t node = 0, nodes = 1;
  uint32_t restarts = 0;

  // Set if `hemiola run` has started this process. Throws Error.
  static std::optional<GangPlace> found_in(const Environment& environment);
  // Jobs that a program runs one after the other count from 0.
  NodePlace in_job(uint32_t job) const;
  std::string views(uint32_t job) const;
  void mark(State state) const;
  State state() const;
};

// Makes Gang::keep() end all processes and return.
inline constexpr int kEndGang = SIGUSR1;

class Gang {
 public:
  struct End {
    int status = 0;   // of the first process that failed
    std::string why;  // empty: none has
  };
  using Body = std::function<int(const GangPlace&)>;

  explicit Gang(uint32_t nodes) : nodes_(nodes) {}
  GangPlace place(uint32_t node) const { return {folder_.path(), node, nodes_}; }

  // Runs `body` in a child for each node from `first` on, until all have ended. A child that is
  // killed is replaced; one that fails ends all. With first = 0 this process is the launcher: it
  // passes signals on and says what it does. REQUIRES: this process has no other thread.
  End keep(uint32_t first, const Body& body) const;

 private:
  PrivateFolder folder_;
  uint32_t nodes_;
};

// Runs `body` in a child, with all signals blocked. It dies with this thread. Throws Error.
pid_t fork_child(const std::function<int()>& body);

// `hemiola run`: returns the exit code.
int run_command(uint32_t nodes, const std::vector<std::string>& words);

Environment environment();

}  // namespace hemiola
