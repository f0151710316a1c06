#include "hemiola/agent/agent.h"

#include <fmt/format.h>
#include <signal.h>

#include <filesystem>
#include <list>
#include <ranges>
#include <sstream>

#include "hemiola/agent/agent_policy.h"
#include "hemiola/agent/folder_copy.h"
#include "hemiola/agent/gateway.h"
#include "hemiola/agent/gpus.h"
#include "hemiola/agent/local_ranks.h"
#include "hemiola/agent/membership_server.h"
#include "hemiola/agent/node_process.h"
#include "hemiola/agent/python_hook.h"
#include "hemiola/agent/unnamed_launcher.h"
#include "hemiola/agent/uplink.h"
#include "hemiola/agent/workspace.h"
#include "hemiola/control/output.h"
#include "hemiola/control/output_buffer.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/control/scheduler.h"
#include "hemiola/control/secret.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::fleet {
namespace {

constexpr int kAgentIntervalMs = 100;
constexpr Duration kLateCheckpoint = seconds(60), kWarningInterval = seconds(600);
constexpr Duration kShortOutage = seconds(10);

class Agent {
 public:
  Agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges, net::Fd parent)
      : options_(options),
        is_child_(parent),
        uplink_(options.token, net::SigningKey(random_secret()), options.launcher,
                std::move(bridges)),
        gateway_(id_, options.token, std::move(gateway), folder_.path(),
                 [this](Message message) { send(std::move(message)); }) {
    if (is_child_) uplink_.use_parent(std::move(parent), now_);
    if (!is_child_) output_.emplace(folder_.path());
  }

  int run() try {
    for (bool has_more = true; !dismissal_;) {
      wait(has_more);
      now_ = steady_now();
      if (signals_.update() && !is_child_) leave();
      if (signals_.has_second() && !is_child_) return kStoppedEarlyStatus;
      serve_launcher();
      if (dismissal_) break;
      if (is_child_ && !uplink_.error().empty()) return kRetryStatus;
      if (!uplink_.is_open() || !policy_.is_attached()) do_without_launcher();
      serve_nodes();
      consult_policy();
      gateway_.serve(now_);
      has_more = policy_.is_attached() && send_bulk();
      if (!policy_.is_attached()) continue;
      send_status();
      warn_of_late_checkpoint();
    }
    children_.clear();
    const int code = dismissal_->exit_code;
    if (workspace_ && policy_.is_attached() && (code == kDoneStatus || code == kStoppedEarlyStatus))
      workspace_->remove();
    if (!shares_log() || !(dismissal_->ends_job || is_child_)) print_notice(dismissal_->reason);
    return code;
  } catch (const std::exception& error) {
    if (!shares_log()) tell_launcher(exception_text(error));
    throw;
  }

 private:
  struct Child {
    std::optional<NodeProcess> process;
    ProcessState state;
  };
  struct Request {
    net::Fd asker;
    std::string text;
  };

  // If not, the launcher has started it.
  bool dials_launcher() const { return !options_.launcher.empty(); }
  bool shares_log() const { return is_child_ || options_.scheduler_job; }
  bool is_local_job() const { return welcome_.mark.empty(); }

  void print_to_own_log(const std::string& text) const {
    if (!shares_log()) print_notice(text);
  }

  void wait(bool has_more) {
    std::vector<pollfd> fds = {{signals_.fd(), POLLIN, 0}, {listener_.fd(), POLLIN, 0}};
    uplink_.watch(fds);
    gateway_.watch(fds);
    if (output_) output_->watch(fds);
    if (store_) store_->watch(fds);
    for (const Request& request : requests_) fds.push_back({request.asker.get(), POLLIN, 0});
    for (const auto& [instance, child] : children_) {
      if (child.process) child.process->watch(fds);
    }
    ::poll(fds.data(), fds.size(), has_more ? 0 : kAgentIntervalMs);
  }

