// What an agent does with its processes, and when it exits. No I/O and no clock.
//
//  - It starts the processes that are new in the launcher's orders, and forgets those that the
//    orders no longer list.
//  - It never ends the job. After `patience` without a launcher it *abandons* its processes: they
//    are told so, which makes them save unless others go on, and no launcher hears of them again.
//  - It also abandons a process that has trained and is no longer listed, unless the job has gone
//    on without it. The launcher has then given it up, or has never heard of it.
//  - Abandoned processes must not see another attempt's membership, so orders wait for their end.
#pragma once

#include <map>

#include "hemiola/control/messages.h"

namespace hemiola::fleet {

class AgentPolicy {
 public:
  // For how long a machine that leaves hopes for a lost launcher to return and take its checkpoint.
  static constexpr Duration kLastUploadWait = seconds(30);

  // In the order in which they are to be carried out.
  struct Actions {
    std::vector<uint64_t> forget;            // instances, which are killed if they still run
    std::optional<Orders> orders;            // whose peers and membership apply from now on
    std::vector<Orders::Process> processes;  // with only what is new; `startup` means a start
    std::optional<int> exit_code;
  };

  // Unless it `keeps_dialling`, the agent exits when its patience is over.
  AgentPolicy(bool keeps_dialling, Duration patience, Instant now)
      : keeps_dialling_(keeps_dialling), patience_(patience), last_contact_(now) {}

  void on_attached(Duration patience);
  // Another launcher has taken over, from a copy of the run.
  void on_new_launcher() { has_new_launcher_ = true; }
  // The launcher is lost, or has answered without attaching the agent yet.
  void on_detached(Instant now);
  void on_orders(Orders orders) { orders_ = std::move(orders); }
  // The launcher has refused this machine, which stays only until the job ends.
  void on_refused() { is_refused_ = true; }
  void leave() { is_leaving_ = true; }
  // `processes` are all that it has not forgotten. A machine that `keeps_checkpoint` has one that
  // the launcher may lack.
  Actions update(const std::vector<ProcessState>& processes, bool keeps_checkpoint, Instant now);

  bool is_attached() const { return is_attached_; }
  Duration outage(Instant now) const { return is_attached_ ? Duration{} : now - last_contact_; }
  Duration patience() const { return patience_; }
  bool is_leaving() const { return is_leaving_; }
  bool is_abandoned(uint64_t instance) const { return abandoned_.contains(instance); }
  bool has_abandoned() const { return !abandoned_.empty(); }
  // Whether the programs may wait until their files have been uploaded.
  bool may_await_uploads() const;

 private:
  void forget(uint64_t instance, Actions& actions);
  void obey(const std::vector<ProcessState>& processes, Instant now, Actions& actions);

  const bool keeps_dialling_;
  Duration patience_;
  Instant last_contact_;
  bool is_attached_ = false, is_leaving_ = false, has_asked_to_leave_ = false, is_refused_ = false;
  bool has_new_launcher_ = false;  // none of whose orders it has obeyed
  std::optional<Orders> orders_;   // until they are obeyed
  uint64_t attempt_ = 0;           // of the last ones that were
  Generation generation_;
  std::map<uint64_t, Orders::Process> obeyed_;  // by instance
  std::map<uint64_t, Instant> abandoned_;       // likewise, with the time
};

}  // namespace hemiola::fleet
