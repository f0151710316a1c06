// The leader's memory of the job's machines. It collects what judge() needs, and acts on the
// verdicts. A standby is a process whose request to join is not granted yet. A member that becomes
// one leaves the job, and its launcher starts it again.
//
// Machines must not come and go with the noise. A verdict that reverses an earlier one therefore
// has to hold for some time. The measurements of a standby are forgotten, so that it gets another
// chance, when its account allows (cluster/accounts.h). A node that is in debt for its failures is
// not judged at all until then.
//
// A new leader knows only the debts, and measures again.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/standbys/judgement.h"
#include "hemiola/cluster/standbys/pace_meter.h"
#include "hemiola/core/state_machine.h"

namespace hemiola::standbys {

// The latest decision about a machine. There is none during its trial.
struct Standing {
  std::string machine;
  Verdict verdict;
  double share = 0;  // of the latest micro-batches
  std::string text = {};
  bool is_news = false;         // `text` has not been announced yet
  uint64_t id = 0;              // FailureDomain::machine
  double bytes_per_second = 0;  // of its link, when that was last measured
};

struct StateSize {
  uint32_t nodes_for_tables = 0;  // how many nodes should have them, so that they can still grow
  double bytes = 0;               // about what a new node receives while all others wait
};

class Standbys {
 public:
  // All arguments must outlive this. `membership` is always the coordinator's current one.
  Standbys(const ClusterOptions& options, const Membership& membership, Accounts& accounts)
      : options_(options), membership_(membership), accounts_(accounts) {}

  void on_membership_changed(Instant now);
  void on_step(StepSample step, Instant now);
  // The program is between two loops over blocks, so no pass is overdue.
  void on_pause(Instant now) { meter_.on_pause(now); }
  void on_link_measured(NodeId from, const LinkMeasured& measured, Instant now);
  // Tells a new process if it is known to wait.
  void on_join(NodeId node, const Join& join, Instant now, Outbox& out);

  // Whether the node may join at the next boundary.
  bool admits(const Join& join) const;

  struct Changes {
    std::vector<NodeId> dismissed;         // members that must leave
    std::vector<Standing> standings = {};  // of all machines, or of none if nothing was judged
  };
  // Call it with each heartbeat while the workers run and the membership may change. `leaving` are
  // the members that have asked to leave.
  Changes update(const std::map<NodeId, Join>& joining, const std::set<NodeId>& leaving,
                 StateSize state, const CatchUp& catch_up, Instant now, Outbox& out);

 private:
  using MachineId = uint64_t;  // FailureDomain::machine
  struct Record {
    Machine machine;
    std::vector<NodeId> nodes = {};  // its members, or else those that wait
    bool is_invited = false, needs_trial = true;
    Standing standing = {};
    bool knows_of_single_holder = false;  // its text says that only one machine has the model
    std::optional<Instant> reversed_since = {};  // the verdict has contradicted `standing`
    Instant admitted_at = {}, review_at = {};
    double steps_at_admission = 0;
    std::optional<Link> last_link = {};  // also after `machine.link` was forgotten
    uint32_t restored_routes = 0;        // the most that its nodes have reported
  };
  struct Probe {
    MachineId machine = 0;
    bool is_from_second = false;
    NodeId from, to;
    Instant since;
  };

  void restart_meter();
  void bar_if_in_debt(const Join& join, Instant now, Outbox& out);
  void bar_debtors(const std::map<NodeId, Join>& joining, Instant now,
                   Outbox& out);  // and no others
  std::vector<NodeId> debtors_to_dismiss(uint32_t min_nodes) const;
  // The machines that are there, in the order of Fleet::machines.
  std::vector<MachineId> take_census(const std::map<NodeId, Join>& joining,
                                     const std::set<NodeId>& leaving);
  void note_late_members(const CatchUp& catch_up);
  Record& note(NodeId node, const Member& member);
  void take_measurements(const Pace& pace, Instant now);
  // Returns true if a verdict needs one.
  bool probe_missing_link(const Fleet& fleet, const std::vector<MachineId>& ids,
                          const std::vector<Verdict>& verdicts, Instant now, Outbox& out);
  // Returns true if the verdict takes effect now.
  bool is_confirmed(Record& record, const Verdict& verdict, Instant now) const;
  void apply(const Fleet& fleet, const std::vector<Verdict>& verdicts, size_t machine,
             Record& record, Changes& changes, Instant now, Outbox& out);
  void dismiss(Record& record, const Verdict& verdict, Instant now);
  bool is_due_for_review(MachineId id, Instant now) const;

  const ClusterOptions& options_;
  const Membership& membership_;
  Accounts& accounts_;
  std::map<NodeId, std::string>
      barred_;  // the waiting nodes that are in debt, and what they were told
  std::map<MachineId, Record> records_;
  std::vector<MachineId> present_;   // in order of seniority
  std::vector<uint64_t> instances_;  // of the nodes that `meter_` measures, by rank
  std::map<MachineId, Precedent> precedents_;
  PaceMeter meter_;
  double steps_ = 0;  // under all memberships
  StepWork work_;     // of the latest step
  std::optional<Instant> last_step_at_;
  bool is_judging_ = false;
  std::optional<Probe> probe_;
  bool has_probed_ = false;  // during the current step, which that may have slowed
  Instant next_review_at_;   // of any standby
  // When the members' links were last forgotten, and what a step took then.
  Instant links_since_;
  double step_of_links_ = 0;
};

}  // namespace hemiola::standbys