  // ---- The launcher

  void send(Message message) {
    if (policy_.is_attached()) uplink_.send(encode_message(std::move(message)));
  }

  void tell_launcher(const std::string& text) {
    // The launcher names a machine at its first status.
    const std::string sender =
        policy_.is_attached() ? "" : "a machine with the host name " + options_.name + ": ";
    uplink_.send(encode_message(Printed{.notice = sender + text}));
  }

  void warn(const std::string& text) {
    print_to_own_log("warning: " + text);
    tell_launcher("warning: " + text);
  }

  // It is no error, because the difference may be harmless, such as the number of loader threads.
  void warn_of_other_command(const Welcome& welcome) {
    if (hash_of_arguments(options_.command) == welcome.hash_of_arguments) return;
    warn(
        "this machine has other arguments than the launcher, and trains with its own; that may "
        "change the result");
  }

  void warn_of_overruling(const std::string& what) {
    if (!overruled_.insert(what).second) return;
    warn(fmt::format(
        "the new launcher may not change {} on this machine, which has joined {}; to allow that, "
        "start `hemiola join` again with the new address",
        what, options_.launcher));
  }

  void warn_of_starting_over() {
    const std::string copy = welcome_.is_new_run ? earlier_copy_of(welcome_) : "";
    if (copy.empty()) return;
    warn(fmt::format(
        "the job starts from the beginning, but this machine has a checkpoint of an earlier "
        "run in {}; delete that folder, or to continue from it stop the job and run this "
        "on this machine:\n  {}",
        copy, launch_command(copy)));
  }

