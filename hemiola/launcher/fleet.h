// The launcher's side of its machines. It keeps a channel to the agent of each, carries out what
// job.h and results.h decide, and forwards relayed links. A local job is a fleet of one.
#pragma once

#include <list>

#include "hemiola/control/launcher_files.h"
#include "hemiola/control/relay_stream.h"
#include "hemiola/launcher/console.h"
#include "hemiola/launcher/hosts.h"
#include "hemiola/launcher/job.h"
#include "hemiola/launcher/shared_folder.h"
#include "hemiola/net/channel.h"

namespace hemiola::fleet {

// Where the launcher listens, and where the tasks of a scheduler reach it. Both throw Error.
net::Address listening_address(const LaunchOptions& options);
net::Address address_for_tasks(const LaunchOptions& options);

class Fleet : private JobInputs {
 public:
  struct Start {
    std::string token = {};  // empty unless the user or the scheduler has given one
    std::string copy = {};   // the machine's copy of the run from which it continues, if any
    ProgressOf progress_of = {};
    // Finds the run's newest intact checkpoint. If there is none, it may throw Error.
    std::function<ResumeFlags()> newest_checkpoint = [] { return ResumeFlags{}; };
  };

  // `config` and `options` must outlive this object. Throws Error.
  Fleet(const EngineConfig& config, const Flags& flags, const LaunchOptions& options, Start start);

  // Works until something has happened, one of `fds` is ready, or 100 ms have passed.
  void wait(std::vector<pollfd> fds);
  // Lets the job decide, and carries out the effects that concern the machines. Throws Error.
  Job::Effects update();
  Job& job() { return job_; }
  const Results& results() const { return results_; }
  JobStatus status() const;
  void close(int exit_code);

 private:
  struct Connection {
    Connection(net::Connector::Result result, const net::SigningKey& key, bool is_child,
               Instant now);
    void send(Message message) { channel.send(encode_message(std::move(message))); }
    void send(Segment segment) { relayed.push(std::move(segment)); }

    const uint64_t id;
    const std::string address;
    net::Channel channel;
    MachineId machine = 0;  // 0 until its first Status
    bool is_dismissed = false;
    std::string process_orders;  // the last that were sent
    RelayQueue relayed;
    std::deque<PackRange> to_share = {};
  };

  uint64_t new_attempt_id() const override;
  StartupMessage startup_of_attempt(const Flags& flags) const override;
  StartupMessage startup_of_process(const NodePlace& place, uint32_t restarts) const override;
  ResumeFlags checkpoint_since(uint32_t number) const override;
  bool lacks_checkpoint() const override { return results_.lacks_checkpoint(); }
  bool lacks_summary() const override { return results_.lacks_summary(); }
  std::optional<double> age_of_checkpoint() const override { return results_.age_of_checkpoint(); }
  std::string misplaced_result() const override;
  HostsState hosts(bool needs_all) const override;

  bool awaits_takeover() const { return !job_.has_had_attempt() && !roster_.processes().empty(); }
  PackNotices pack_folder(const Flags& flags) const;
  void follow_progress();
  // Returns true if there may be more to send at once.
  bool send_bulk(Connection& to);
  StartupMessage common_startup(const Flags& flags) const;
  Welcome make_welcome(const Flags& flags) const;
  void print_how_to_join(bool was_token_given) const;
  std::string copy_of_input(size_t index) const;
  void ask_to_leave(MachineId machine);
  void send_dismissals();
  void send_orders();
  void open_first_files(const ResumeFlags& resume);
  IncomingFiles& uploads_of(MachineId machine);
  // Returns false if one of `fds` is ready, or the roster may have changed.
  bool exchange(std::vector<pollfd> fds);
  // Returns false if it has closed.
  bool serve(Connection& from, Instant now);
  void on_connection(net::Connector::Result result, Instant now);
  void on_closed(const std::string& address, Instant now);
  void on_message(Connection& from, Message message, Instant now);
  void on_status(Connection& from, Status status, Instant now);
  void answer(Connection& to, const std::optional<Answer>& answer, Instant now);
  void forward(const Connection& from, auto message);
  void on_arrival(MachineId sender, const Offer& offer);
  void on_answer(Connection& from, const Answer& answer);
  Connection* connection_of(MachineId machine);
  // Skips a repetition of the last notice.
  void notice(const std::string& text);

  const EngineConfig& config_;
  const LaunchOptions& options_;
  std::optional<LauncherFiles> files_;  // none in a local job, which no launcher can take over
  const std::string token_;
  const net::SigningKey key_;
  const SavedAttempt inherited_;
  const bool is_from_copy_, has_predecessor_;
  const net::Address address_;  // at which it listens, if it does
  net::Connector connector_;
  const PackNotices packed_;
  const std::optional<SharedFolder> shared_;
  const Welcome welcome_;
  Hosts hosts_;
  Results results_;
  const std::function<ResumeFlags()> newest_checkpoint_;
  Job job_;
  Roster& roster_ = job_.roster();
  std::list<Connection> connections_;
  std::string common_orders_;  // the last that were sent
  Instant next_round_;         // in which all connections are served

  Console console_;
  std::string progress_;  // the latest JobProgress of any leader, encoded
  std::string bar_;       // that shows it; empty if the job wants none
  Instant progress_at_;
  std::string last_notice_;
  Instant next_refusal_notice_;

  bool has_shared_ = false;  // with some machine
  // These outlast the channels.
  std::map<MachineId, IncomingFiles> uploads_;
  std::deque<OutgoingFiles> first_files_;  // the checkpoint and inputs that node 0's machine lacks
  std::optional<Instant> disk_fails_since_;
  // Why results were not stored, by their path, until a later version is.
  std::map<std::string, std::string> refusals_;
  std::set<MachineId> given_up_;  // until they have uploaded a checkpoint
  bool has_news_ = false;
};

}  // namespace hemiola::fleet
