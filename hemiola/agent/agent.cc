#include "hemiola/agent/agent.h"

#include <fmt/core.h>
#include <signal.h>

#include <filesystem>
#include <list>
#include <sstream>

#include "hemiola/agent/gateway.h"
#include "hemiola/agent/uplink.h"
#include "hemiola/agent/workspace.h"
#include "hemiola/control/membership_server.h"
#include "hemiola/control/node_process.h"
#include "hemiola/control/output.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/launcher/results.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::fleet {
namespace {

constexpr int kAgentIntervalMs = 100;
// If the launcher is gone for all, the leader stops the job. The others leave this much later, in
// case it is gone only for them.
constexpr Duration kLeadersHeadStart = seconds(30);
constexpr Duration kLateCheckpoint = seconds(60), kWarningInterval = seconds(600);
constexpr size_t kMaxUnsentPrints = 1000;

class Agent {
 public:
  Agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges)
      : options_(options),
        uplink_(options.token, options.launcher, std::move(bridges)),
        gateway_(id_, options.token, std::move(gateway),
                 dials_launcher() ? net::Address::parse(options.launcher).host : "", folder_.path(),
                 [this](Message message) { send(std::move(message)); }) {}

  int run() try {
    for (bool has_more = false; !dismissal_;) {
      wait(has_more);
      now_ = steady_now();
      if (signals_.update()) leave();
      if (signals_.has_second()) return kStoppedEarlyStatus;
      for (Message& message : uplink_.serve(now_)) std::visit([this](auto& m) { on(m); }, message);
      if (dismissal_) break;
      if (!uplink_.is_open() || !is_attached_) do_without_launcher();
      serve_nodes();
      gateway_.serve(now_);
      has_more = is_attached_ && send_bulk();
      if (!is_attached_) continue;
      send_status();
      warn_of_late_checkpoint();
    }
    children_.clear();
    const int code = dismissal_->exit_code;
    if (workspace_ && is_attached_ && (code == kDoneStatus || code == kStoppedEarlyStatus))
      workspace_->remove();
    print_notice(dismissal_->reason);
    return code;
  } catch (const std::exception& error) {
    tell_launcher(exception_text(error));
    throw;
  }

 private:
  struct Child {
    std::optional<NodeProcess> process;
    ProcessState state;
    Orders::Process obeyed;
  };
  struct Request {
    net::Fd asker;
    std::string text;
  };

  // If not, the launcher has started it through a bridge.
  bool dials_launcher() const { return !options_.launcher.empty(); }

  void wait(bool has_more) {
    std::vector<pollfd> fds = {{signals_.fd(), POLLIN, 0}, {listener_.fd(), POLLIN, 0}};
    uplink_.watch(fds);
    gateway_.watch(fds);
    if (!is_attached_ || !uplink_.is_congested()) output_.watch(fds);
    if (store_) store_->add_descriptors(fds);
    for (const Request& request : requests_) fds.push_back({request.asker.get(), POLLIN, 0});
    for_each_process([&](NodeProcess& process) { process.watch(fds); });
    ::poll(fds.data(), fds.size(), has_more ? 0 : kAgentIntervalMs);
  }

  // ---- The launcher

  void send(Message message) {
    if (is_attached_) uplink_.send(encode_message(std::move(message)));
  }

  void tell_launcher(const std::string& text) {
    uplink_.send(
        encode_message(Printed{.errors = fmt::format("hemiola: {}: {}\n", options_.name, text)}));
  }

  // It is no error, because the difference may be harmless, such as the number of loader threads.
  void warn_of_other_command(const Welcome& welcome) {
    const uint64_t script = hash_of_script(options_.command);
    const bool is_edited =
        script != 0 && welcome.hash_of_script != 0 && script != welcome.hash_of_script;
    if (!is_edited && hash_of_arguments(options_.command) == welcome.hash_of_arguments) return;
    const std::string text = fmt::format(
        "warning: this machine has {} than the launcher, and trains with its own; that may change "
        "the result",
        is_edited ? "another version of the script" : "other arguments");
    print_notice(text);
    tell_launcher(text);
  }