  // The command with which this machine continues the run in `folder` as its launcher.
  std::string launch_command(const std::string& folder) const {
    std::vector<std::string> words = welcome_.job_words;
    words.insert(words.end(),
                 {"--listen", std::to_string(welcome_.port ? welcome_.port : 7070), "-n", "0",
                  "--resume=" + std::filesystem::proximate(folder).string()});
    if (!options_.lacks_command)
      words.insert(words.end(), options_.command.begin(), options_.command.end());
    // The user's shell does not find a program that uvx has started by its name.
    words.insert(words.begin(), options_.program);
    return (copy_ ? "cd " + shell_words({copy_->path()}) + " && " : "") + "HEMIOLA_TOKEN=... " +
           shell_words(words);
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

  void serve_launcher() {
    for (Message& message : uplink_.serve(now_)) {
      const auto* welcome = std::get_if<Welcome>(&message);
      if (welcome && refuses(*welcome)) break;
      // A scheduler's first task may fail before it has a run.
      const bool is_expected = welcome || policy_.is_attached() || fetching_ ||
                               (!workspace_ && std::holds_alternative<Dismissal>(message));
      if (is_expected) std::visit([this](auto& m) { on(m); }, message);
    }
    if (!uplink_.is_open()) fetching_.reset();
  }

  // Until the first launcher has answered, the agent dials only the address that its user gave.
  bool is_launcher_named() const {
    return !dials_launcher() || !workspace_ || uplink_.launcher_key() == named_key_;
  }

  bool refuses(const Welcome& welcome) {
    const auto refuse = [&](const char* reason, const std::string& warning) {
      if (std::exchange(refused_mark_, welcome.mark) != welcome.mark) warn(warning);
      uplink_.close(reason);
      return true;
    };
    if (options_.scheduler_job && welcome.scheduler_job != options_.scheduler_job) {
      throw Error("another job's launcher listens at " + options_.launcher +
                  "; choose another port with --listen");
    }
    if (left_keys_.contains(uplink_.launcher_key())) {
      return refuse("it has been replaced",
                    "another launcher has continued this run, so the one in " + welcome.run_folder +
                        " has an older state; this machine returns to it only if you start "
                        "`hemiola join` again");
    }
    if (!is_launcher_named() && copy_ && !copy_->is_complete()) {
      return refuse("it may not send files",
                    "this machine has only a part of the job's files, and takes the rest only from "
                    "the launcher that it has joined; start `hemiola join` again with the address "
                    "of the new one");
    }
    if (!workspace_ || welcome.run_id == welcome_.run_id) return false;
    return refuse(
        "it has begun another run",
        fmt::format("this machine belongs to an earlier run, and joins the new one only if you "
                    "start `hemiola join` again; to continue the earlier one, use {} "
                    "at its launcher, or run this on this machine:\n  {}",
                    shell_words({"--resume=" + launchers_folder_}),
                    launch_command(workspace_->path())));
  }

  // Files must not change under running nodes.
  void on(const Welcome& welcome) {
    fetching_.reset();
    if (!is_launcher_named()) {
      attach(welcome);
      if (welcome.shared && welcome_.shared && welcome.shared->hash != welcome_.shared->hash)
        warn_of_overruling("the shared files");
      return;
    }
    if (!welcome.shared || !(options_.lacks_command || copy_) || !is_idle()) return adopt(welcome);
    accept(welcome.shared->command);
    if (!copy_) copy_.emplace(welcome.job_name);
    fetching_ = welcome;
    continue_fetching(copy_->on_new_channel(*welcome.shared, welcome.run_id));
  }

  // Nothing is fetched before this, so a launcher that is turned down leaves no file.
  void accept(std::vector<std::string> command) {
    if (command.empty()) throw Error("the launcher shares no command");
    // The launcher's interpreter may be in a place that this machine lacks.
    if (command[0].starts_with('/') && !is_there(command[0]))
      command[0] = std::filesystem::path(command[0]).filename();
    if (uplink_.launcher_key() != named_key_ || command != options_.command) {
      print_to_own_log("the job shares its folder, and its command is\n  " + quoted(command));
      if (options_.asks) require_consent();
    }
    named_key_ = uplink_.launcher_key();
    options_.command = std::move(command);
    options_.lacks_command = false;
  }

  void continue_fetching(std::optional<Fetch> fetch) {
    policy_.on_detached(now_);
    if (fetch) uplink_.send(encode_message(std::move(*fetch)));
    if (const std::string summary = copy_->take_summary(); !summary.empty()) {
      print_to_own_log(summary);
      if (!copy_->is_complete()) tell_launcher(summary);
    }
    if (!copy_->is_complete()) return;
    std::filesystem::current_path(copy_->path());
    ::setenv("PWD", copy_->path().c_str(), 1);
    adopt(*std::exchange(fetching_, std::nullopt));
  }

  // A line break could push the start of a command off the screen.
  static std::string quoted(const std::vector<std::string>& command) {
    std::string text;
    for (const char c : shell_words(command)) text += c == '\n' ? "\\n" : std::string(1, c);
    return text;
  }

  // The channel may break meanwhile, and is then opened again.
  void require_consent() {
    std::fputs("Run it on this machine, as you? [y/N] ", stderr);
    pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {signals_.fd(), POLLIN, 0}};
    std::string answer(64, '\0');
    while (::poll(fds, 2, -1) < 0 && errno == EINTR) {
    }
    const ssize_t got = fds[0].revents ? ::read(STDIN_FILENO, answer.data(), answer.size()) : 0;
    answer.resize(std::max<ssize_t>(got, 0));
    now_ = steady_now();
    if (answer == "y\n" || answer == "Y\n" || answer == "yes\n") return;
    if (::isatty(STDIN_FILENO) != 1 || answer.empty()) std::fputs("\n", stderr);
    throw Error("the command was not accepted; answer y, or join with --yes");
  }

