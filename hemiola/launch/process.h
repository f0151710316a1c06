// A node's process as the launcher sees it: on this machine, or on another one behind ssh. Over a
// socket it gets first its order, then the launcher's wishes.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <string>

#include "hemiola/core/exit_status.h"
#include "hemiola/launch/node_order.h"
#include "hemiola/net/socket.h"

namespace hemiola {

struct Whereabouts {
  std::string program;
  std::string host;    // empty: this machine
  std::string ssh;     // the command, and its options
  std::string folder;  // on that machine
};

class NodeProcess {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Wish : char { leave = 'l', end_job = 'e' };

  // REQUIRES: this process has no other thread. Throws Error. The process dies with this one.
  NodeProcess(const NodeOrder& order, const Whereabouts& where);

  uint32_t node() const { return node_; }
  uint64_t instance() const { return instance_; }
  pid_t pid() const { return pid_; }
  const std::string& host() const { return host_; }
  Clock::time_point started() const { return started_; }
  Clock::time_point ended() const { return ended_; }
  bool running() const { return running_; }
  int fd() const { return process_.get(); }  // readable when it has ended

  // True once, when it has ended.
  bool take_end();
  // True if it has seen the end of the job and now writes its results. Unknown over ssh: false.
  bool finishing();
  // By SIGSTOP or the like.
  bool stopped() const;
  bool remote() const { return remote_; }
  void tell(Wish wish);
  // Kills it at once.
  void end();

  // REQUIRES for all below: it has ended.
  bool ended_by_us() const { return ended_by_us_; }
  bool killed() const;  // by a signal, or ssh cannot reach its machine any more
  bool exited_with(int status) const;
  bool well() const;
  // A sentence that names the node, and the few words for a table.
  std::string why() const;
  std::string how() const;

 private:
  [[noreturn]] void become(int control, pid_t parent, const Whereabouts& where) const;
  void note_end();
  void read_words();

  uint32_t node_;
  uint64_t instance_;
  std::string host_;
  bool remote_;
  pid_t pid_ = -1;
  net::Fd control_;  // sends the order and wishes, receives the reason
  net::Fd process_;  // a pidfd
  std::string reason_;
  int wait_status_ = 0;
  bool running_ = false;
  bool finishing_ = false;
  bool ended_by_us_ = false;
  Clock::time_point started_, ended_;
};

}  // namespace hemiola
