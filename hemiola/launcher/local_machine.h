// Runs all nodes as children of the supervisor. By default they use Unix sockets in a private
// folder, and a helper process stores the membership.
#pragma once

#include <map>

#include "hemiola/launcher/machines.h"
#include "hemiola/launcher/store_process.h"

namespace hemiola {

class LocalMachine final : public Machines {
 public:
  // Both must outlive this object. Throws Error.
  LocalMachine(const EngineConfig& config, const LaunchOptions& options);

  void wait(std::vector<pollfd> fds) override;
  uint32_t begin(const Flags& flags) override;
  void start(const NodePlace& place, uint32_t restarts) override;
  std::vector<ProcessState> processes() const override;
  void forget(uint32_t node) override { processes_.erase(node); }
  void request(uint32_t node, NodeProcess::Request request) override {
    processes_.at(node).request(request);
  }
  void interrupt(uint32_t node, int signal) override { processes_.at(node).interrupt(signal); }
  void kill(uint32_t node) override { processes_.at(node).kill(); }
  std::optional<Membership> membership() const override;

 private:
  const EngineConfig& config_;
  const LaunchOptions& options_;
  const std::string token_;  // with which nodes that were started by hand can join; may be empty
  // Each attempt has its own.
  std::optional<PrivateFolder> folder_;
  StartupMessage common_;
  std::optional<StoreProcess> store_;
  std::map<uint32_t, NodeProcess> processes_;
};

}  // namespace hemiola