  // Of the named launcher.
  void adopt(const Welcome& welcome) {
    if (welcome.mark.empty() && !is_child_) throw Error("the launcher runs only a local job");
    if (welcome.needs_command == options_.lacks_command) {
      throw Error(welcome.needs_command
                      ? "the job runs a program; add its command, as in `hemiola join ADDRESS "
                        "python train.py`, or start the launcher with --share"
                      : "the job trains a built-in model; write only `hemiola join ADDRESS`");
    }
    const bool is_first = !workspace_, is_new_launcher = welcome.mark != welcome_.mark;
    welcome_ = welcome;
    named_key_ = uplink_.launcher_key();
    working_directory_ = std::filesystem::current_path();
    if (is_first) {
      workspace_.emplace(welcome, id_);
      if (!is_local_job() && welcome.needs_command)
        local_ranks_.emplace(folder_of_user() + "/ranks", welcome.run_id, environment(),
                             options_.slots);
    }
    attach(welcome);
    if (welcome.needs_command && !copy_ && is_new_launcher) warn_of_other_command(welcome);
    if (is_first && !is_local_job()) warn_of_starting_over();
  }

  void attach(const Welcome& welcome) {
    const std::string earlier = std::exchange(attached_key_, uplink_.launcher_key());
    if (!earlier.empty() && earlier != attached_key_) {
      left_keys_.insert(earlier);
      policy_.on_new_launcher();
      workspace_->forget_uploads();
    }
    launchers_folder_ = welcome.run_folder;
    workspace_->on_new_channel();
    gateway_.set_launcher_host(uplink_.launcher_host());
    gateway_.set_uses_tcp(welcome.uses_tcp);
    policy_.on_attached(welcome.patience);
    has_offered_to_launch_ = false;
    last_status_.clear();
    last_error_.clear();
    send_status();
    print_to_own_log("connected to the launcher of " + welcome.run_folder);
  }

  void on(const Orders& orders) {
    if (policy_.is_attached()) policy_.on_orders(orders);
  }

  // If this machine becomes the launcher, others may name it, and so trust what it has kept.
  void on(SavedAttempt& attempt) {
    if (!policy_.is_attached()) return;
    attempt.startup = encode_as_text(permitted(attempt.startup));
    workspace_->keep(attempt);
  }

  StartupMessage permitted(const std::string& encoded) {
    StartupMessage startup = decode_startup_message(Bytes::copy_of(encoded));
    if (attached_key_ == named_key_) return startup;
    for (const std::string& setting : restrict_to(welcome_, startup)) warn_of_overruling(setting);
    return startup;
  }

  // A scheduler may end all tasks when one fails, so a task that was refused waits for the job's
  // end.
  void on(const Dismissal& dismissal) {
    if (!options_.scheduler_job || dismissal.ends_job || policy_.is_leaving()) {
      dismissal_ = dismissal;
    } else {
      policy_.on_refused();
    }
  }
  void on(const LinkRequest& request) { gateway_.on(request, now_); }
  void on(const Segment& segment) { gateway_.on(segment, now_); }
  void on(const Answer& answer) { workspace_.value().on(answer, now_); }
  void on(const Offer& offer) { send(*incoming_.on(offer)); }
  void on(const Departure&) { leave(); }
  void on(const Chunk& chunk) {
    if (fetching_) return continue_fetching(copy_->on(chunk));
    if (auto answer = incoming_.on(chunk)) send(std::move(*answer));
  }
  void on(const auto&) { uplink_.close("it sent an invalid message"); }

  std::string address_of_gateway() const {
    if (is_local_job()) return "";
    net::Address address = options_.address;
    if (address.host.empty()) address.host = uplink_.own_host();
    if (address.port == 0) address.port = gateway_.port();
    return address.text();
  }

  void send_status() {
    Status status{.machine = id_,
                  .predecessor = workspace_->predecessor(),
                  .name = options_.name,
                  .address = address_of_gateway(),
                  .is_announced = options_.is_announced,
                  .slots = options_.slots,
                  .sees_run_folder = workspace_->is_shared(),
                  .is_leaving = policy_.is_leaving(),
                  .is_uploading = workspace_->is_uploading() || policy_.has_abandoned(),
                  .probes = gateway_.probes(),
                  .working_directory = working_directory_,
                  .home = home_};
    status.processes = states();
    std::erase_if(status.processes, [&](auto& p) { return policy_.is_abandoned(p.instance); });
    const Bytes bytes = encode_message(std::move(status));
    if (std::exchange(last_status_, as_text(bytes)) != as_text(bytes)) uplink_.send(bytes);
  }