  void warn_of_late_checkpoint() {
    const Duration delay = workspace_->checkpoint_delay(now_);
    if (delay < kLateCheckpoint || now_ < next_warning_) return;
    next_warning_ = now_ + kWarningInterval;
    tell_launcher(
        fmt::format("warning: a checkpoint has been on its way to the launcher for {}; if all "
                    "machines are lost, the job resumes from an older state",
                    human_seconds(delay.seconds())));
  }

  void on(const Welcome& welcome) {
    if (workspace_ && welcome.run_id != welcome_.run_id) {
      if (std::exchange(other_run_, welcome.run_id) != welcome.run_id) {
        tell_launcher(
            "this machine still belongs to an earlier run, which you can continue with --resume " +
            welcome_.run_folder);
      }
      return uplink_.close("it has begun another run");
    }
    if (welcome.needs_command == options_.is_built_in) {
      throw Error(welcome.needs_command
                      ? "the job runs a program; add its command, as in `hemiola join ADDRESS "
                        "python train.py`"
                      : "the job trains a built-in model; write only `hemiola join ADDRESS`");
    }
    if (welcome.needs_command && welcome.mark != welcome_.mark) warn_of_other_command(welcome);
    welcome_ = welcome;
    if (!workspace_) workspace_.emplace(welcome, id_);
    workspace_->on_new_channel();
    is_attached_ = true;
    last_status_.clear();
    last_error_.clear();
    send_status();
    print_notice("connected to the launcher of " + welcome.run_folder);
  }

  void on(const Orders& orders) {
    if (!is_attached_) return;
    gateway_.set_peers(orders.peers);
    leads_ = orders.leader == id_;
    const auto is_unlisted = [&](const auto& entry) {
      return std::ranges::count(orders.processes, entry.first, &Orders::Process::instance) == 0;
    };
    std::erase_if(children_, is_unlisted);
    if (std::exchange(attempt_, orders.attempt) != orders.attempt || !store_)
      store_.emplace(store_socket_, orders.membership);
    if (store_->membership().generation != orders.membership.generation)
      store_->publish(orders.membership);
    for (const Orders::Process& process : orders.processes) obey(process);
  }

  void on(const Dismissal& dismissal) { dismissal_ = dismissal; }
  void on(const LinkRequest& request) { gateway_.on(request, now_); }
  void on(const Segment& segment) { gateway_.on(segment); }
  void on(const Answer& answer) { workspace_.value().on(answer, now_); }
  void on(const Offer& offer) { send(*incoming_.on(offer)); }
  void on(const Chunk& chunk) {
    if (auto answer = incoming_.on(chunk)) send(std::move(*answer));
  }
  void on(const auto&) { uplink_.close("it sent an invalid message"); }

  void send_status() {
    net::Address address = options_.address;
    if (address.host.empty()) address.host = uplink_.own_host();
    if (address.port == 0) address.port = gateway_.port();
    Status status{.machine = id_,
                  .predecessor = workspace_->predecessor(),
                  .name = options_.name,
                  .address = address.text(),
                  .is_announced = options_.is_announced,
                  .slots = options_.slots,
                  .sees_run_folder = workspace_->is_shared(),
                  .is_leaving = is_leaving_,
                  .is_uploading = workspace_->is_uploading(),
                  .probes = gateway_.probes()};
    for (const auto& [instance, child] : children_) status.processes.push_back(child.state);
    const Bytes bytes = encode_message(std::move(status));
    if (std::exchange(last_status_, as_text(bytes)) != as_text(bytes)) uplink_.send(bytes);
  }

  // Returns true if there may be more to send at once.
  bool send_bulk() {
    if (uplink_.is_congested()) return false;
    auto upload = workspace_->next_message(now_);
    if (upload) send(std::move(*upload));
    return gateway_.send_segments() || upload;
  }

