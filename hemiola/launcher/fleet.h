// The launcher's side of a job on several machines. It keeps a channel to the agent of each
// machine, carries out what roster.h and results.h decide, and forwards relayed links.
#pragma once

#include <list>

#include "hemiola/control/launcher_files.h"
#include "hemiola/control/output.h"
#include "hemiola/control/relay_stream.h"
#include "hemiola/launcher/hosts.h"
#include "hemiola/launcher/machines.h"
#include "hemiola/launcher/roster.h"
#include "hemiola/net/channel.h"

namespace hemiola::fleet {

class Fleet final : public Machines {
 public:
  // `config` and `options` must outlive this object. Throws Error.
  Fleet(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
        ProgressOf progress_of);

  void wait(std::vector<pollfd> fds) override;
  bool is_ready() override;
  uint32_t begin(const Flags& flags) override;
  void start(const NodePlace& place, uint32_t restarts) override;
  std::vector<ProcessState> processes() const override { return roster_.processes(); }
  void forget(uint32_t node) override { roster_.forget(node); }
  void request(uint32_t node, NodeProcess::Request request) override {
    roster_.orders_for_node(node).request = static_cast<char>(request);
  }
  void interrupt(uint32_t node, int signal) override {
    roster_.orders_for_node(node).signal = signal;
  }
  void kill(uint32_t node) override { roster_.orders_for_node(node).kill = true; }
  std::optional<Membership> membership() const override { return roster_.membership(); }
  void retire(uint32_t node) override { roster_.retire(node); }
  std::vector<uint32_t> take_added_nodes() override { return roster_.take_added_nodes(); }
  std::vector<uint32_t> take_removed_nodes() override { return roster_.take_removed_nodes(); }
  bool is_collecting() override { return roster_.is_collecting(); }
  void end(JobPolicy::Result& result) override;
  void close(int exit_code) override;

 private:
  struct Connection {
    Connection(net::Connector::Result result, Instant now);
    void send(Message message) { channel.send(encode_message(std::move(message))); }
    void send(Segment segment) { relayed.push(std::move(segment)); }

    const uint64_t id;
    const std::string address;
    net::Channel channel;
    MachineId machine = 0;  // 0 until its first Status
    bool is_dismissed = false;
    std::string orders;  // the last that were sent
    RelayQueue relayed;
  };

  bool awaits_takeover() const { return !has_begun_ && !roster_.processes().empty(); }
  void print_how_to_join() const;
  std::string copy_of_input(size_t index) const;
  void send_dismissals();
  void send_orders();
  void open_first_files(const ResumeFlags& resume);
  IncomingFiles& uploads_of(MachineId machine);
  // Returns false if one of `fds` is ready, or the roster may have changed.
  bool exchange(std::vector<pollfd> fds);
  void on_connection(net::Connector::Result result, Instant now);
  void on_closed(const std::string& address, Instant now);
  void on_message(Connection& from, Message message, Instant now);
  void on_status(Connection& from, Status status, Instant now);
  void answer(Connection& to, const std::optional<Answer>& answer, Instant now);
  void forward(const Connection& from, auto message);
  void on_answer(Connection& from, const Answer& answer);
  Connection* connection_of(MachineId machine);
  // Skips a repetition of the last notice.
  void notice(const std::string& text);

  const EngineConfig& config_;
  const LaunchOptions& options_;
  LauncherFiles files_;
  const std::string given_token_, token_;
  const Welcome welcome_;
  const net::Address address_;  // at which it listens, if it does
  net::Connector connector_;
  Hosts hosts_;
  Roster roster_;
  Results results_;
  std::list<Connection> connections_;

  const net::Fd events_file_;
  WriteQueue output_, errors_, events_;
  std::string last_notice_;
  Instant next_refusal_notice_;

  bool has_begun_ = false;  // an attempt
  std::optional<Instant> lacks_machines_since_;
  // These outlast the channels.
  std::map<MachineId, IncomingFiles> uploads_;
  std::deque<OutgoingFiles> first_files_;  // the checkpoint and inputs that node 0's machine lacks
  std::optional<Instant> disk_fails_since_;
  // Why results were not stored, by their path, until a later version is.
  std::map<std::string, std::string> refusals_;
  bool has_news_ = false;
};

}  // namespace hemiola::fleet