  // Returns true if there may be more to send at once.
  bool send_bulk() {
    if (uplink_.is_congested()) return false;
    auto upload = workspace_->next_message(now_);
    if (upload) send(std::move(*upload));
    return gateway_.send_segments(now_) || upload;
  }

  void on_launcher_lost() {
    policy_.on_detached(now_);
    store_.reset();
    if (welcome_.port == 0 || !dials_launcher()) return;
    std::set<std::string> successors;
    for (const std::string& host : gateway_.hosts())
      successors.insert(net::Address{.host = host, .port = welcome_.port}.text());
    uplink_.add_successors(successors);
  }

  void report_outage(const std::string& problem) {
    if (uplink_.error().empty()) return;
    if (std::exchange(last_error_, problem) != problem && (workspace_ || !shares_log())) {
      print_notice(problem + (options_.keeps_dialling
                                  ? "; trying again"
                                  : "; trying for " + human_seconds(policy_.patience().seconds())));
    }
    if (!workspace_ || !options_.keeps_dialling || policy_.outage(now_) < kShortOutage ||
        std::exchange(has_offered_to_launch_, true))
      return;
    print_notice(
        "if the launcher is gone for good, one machine can replace it while `hemiola join` keeps "
        "running on all; for this one, run in the same folder:\n  " +
        launch_command(workspace_->path()));
  }

  std::string outage_text() const {
    return fmt::format("cannot reach the launcher at {}: {}", options_.launcher, uplink_.error());
  }

  void do_without_launcher() {
    if (policy_.is_attached()) on_launcher_lost();
    if (!workspace_ && uplink_.was_refused()) {
      throw Error(outage_text() + (options_.scheduler_job
                                       ? "; give all tasks the same HEMIOLA_TOKEN and version"
                                       : ""));
    }
    report_outage(outage_text());
  }

  bool keeps_checkpoint() const {
    return workspace_ && !workspace_->is_shared() && has_checkpoint(workspace_->path());
  }

  std::string reason_to_exit() const {
    const std::string reason = uplink_.is_open() ? "this machine has left the job" : outage_text();
    if (options_.scheduler_job && workspace_)
      return reason + "; to continue the run, start all tasks again with --resume auto";
    if (!keeps_checkpoint()) return reason;
    return reason + "; join again from this folder to upload the checkpoint in " +
           workspace_->path();
  }

  // ---- The nodes

  std::vector<ProcessState> states() const {
    return children_ | std::views::values | std::views::transform(&Child::state) |
           std::ranges::to<std::vector>();
  }
  bool is_idle() const { return std::ranges::none_of(states(), &ProcessState::running); }

  void leave() {
    print_to_own_log("leaving the job; send a second signal to stop immediately");
    policy_.leave();
  }

  void consult_policy() {
    const auto actions = policy_.update(states(), policy_.is_leaving() && keeps_checkpoint(), now_);
    for (const uint64_t instance : actions.forget) children_.erase(instance);
    if (policy_.has_abandoned()) store_.reset();
    if (actions.orders) obey(*actions.orders);
    for (const Orders::Process& news : actions.processes) obey(news);
    if (workspace_ && !policy_.may_await_uploads()) workspace_->release_askers();
    if (actions.exit_code) dismissal_ = {*actions.exit_code, reason_to_exit()};
  }

  void obey(const Orders& orders) {
    gateway_.set_peers(orders.peers);
    leads_ = orders.leader == id_;
    if (std::exchange(attempt_, orders.attempt) != orders.attempt || !store_)
      store_.emplace(store_socket_);
    store_->publish(orders.membership);
    pass_on(orders.refusals);
  }