  void do_without_launcher() {
    if (std::exchange(is_attached_, false)) detached_at_ = now_;
    store_.reset();
    const std::string problem =
        fmt::format("cannot reach the launcher at {}: {}", options_.launcher, uplink_.error());
    if (!workspace_ && uplink_.was_refused()) throw Error(problem);
    if (!uplink_.error().empty() && std::exchange(last_error_, problem) != problem) {
      print_notice(problem + "; trying for " + human_seconds(welcome_.patience.seconds()));
    }
    const Duration overdue = now_ - detached_at_ - welcome_.patience;
    const bool is_idle = std::ranges::none_of(
        children_, [](const auto& entry) { return entry.second.state.running; });
    if (is_idle && (is_leaving_ || overdue > Duration{})) {
      const bool keeps_results =
          workspace_ && !workspace_->is_shared() && has_checkpoint(workspace_->path());
      dismissal_ = {
          signals_.first() != 0 ? kStoppedEarlyStatus : kRetryStatus,
          problem + (keeps_results ? "; join again from this folder to upload the checkpoint in " +
                                         workspace_->path()
                                   : "")};
    } else if (leads_ && overdue > Duration{} && !std::exchange(stops_job_, true)) {
      is_leaving_ = true;
      for_each_process([](NodeProcess& process) { process.interrupt(SIGTERM); });
    } else if (overdue > kLeadersHeadStart && !is_leaving_) {
      leave();
    }
    if (is_leaving_ && workspace_) workspace_->release_askers();
    if (overdue > kLeadersHeadStart + ClusterOptions().patience) children_.clear();
  }

  // ---- The nodes

  void for_each_process(const std::function<void(NodeProcess&)>& action) {
    for (auto& [instance, child] : children_) {
      if (child.process) action(*child.process);
    }
  }

  void leave() {
    print_notice("leaving the job; send a second signal to stop immediately");
    is_leaving_ = true;
    for_each_process([](NodeProcess& process) {
      process.request(NodeProcess::Request::leave_now);
      if (!process.state().report.joined) process.kill();
    });
  }

  void obey(const Orders::Process& orders) {
    if (!children_.contains(orders.instance)) {
      if (orders.startup.empty() || is_leaving_) return;
      start(children_[orders.instance], orders);
      if (const auto& state = children_[orders.instance].state; state.running)
        print_notice(fmt::format("started node {}", state.node));
    }
    Child& child = children_.at(orders.instance);
    const Orders::Process before = std::exchange(child.obeyed, orders);
    if (!child.process) return;
    if (orders.request != 0 && orders.request != before.request)
      child.process->request(static_cast<NodeProcess::Request>(orders.request));
    if (orders.signal != 0 && before.signal == 0) child.process->interrupt(orders.signal);
    if (orders.signal != 0) workspace_->release_askers();  // the launcher waits for the files
    if (orders.kill) child.process->kill();
  }

  std::string copy_of_resumed() const { return workspace_->path() + "/" + kResumedCheckpoint; }

  // The launcher's paths mean nothing here.
  void adapt_to_this_machine(StartupMessage& startup) {
    NodePlace& place = startup.place;
    place.listen = "unix:" + gateway_.listener_of(place.self.value);
    place.agent = listener_.address();
    if (!place.store_socket.empty()) place.store_socket = store_socket_;
    Flags& flags = startup.flags;
    if (flags.resume && !workspace_->is_shared()) {
      resumed_from_ = std::exchange(flags.resume.path, copy_of_resumed());
    } else if (flags.resume &&
               hash_of_manifest_in(flags.resume.path) != flags.resume.manifest_hash) {
      flags.resume.path = std::filesystem::path(welcome_.working_directory) / flags.resume.path;
    }
    for (NamedSetting& setting : startup.settings) {
      if (setting.where == kCopiedInput)
        setting.text = std::filesystem::path(workspace_->path()) / setting.text;
    }
    flags.run_folder = workspace_->path();
    flags.folder_is_explicit = true;
    if (!flags.events_file.empty()) flags.events_file = output_.events_file();
    if (dials_launcher()) flags.terminal = flags.colour = false;
    startup.environment[kAgentVariable] = request_socket_;
    startup.environment["PYTHONUNBUFFERED"] = "1";
  }

  void start(Child& child, const Orders::Process& orders) try {
    StartupMessage startup = decode_startup_message(Bytes::copy_of(orders.startup));
    adapt_to_this_machine(startup);
    const NodeCommand command{options_.command, output_.output_fd(), output_.errors_fd()};
    child.state = child.process.emplace(startup, command).state();
  } catch (const Error& error) {
    child.state = {.instance = orders.instance, .report = {.outcome = node_outcome(error)}};
  }