  void pass_on(const std::vector<Orders::Refusal>& refusals) try {
    if (std::exchange(refusals_, refusals) != refusals)
      publish_file(refusals_file_, as_text(encode_message(Orders{.refusals = refusals})));
  } catch (const Error& error) {
    warn(std::string(error.what()) + "; the run's summary may not name the refused machines");
  }

  void obey(const Orders::Process& news) {
    Child& child = children_[news.instance];
    if (!news.startup.empty()) start(child, news);
    if (!child.process) return;
    if (news.request != 0) child.process->request(static_cast<NodeProcess::Request>(news.request));
    if (news.signal != 0) child.process->interrupt(news.signal);
    if (news.kill) child.process->kill();
  }

  std::string copy_of_resumed() const { return workspace_->path() + "/" + kResumedCheckpoint; }

  std::string thread_count(const std::string& jobs) {
    const std::string own = environment()[kThreadCountVariable];
    if (own.empty() || own == jobs) return jobs;
    if (!std::exchange(has_warned_of_threads_, true)) {
      warn(fmt::format(
          "this machine keeps its OMP_NUM_THREADS={} instead of the job's {}; another number of "
          "threads may change the last bits of the result, so unset it if those matter",
          own, jobs));
    }
    return own;
  }

  // The launcher's paths mean nothing here.
  void adapt_to_this_machine(StartupMessage& startup) {
    NodePlace& place = startup.place;
    place.listen = "unix:" + gateway_.listener_of(place.self.value);
    place.agent = listener_.address();
    place.store_socket = store_socket_;
    place.refusals_file = refusals_file_;
    place.is_launchers = options_.is_launchers;
    Flags& flags = startup.flags;
    if (flags.resume && !workspace_->is_shared()) {
      resumed_from_ = std::exchange(flags.resume.path, copy_of_resumed());
    } else if (flags.resume && !sees_checkpoint(flags.resume)) {
      flags.resume.path = std::filesystem::path(welcome_.working_directory) / flags.resume.path;
    }
    for (NamedSetting& setting : startup.settings) {
      if (setting.where == kCopiedInput)
        setting.text = std::filesystem::path(workspace_->path()) / setting.text;
    }
    flags.run_folder = workspace_->path();
    if (!output_) return;
    if (!flags.events_file.empty()) flags.events_file = output_->events_file();
    flags.terminal = flags.colour = false;  // the launcher draws the progress bar
  }

  // See python/hemiola/torch/_at_once.py. A machine or process that comes later must not fail a
  // job.
  std::string at_once_for(const StartupMessage& startup, uint32_t slot) const {
    const std::vector<uint32_t>& sizes = options_.micro_batches_at_once;
    const bool comes_later = (dials_launcher() && !options_.scheduler_job) ||
                             startup.place.joins_later || startup.flags.resumes_own_checkpoint;
    const size_t at = sizes.size() == 1 ? 0 : slot;
    return fmt::format("{} {} {}/at_once{}", at < sizes.size() ? sizes[at] : 1,
                       comes_later ? "warn" : "refuse", folder_.path(), slot);
  }

  // A launcher sends no variables, because with one such as LD_PRELOAD it could run its own code.
  NodeCommand command_for(const StartupMessage& startup, uint32_t slot) {
    const uint32_t rank = local_ranks_ ? local_ranks_->of_slot(slot) : slot;
    NodeCommand command{options_.command,
                        {{kAgentVariable, request_socket_},
                         {kNodeVariable, std::to_string(startup.place.self.value)},
                         {kNodesVariable, std::to_string(startup.nodes)},
                         {"HEMIOLA_RESTARTS", std::to_string(startup.restarts)},
                         {"HEMIOLA_DEVICE_NOTE", fmt::format("{}/devices{}", folder_.path(), rank)},
                         {"LOCAL_RANK", std::to_string(rank)},
                         {"LOCAL_WORLD_SIZE", std::to_string(std::max(options_.slots, rank + 1))}}};
    if (!has_neighbours_)
      has_neighbours_ = options_.slots > 1 || (local_ranks_ && local_ranks_->are_shared());
    if (startup.user_program && (*has_neighbours_ || rank > 0 || options_.gpus_per_node > 0))
      command.prepare = [this, rank] { gpus_.confine(rank); };
    if (startup.user_program) {
      command.variables.merge(variables_for_python_hook(environment()));
      command.variables["HEMIOLA_IS_FIRST"] = startup.is_first_of_run() ? "1" : "0";
      command.variables["HEMIOLA_AT_ONCE"] = at_once_for(startup, slot);
      command.variables["HEMIOLA_LIKE_GPUS"] = std::to_string(startup.number("job.like_gpus"));
    }
    if (copy_) {
      command.variables["HEMIOLA_FOLDER_COPY"] = copy_->path();
    } else if (!workspace_->is_shared()) {
      command.variables["HEMIOLA_REMOTE_MACHINE"] = options_.name;
    }
    if (!startup.thread_count.empty())
      command.variables[kThreadCountVariable] = thread_count(startup.thread_count);
    if (!output_) return command;
    command.variables["PYTHONUNBUFFERED"] = "1";
    command.output = output_->output_fd();
    command.errors = output_->errors_fd();
    return command;
  }

  void start(Child& child, const Orders::Process& orders) try {
    StartupMessage startup = permitted(orders.startup);
    startup.place.instance = orders.instance;
    adapt_to_this_machine(startup);
    child.state = child.process.emplace(startup, command_for(startup, orders.slot)).state();
    print_to_own_log(fmt::format("started node {}", child.state.node));
  } catch (const Error& error) {
    child.state = {.instance = orders.instance, .report = {.outcome = node_outcome(error)}};
  }

  void serve_nodes() {
    if (!workspace_) return;
    bool has_ended = false;
    for (auto& [instance, child] : children_) {
      if (!child.state.running) continue;
      child.process->update();
      const std::string earlier = std::exchange(child.state, child.process->state()).report.standby;
      const std::string& standby = child.state.report.standby;
      if (standby != earlier && std::exchange(last_standby_, standby) != standby)
        print_to_own_log(standby);
      if (child.state.running) continue;
      has_ended = true;
      workspace_->on_process_end(leads_ && child.state.is_graceful() &&
                                 !policy_.is_abandoned(instance));
    }
    if (output_) pass_on_output(has_ended);
    if (store_) {
      store_->set_restored_routes(gateway_.restored_routes());
      store_->serve(
          [this](const MembershipFrame& p) { send(Proposal{attempt_, p.after, p.membership}); });
    }
    net::SocketAddress from;
    while (net::Fd asker = listener_.accept(from)) requests_.push_back({std::move(asker)});
    requests_.remove_if([this](Request& request) { return read_request(request); });
  }

  // The last words of a process must precede the news of its end.
  void pass_on_output(bool has_ended) {
    Printed printed = output_->take(
        {{copy_of_resumed(), resumed_from_}, {workspace_->path(), launchers_folder_}});
    if (!shares_log() || !policy_.is_attached()) {
      print_safely(STDOUT_FILENO, printed.output);
      print_safely(STDERR_FILENO, printed.errors);
    }
    unsent_.push(std::move(printed));
    while (policy_.is_attached() && !unsent_.empty() && (has_ended || !uplink_.is_congested()))
      send(unsent_.pop());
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
    if (words >> verb && (verb == "link" || verb == "alone" || verb == "place")) words >> node;
    std::getline(words >> std::ws, rest, '\0');
    if (verb == "link") gateway_.open_link(std::move(request.asker), node, rest, now_);
    if (verb == "deliver") workspace_->deliver(rest, std::move(request.asker));
    if (verb == "follow") workspace_->follow(rest, std::move(request.asker));
    if (verb == "withdraw") workspace_->withdraw(rest);
    for (auto& [instance, child] : children_) {
      if (!child.state.running || child.state.node != node) continue;
      if (verb == "place") child.process->give_place(request.asker.get());
      if (verb == "alone" && child.process->refuses_descendant())
        send_on_control(request.asker.get(), "no", 2);
    }
    return true;
  }