  void serve_nodes() {
    if (!workspace_) return;
    bool has_ended = false;
    for (auto& [instance, child] : children_) {
      if (!child.state.running) continue;
      child.process->update();
      child.state = child.process->state();
      if (child.state.running) continue;
      has_ended = true;
      workspace_->on_process_end(leads_ && child.state.is_graceful());
    }
    if (has_ended || !is_attached_ || !uplink_.is_congested()) pass_on_output();
    if (store_)
      store_->serve([this](const Outbox::Proposal& p, int) {
        send(Proposal{attempt_, p.after, p.membership});
      });
    net::SocketAddress from;
    while (net::Fd asker = listener_.accept(from)) requests_.push_back({std::move(asker)});
    requests_.remove_if([this](Request& request) { return read_request(request); });
  }

  void pass_on_output() {
    Printed printed = output_.take(
        {{copy_of_resumed(), resumed_from_}, {workspace_->path(), welcome_.run_folder}});
    // The nodes may quote their peers.
    own_output_.write(safe_for_terminal(printed.output));
    own_errors_.write(safe_for_terminal(printed.errors));
    if (printed.fields() != Printed().fields()) unsent_.push_back(std::move(printed));
    // Without a launcher this drops the oldest.
    for (; unsent_.size() > (is_attached_ ? 0 : kMaxUnsentPrints); unsent_.pop_front())
      send(std::move(unsent_.front()));
  }

  // Returns true once the request is complete.
  bool read_request(Request& request) {
    char bytes[4096];
    ssize_t got = 0;
    while ((got = ::recv(request.asker.get(), bytes, sizeof bytes, 0)) > 0)
      request.text.append(bytes, static_cast<size_t>(got));
    if (got < 0) return errno != EAGAIN;
    std::istringstream words(request.text);
    std::string verb, rest;
    uint32_t node = 0;
    if (words >> verb && verb == "link") words >> node;
    std::getline(words >> std::ws, rest, '\0');
    if (verb == "link") gateway_.open_link(std::move(request.asker), node, rest, now_);
    if (verb == "deliver") workspace_->deliver(rest, std::move(request.asker));
    if (verb == "follow") workspace_->follow(rest, std::move(request.asker));
    if (verb == "withdraw") workspace_->withdraw(rest);
    return true;
  }

  const AgentOptions& options_;
  const MachineId id_ = random_id();
  const PrivateFolder folder_;
  const std::string store_socket_ = folder_.path() + "/store";
  const std::string request_socket_ = folder_.path() + "/agent";
  InterceptedSignals signals_;
  Instant now_ = steady_now();

  Uplink uplink_;
  bool is_attached_ = false;  // the open channel has begun with a Welcome to this run
  Instant detached_at_ = now_;
  Welcome welcome_{.patience = ClusterOptions().patience};
  std::string last_status_, last_error_, other_run_;
  uint64_t attempt_ = 0;
  Instant next_warning_;
  bool leads_ = false, is_leaving_ = false, stops_job_ = false;
  std::optional<Dismissal> dismissal_;

  Gateway gateway_;
  std::optional<Workspace> workspace_;  // from the first Welcome on
  std::string resumed_from_;            // the launcher's path of copy_of_resumed()
  IncomingFiles incoming_{
      [this](const Offer& offer) { return workspace_.value().place_for(offer); }};
  std::optional<net::MembershipServer> store_;
  net::Listener listener_ = net::Listener::open("unix:" + request_socket_);
  std::list<Request> requests_;
  NodeOutput output_{folder_.path()};
  WriteQueue own_output_{STDOUT_FILENO}, own_errors_{STDERR_FILENO};
  std::deque<Printed> unsent_;
  std::map<uint64_t, Child> children_;  // by instance
};

}  // namespace

int run_agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges) {
  ::signal(SIGHUP, SIG_IGN);  // it outlives the ssh session in which it was typed
  raise_limit_of_open_files();
  return Agent(options, std::move(gateway), std::move(bridges)).run();
}

}  // namespace hemiola::fleet