  std::string working_directory_;
  const std::string home_ = environment()["HOME"];
  AgentOptions options_;  // a launcher may share the command
  const bool is_child_;
  // It is destroyed last, because the launcher takes a closed channel for the agent's end.
  Uplink uplink_;
  const MachineId id_ = uplink_.self();
  const PrivateFolder folder_;
  const std::string store_socket_ = folder_.path() + "/store";
  const std::string refusals_file_ = folder_.path() + "/refusals";
  const std::string request_socket_ = folder_.path() + "/agent";
  InterceptedSignals signals_;
  Instant now_ = steady_now();

  // It is attached once the open channel has begun with a Welcome to this run.
  AgentPolicy policy_{options_.keeps_dialling, options_.patience, now_};
  Welcome welcome_;  // of the named launcher
  std::string last_status_, last_error_, last_standby_, refused_mark_;
  // The public keys of the named launcher, of the latest one, and of those that it has replaced.
  std::string named_key_, attached_key_;
  std::set<std::string> left_keys_;
  std::string launchers_folder_;           // of the latest one
  std::set<std::string> overruled_;        // what the user was warned of
  std::vector<Orders::Refusal> refusals_;  // as in their file
  uint64_t attempt_ = 0;
  Instant next_warning_;
  bool leads_ = false, has_offered_to_launch_ = false;
  bool has_warned_of_threads_ = false;
  std::optional<Dismissal> dismissal_;

  std::optional<FolderCopy> copy_;
  std::optional<Welcome> fetching_;  // until the copy is complete
  Gateway gateway_;
  std::optional<Workspace> workspace_;  // from the first Welcome on
  std::string resumed_from_;            // the launcher's path of copy_of_resumed()
  IncomingFiles incoming_{
      [this](const Offer& offer) { return workspace_.value().place_for(offer); }};
  std::optional<MembershipServer> store_;
  net::Listener listener_ = net::Listener::open("unix:" + request_socket_);
  std::list<Request> requests_;
  std::optional<NodeOutput> output_;
  std::optional<LocalRanks> local_ranks_;
  std::optional<bool> has_neighbours_;  // as at its first start, because a node keeps its GPUs
  const Gpus gpus_{options_.gpus_per_node};
  UnsentPrints unsent_;
  std::map<uint64_t, Child> children_;  // by instance
};

}  // namespace

int run_agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges) {
  ::signal(SIGHUP, SIG_IGN);  // it outlives the ssh session in which it was typed
  raise_limit_of_open_files();
  return Agent(options, std::move(gateway), std::move(bridges), {}).run();
}

int run_dialling_agent(AgentOptions options, const net::Address& launcher, uint16_t port) {
  const OutputBuffer output;
  options.launcher = launcher.text();
  const bool is_ipv6 = (launcher.host + options.address.host).contains(':');
  const net::Address own{.host = !options.is_announced && names_loopback(launcher.host)
                                     ? "127.0.0.1"
                                 : is_ipv6 ? "::"
                                           : "0.0.0.0",
                         .port = port != 0 ? port : options.address.port};
  return run_agent(options, net::Listener::open(own.text()), net::Listener::none());
}

int run_child_agent(const AgentOptions& options, net::Listener gateway, net::Fd parent) {
  return Agent(options, std::move(gateway), net::Listener::none(), std::move(parent)).run();
}

}  // namespace hemiola::fleet
