#include "hemiola/launcher/fleet.h"

#include <fmt/format.h>

#include <filesystem>
#include <ranges>

#include "hemiola/agent/agent.h"
#include "hemiola/agent/unnamed_launcher.h"
#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/events/text_lines.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

constexpr Duration kCloseLimit = seconds(2), kRefusalNoticeInterval = seconds(30);
constexpr Duration kShortestWaitForHost = seconds(10);
constexpr uint32_t kMaxSlots = 4096;

// For what no descriptor announces, such as a silence.
constexpr int kCheckIntervalMs = 100;

SavedAttempt attempt_to_inherit(const LauncherFiles& files, const std::string& copy) {
  const SavedAttempt own = files.load();
  return own.id != 0 || copy.empty() ? own : attempt_of_copy(copy);
}

// An agent's id changes with each start, and clones of one image have the same name.
std::string lasting_name_of(const Status& machine) {
  return machine.name + " at " + net::Address::parse(machine.address).host;
}

// The host is empty if there is only a port.
net::Address parse_listen(const std::string& text) try {
  if (text.find(':') != text.npos) return net::Address::parse("tcp:" + text);
  return {.port = net::Address::parse("tcp:any:" + text).port};
} catch (const Error&) {
  throw Error("`" + text + "` is not a valid value for --listen; write PORT or HOST:PORT");
}

}  // namespace

net::Address address_for_tasks(const LaunchOptions& options) {
  const SchedulerTask& task = options.task.value();
  net::Address address =
      options.listen.empty() ? net::Address{.port = task.port} : parse_listen(options.listen);
  if (address.host.empty()) address.host = task.host;
  if (address.host.empty() || address.port == 0) {
    throw Error(task.scheduler +
                " does not tell its tasks where the first one is; add --listen "
                "HOST:PORT with the address of the first machine");
  }
  return address;
}

// A machine's own name may lead to a loopback address, or not be published yet.
net::Address listening_address(const LaunchOptions& options) {
  if (!options.task && options.listen.empty()) return {};
  net::Address address = options.task ? address_for_tasks(options) : parse_listen(options.listen);
  if (address.host.empty() || (options.task && !names_loopback(address.host)))
    address.host = address.host.contains(':') ? "::" : "0.0.0.0";
  return address;
}

Fleet::Connection::Connection(net::Connector::Result result, const net::SigningKey& key,
                              bool is_child, Instant now)
    : id(random_id()), address(result.address), channel(std::move(result), key, now, !is_child) {}

Fleet::Fleet(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
             Start start)
    : config_(config),
      options_(options),
      files_(options.is_local() ? std::nullopt
                                : std::optional<LauncherFiles>(std::in_place, flags.run_folder)),
      token_(files_ ? files_->choose_token(start.token) : random_token()),
      key_(files_ ? files_->key() : net::SigningKey(random_secret())),
      inherited_(files_ ? attempt_to_inherit(*files_, start.copy) : SavedAttempt()),
      is_from_copy_(!start.copy.empty()),
      has_predecessor_(is_from_copy_ || inherited_.id != 0),
      address_(listening_address(options)),
      connector_(
          token_, kLauncherName,
          address_.host.empty() ? net::Listener::none() : net::Listener::open(address_.text())),
      packed_(pack_folder(flags)),
      shared_(options.shares_folder
                  ? std::optional<SharedFolder>(std::in_place, files_->pack_file(), options.command)
                  : std::nullopt),
      welcome_(make_welcome(flags)),
      hosts_(options, options.own_nodes.value_or(config.cluster.nodes), token_, flags.run_id,
             address_.host),
      results_(config, flags, std::move(start.progress_of)),
      newest_checkpoint_(std::move(start.newest_checkpoint)),
      job_(config, options, *this,
           {flags, inherited_, has_predecessor_, results_.next_checkpoint()}, steady_now()),
      console_(flags) {
  raise_limit_of_open_files();
  if (shared_) print_notice(packed_.summary);
  roster_.set_reminder(packed_.reminder);
  if (files_) files_->save(roster_.to_save());
  if (!options.task && !options.listen.empty()) print_how_to_join(!start.token.empty());
  if (options.task && !job_.is_open_to_machines() && !flags.quiet)
    notice(fmt::format("{} has started {} tasks; the first one listens on port {}",
                       options.task->scheduler, options.task->size, connector_.port()));
  StartupMessage wanted = common_startup_message(config_, flags, options_);
  for (const auto& key :
       keep_paths_and_variables(common_startup(flags), config_.pathless, wanted)) {
    if (std::ranges::contains(options_.inputs | std::views::keys, key)) continue;  // these are sent
    notice(fmt::format("ignoring the new value of `{}`, because the job keeps its paths", key));
  }
  if (awaits_takeover()) notice("waiting for the machines of the previous launcher");
}

PackNotices Fleet::pack_folder(const Flags& flags) const {
  if (!options_.shares_folder) return {};
  const std::string pack = files_->pack_file();
  if (auto adopted = is_from_copy_ ? adopt_pack_of_copy(pack) : std::nullopt) return *adopted;
  const bool continues = flags.resume || !inherited_.processes.empty();
  return pack_working_folder(pack, options_.included, token_, continues);
}

// The machines of the lost launcher keep its paths and variables, so new ones must get the same.
StartupMessage Fleet::common_startup(const Flags& flags) const {
  StartupMessage common = common_startup_message(config_, flags, options_);
  if (is_from_copy_ && inherited_.id != 0)
    keep_paths_and_variables(decode_startup_message(Bytes::copy_of(inherited_.startup)),
                             config_.pathless, common);
  return common;
}

Welcome Fleet::make_welcome(const Flags& flags) const {
  return {.run_id = flags.run_id,
          .run_folder = flags.run_folder,
          .working_directory = std::filesystem::current_path(),
          .mark = files_ ? files_->mark() : "",
          .patience = config_.cluster.patience,
          .needs_command = !options_.command.empty(),
          .hash_of_arguments = hash_of_arguments(options_.command),
          .job_name = config_.name,
          .scheduler_job = options_.task ? options_.task->job : "",
          .is_new_run = !flags.resume && !has_predecessor_,
          .uses_tcp = config_.connections.tcp,
          .port = address_.host.empty() || options_.task ? uint16_t{0} : connector_.port(),
          .job_words = options_.job_words,
          .shared = shared_ ? std::optional(shared_->job()) : std::nullopt,
          .startup = encode_as_text(common_startup(flags)),
          .pathless_settings = config_.pathless};
}

void Fleet::print_how_to_join(bool was_token_given) const {
  const bool is_any = address_.host == "0.0.0.0" || address_.host == "::";
  const net::Address address{.host = is_any ? host_name() : address_.host,
                             .port = connector_.port()};
  const std::string& file = config_.connections.secret_file;
  print_notice(
      fmt::format("to add a machine, run this on it, with the token from {}:\n  HEMIOLA_TOKEN=... "
                  "hemiola join {}{}",
                  !was_token_given ? files_->token_file()
                  : file.empty()   ? "HEMIOLA_TOKEN"
                                   : file,
                  address.text().substr(4),
                  shared_ || options_.command.empty() ? "" : " " + shell_words(options_.command)));
  if (net::resolve(address_).front().is_local())
    print_notice(address_.host +
                 " is a loopback address here; for other machines, give --listen only a port");
}

void Fleet::notice(const std::string& text) {
  if (std::exchange(last_notice_, text) != text) print_notice(text);
}

// ---- What the user sees

// A node that writes to the terminal itself also draws the bar.
void Fleet::follow_progress() {
  const ProcessState* leader = roster_.leading_process();
  const bool has_changed = leader && leader->report.progress != progress_;
  if (auto latest = has_changed ? decode_as<JobProgress>(leader->report.progress) : std::nullopt) {
    progress_ = leader->report.progress;
    progress_at_ = steady_now();
    bar_ = latest->wants_bar ? live_line(latest->live) : "";
  }
  const bool is_relayed = job_.is_open_to_machines() || !options_.hosts.empty();
  console_.show_bar(is_relayed && leader && !leader->report.finishing ? bar_ : "");
}

JobStatus Fleet::status() const {
  const ProcessState* leader = roster_.leading_process();
  const bool has_members = roster_.membership().nodes() > 0;
  const char* state = job_.lacks_machines()                 ? "waiting for machines"
                      : !has_members                        ? "starting"
                      : leader && leader->suspended         ? "paused"
                      : leader && !leader->report.finishing ? "training"
                      : roster_.is_collecting()             ? "collecting the results"
                                                            : "paused";
  JobStatus status{.job = config_.name,
                   .folder = welcome_.run_folder,
                   .state = state,
                   .checkpoint_age = results_.age_of_checkpoint(),
                   .machines = roster_.overview(),
                   .live_age = (steady_now() - progress_at_).seconds()};
  if (status.state == "training" &&
      !(roster_.is_connected(roster_.leader()) && roster_.hears_most_members()))
    status.state = "out of contact";
  if (const auto progress = decode_as<JobProgress>(progress_)) status.add(*progress);
  return status;
}

// ---- What the job asks

uint64_t Fleet::new_attempt_id() const { return random_id(); }

StartupMessage Fleet::startup_of_attempt(const Flags& flags) const {
  StartupMessage common = common_startup(flags);
  common.place.secret = random_secret();
  return common;
}

StartupMessage Fleet::startup_of_process(const NodePlace& place, uint32_t restarts) const {
  StartupMessage startup = startup_message_for(roster_.common_startup(), place, restarts);
  startup.flags.next_checkpoint = results_.next_checkpoint();
  const bool is_first =
      place.self == NodeId{0} && place.precedes_job && roster_.has(roster_.leader());
  for (size_t n = 0; is_first && n < options_.inputs.size(); ++n) {
    startup.settings.push_back({options_.inputs[n].first, copy_of_input(n), kCopiedInput});
  }
  return startup;
}

ResumeFlags Fleet::checkpoint_since(uint32_t number) const try {
  const ResumeFlags found =
      results_.has_checkpoint_since(number) ? newest_checkpoint_() : ResumeFlags{};
  return found.number >= number ? found : ResumeFlags{};
} catch (const Error&) {
  return {};
}

std::string Fleet::misplaced_result() const {
  if (refusals_.empty()) return "";
  return "a result is missing: " + refusals_.begin()->second + "; correct that, and --resume";
}

// A host that is not needed gets only as long again as the others took.
JobInputs::HostsState Fleet::hosts(bool needs_all) const {
  const Duration most = config_.cluster.join_timeout, others = hosts_.slowest_answer();
  const Duration patience =
      needs_all ? most : std::min(most, std::max(kShortestWaitForHost, others + others));
  return {hosts_.is_connecting(patience, steady_now()), hosts_.unreachable(patience, steady_now())};
}

// ---- The event loop

Job::Effects Fleet::update() {
  const Job::Effects effects = job_.update(steady_now());
  if (!job_.has_attempt()) first_files_.clear();
  if (effects.has_begun_attempt) {
    results_.begin_attempt();
    if (!roster_.status_of(roster_.leader()).sees_run_folder)
      open_first_files(roster_.common_startup().flags.resume);
  }
  given_up_.insert_range(effects.given_up);
  for (const MachineId machine : effects.departures) ask_to_leave(machine);
  send_dismissals();
  follow_progress();
  return effects;
}

void Fleet::ask_to_leave(MachineId machine) {
  Connection* connection = connection_of(machine);
  if (!connection) return;
  connection->send(Departure{});
  if (const size_t host = hosts_.host_at(connection->address); host < hosts_.size())
    hosts_.give_up(host);
}

void Fleet::close(int exit_code) {
  const auto is_started = [](const ProcessState& p) { return p.running && p.pid != 0; };
  // A dismissal would kill running nodes before they have saved.
  if (files_ && (awaits_takeover() || std::ranges::any_of(roster_.processes(), is_started))) {
    return notice(
        "the nodes were not stopped; continue with --resume, or they save "
        "and stop after cluster.patience_s");
  }
  const char* how = exit_code == kDoneStatus           ? "finished"
                    : exit_code == kStoppedEarlyStatus ? "been stopped"
                                                       : "failed";
  // A run that fails early leaves no folder.
  const std::string where = has_run(welcome_.run_folder) ? welcome_.run_folder : "the launcher";
  for (Connection& connection : connections_) {
    connection.send(Dismissal{
        exit_code, fmt::format("the job has {}; see {} on {}", how, where, host_name()), true});
  }
  // Closing first could discard the dismissals.
  for (const Instant end = steady_now() + kCloseLimit;
       !connections_.empty() && steady_now() < end;) {
    std::vector<pollfd> fds;
    for (const Connection& connection : connections_) connection.channel.watch(fds);
    ::poll(fds.data(), fds.size(), kCheckIntervalMs);
    for (Connection& connection : connections_) connection.channel.serve(steady_now());
    connections_.remove_if([](const Connection& c) { return !c.channel.error().empty(); });
  }
  if (files_) files_->close(exit_code == kDoneStatus);
  if (exit_code == kFailedStatus && has_shared_ && !packed_.reminder.empty())
    print_notice("the job has failed" + packed_.reminder);
  if (const std::string files = welcome_.run_folder + "/files"; files_ && is_there(files))
    print_notice("what the program has saved on other machines is in " + files);
}

void Fleet::wait(std::vector<pollfd> fds) {
  send_orders();
  const Instant end = steady_now() + milliseconds(kCheckIntervalMs);
  while (exchange(fds) && steady_now() < end) {
  }
}

void Fleet::send_dismissals() {
  for (const auto& [label, status] : roster_.take_faulty()) {
    if (files_) files_->add_faulty(label, lasting_name_of(status));
    if (const std::string kept = results_.keep_oldest_checkpoint(); !kept.empty())
      notice(fmt::format("in case {} has harmed the model, the oldest checkpoint stays in {}",
                         label, kept));
  }
  for (const auto& [machine, dismissal] : roster_.take_dismissals()) {
    Connection* connection = connection_of(machine);
    if (!connection) continue;
    connection->send(dismissal);
    connection->is_dismissed = true;
    const size_t host = hosts_.host_at(connection->address);
    if (host < hosts_.size() && dismissal.exit_code == kFailedStatus) hosts_.give_up(host);
  }
}

void Fleet::send_orders() {
  send_dismissals();
  if (!roster_.has(roster_.leader())) first_files_.clear();
  std::erase_if(uploads_, [this](const auto& entry) { return !roster_.has(entry.first); });
  roster_.hold_starts(!first_files_.empty());
  const SavedAttempt attempt = roster_.to_save();
  const bool is_attempt_new = files_ && files_->save(attempt);
  const std::string common = as_text(encode_message(roster_.orders_for(0)));
  const bool is_news_to_all = std::exchange(common_orders_, common) != common;
  for (Connection& to : connections_) {
    if (to.machine == 0 || to.is_dismissed) continue;
    if (!roster_.has(to.machine)) to.channel.fail("it was given up");
    if (welcome_.port != 0 && (is_attempt_new || to.process_orders.empty())) to.send(attempt);
    const std::string own =
        as_text(encode_message(Orders{.processes = roster_.process_orders_for(to.machine)}));
    if (std::exchange(to.process_orders, own) != own || is_news_to_all)
      to.send(roster_.orders_for(to.machine));
  }
}

std::string Fleet::copy_of_input(size_t index) const {
  const std::filesystem::path file = options_.inputs[index].second;
  if (roster_.status_of(roster_.leader()).sees_run_folder) return std::filesystem::absolute(file);
  return fmt::format("{}/{}/{}", kInputsFolder, index, file.filename().string());
}

void Fleet::open_first_files(const ResumeFlags& resume) {
  first_files_ = results_.files_to_resume(resume);
  for (size_t n = 0; n < options_.inputs.size(); ++n) {
    first_files_.push_back(
        OutgoingFiles::file(follow_links(options_.inputs[n].second), copy_of_input(n)));
  }
}

IncomingFiles& Fleet::uploads_of(MachineId machine) {
  const auto choose = [this, machine](const Offer& offer) {
    const Connection* from = connection_of(machine);
    const bool is_own = from && hosts_.is_own(hosts_.host_at(from->address));
    return results_.place_for(offer, is_own ? Role::leader : roster_.role_of(machine),
                              roster_.has_ended_gracefully());
  };
  return uploads_.try_emplace(machine, choose).first->second;
}

bool Fleet::send_bulk(Connection& to) {
  if (to.channel.is_congested()) return false;
  std::optional<Message> message;
  if (!to.to_share.empty()) {
    if (auto chunk = shared_->next_chunk(to.to_share)) message = std::move(*chunk);
    if (!message) to.channel.fail("it asked for a file that is not shared");
  } else if (!first_files_.empty() && to.machine == roster_.leader()) {
    message = first_files_.front().next_message();
  }
  if (message) to.send(std::move(*message));
  return message.has_value();
}

bool Fleet::exchange(std::vector<pollfd> fds) {
  const size_t others = fds.size();
  bool has_more = false;
  for (Connection& to : connections_) {
    has_more = send_bulk(to) || has_more;
    while (!to.relayed.empty() && !to.channel.is_congested())
      to.channel.send(encode_message(to.relayed.pop()));
    to.channel.watch(fds);
  }
  hosts_.serve(connector_, steady_now());
  hosts_.watch(fds);
  connector_.watch(fds);
  ::poll(fds.data(), fds.size(), has_more ? 0 : kCheckIntervalMs);

  const Instant now = steady_now();
  const bool serves_all = now >= next_round_;
  if (serves_all) next_round_ = now + milliseconds(kCheckIntervalMs);
  const pollfd* polled = &fds[others];
  connections_.remove_if([&](Connection& from) {
    const bool is_due = (polled++)->revents != 0 || serves_all;
    return is_due && !serve(from, now);
  });
  for (auto& result : connector_.serve(now)) on_connection(std::move(result), now);
  return !std::exchange(has_news_, false) &&
         std::ranges::none_of(std::span(fds).first(others), &pollfd::revents);
}

bool Fleet::serve(Connection& from, Instant now) {
  const std::vector<Bytes> messages = from.channel.serve(now);
  if (from.channel.last_heard() == now && roster_.has(from.machine))
    roster_.on_heard(from.machine, now);
  for (const Bytes& bytes : messages) {
    auto message = decode_message(bytes);
    if (!message) from.channel.fail("it sent an invalid message");
    if (message && !from.is_dismissed) on_message(from, std::move(*message), now);
  }
  if (from.channel.error().empty()) return true;
  if (roster_.has(from.machine) && hosts_.is_child(hosts_.host_at(from.address))) {
    notice("the agent of this machine has ended, and is started again");
    roster_.remove(from.machine);
    has_news_ = true;
  } else if (roster_.has(from.machine)) {
    notice(fmt::format("lost contact with {}: {}", roster_.label_of(from.machine),
                       from.channel.error()));
  }
  on_closed(from.address, now);
  return false;
}

void Fleet::on_connection(net::Connector::Result result, Instant now) {
  const bool is_child = hosts_.is_child(hosts_.host_at(result.address));
  if (result.fd)
    return connections_.emplace_back(std::move(result), key_, is_child, now).send(welcome_);
  on_closed(result.address, now);
  if (result.refusal == net::Refusal::none || now < next_refusal_notice_) return;
  next_refusal_notice_ = now + kRefusalNoticeInterval;
  notice(fmt::format("refused a connection from {}: {}", result.address, result.error));
}

void Fleet::on_closed(const std::string& address, Instant now) {
  if (const size_t host = hosts_.host_at(address); host < hosts_.size())
    hosts_.on_detached(host, now);
}

Fleet::Connection* Fleet::connection_of(MachineId machine) {
  const auto found = std::ranges::find(connections_, machine, &Connection::machine);
  return machine == 0 || found == connections_.end() ? nullptr : &*found;
}

void Fleet::forward(const Connection& from, auto message) {
  if (Connection* to = connection_of(std::exchange(message.peer, from.machine)))
    to->send(std::move(message));
}

void Fleet::on_message(Connection& from, Message message, Instant now) {
  if (auto* status = std::get_if<Status>(&message)) {
    on_status(from, std::move(*status), now);
  } else if (const auto* printed = std::get_if<Printed>(&message)) {
    // Built-in models print only what is about the whole job.
    const bool with_prefix = welcome_.needs_command && !hosts_.is_own(hosts_.host_at(from.address));
    console_.print(*printed, files_ ? roster_.label_of(from.machine) : "", with_prefix);
  } else if (const auto* fetch = std::get_if<Fetch>(&message); fetch && shared_) {
    has_shared_ = true;
    from.to_share.assign(fetch->ranges.begin(), fetch->ranges.end());
  } else if (from.machine == 0) {
    from.channel.fail("it has not said who it is");
  } else if (const auto* proposal = std::get_if<Proposal>(&message)) {
    roster_.on_proposal(*proposal, now);
    results_.set_writer_is_here(
        std::ranges::any_of(roster_.membership().members, &Member::is_launchers));
    has_news_ = true;
  } else if (const auto* request = std::get_if<LinkRequest>(&message)) {
    forward(from, *request);
  } else if (auto* segment = std::get_if<Segment>(&message)) {
    forward(from, std::move(*segment));
  } else if (const auto* offer = std::get_if<Offer>(&message)) {
    answer(from, uploads_of(from.machine).on(*offer), now);
  } else if (const auto* chunk = std::get_if<Chunk>(&message)) {
    const auto last = uploads_of(from.machine).on(*chunk);
    if (last && last->error.empty()) on_arrival(from.machine, uploads_of(from.machine).offer());
    answer(from, last, now);
  } else if (const auto* reply = std::get_if<Answer>(&message)) {
    on_answer(from, *reply);
  }
}

// Behind a NAT that forwards all ports, as in clouds, a machine does not know its public address.
void Fleet::on_status(Connection& from, Status status, Instant now) try {
  if (status.machine == 0 || status.machine != machine_with_key(from.channel.peer_key()) ||
      status.slots > kMaxSlots)
    throw Error("it sent an invalid status");
  const size_t host = hosts_.host_at(from.address);
  std::vector<std::string> addresses;
  if (!options_.is_local()) {
    net::Address seen = net::Address::parse(status.address);
    seen.host = host < hosts_.size() ? hosts_.ip_of(host) : net::Address::parse(from.address).host;
    addresses = {status.address};
    if (!status.is_announced && !seen.host.empty() && seen.text() != status.address)
      addresses.push_back(seen.text());
  }

  if (from.machine == 0) {
    results_.add_machine(status);
    if (Connection* old = connection_of(status.machine)) {
      old->machine = 0;
      old->channel.fail("it was replaced");
    }
    if (!first_files_.empty() && status.machine == roster_.leader())
      first_files_.front().on_new_channel();
    if (host < hosts_.size()) hosts_.on_attached(host);
  }
  const bool is_news =
      from.machine == 0 && (roster_.has(status.machine) ||
                            (host == hosts_.size() && (!options_.task || job_.has_had_attempt())));
  from.machine = status.machine;
  const bool is_faulty =
      files_ && !roster_.has(status.machine) && files_->is_faulty(lasting_name_of(status));
  roster_.on_status(status, from.id, std::move(addresses), host, now);
  if (is_news && roster_.has(status.machine))
    notice(roster_.label_of(status.machine) + " has connected");
  if (is_faulty) {
    roster_.refuse(status.machine,
                   "a machine with its host name and address has computed wrongly in this run; if "
                   "that is another one, or has been repaired, delete its line from " +
                       files_->faulty_file());
  }
  has_news_ = true;
} catch (const Error& error) {
  from.channel.fail(error.what());
}

void Fleet::answer(Connection& to, const std::optional<Answer>& answer, Instant now) {
  if (!answer) return;
  to.send(*answer);
  if (answer->wants_chunks) return;
  if (!answer->error.empty()) {
    notice(fmt::format("cannot store a result of {}: {}",
                       roster_.has(to.machine) ? roster_.label_of(to.machine) : to.address,
                       answer->error));
    if (!answer->may_retry) refusals_[uploads_of(to.machine).offer().target()] = answer->error;
  }
  disk_fails_since_ =
      answer->may_retry ? std::optional(disk_fails_since_.value_or(now)) : std::nullopt;
  if (disk_fails_since_ && now - *disk_fails_since_ > config_.cluster.patience &&
      roster_.processes().empty()) {
    throw Error(answer->error + "; the machines keep the results, and upload them after --resume",
                ErrorCode::disk_full);
  }
}

void Fleet::on_arrival(MachineId sender, const Offer& offer) {
  refusals_.erase(offer.target());
  if (offer.folder != "checkpoints" || !given_up_.erase(sender) || !job_.has_attempt()) return;
  notice(roster_.label_of(sender) +
         " has returned with the work of the earlier attempt; if that is further than the job is "
         "now, stop the job with Ctrl-C, and --resume continues from there");
}

void Fleet::on_answer(Connection& from, const Answer& answer) {
  if (first_files_.empty() || !first_files_.front().on_answer(answer)) return;
  if (!answer.error.empty()) {
    const std::string problem = fmt::format("cannot send the checkpoint or the data to {}: {}",
                                            roster_.label_of(from.machine), answer.error);
    if (!job_.is_open_to_machines()) throw Error(problem, ErrorCode::unavailable);
    from.is_dismissed = true;
    return roster_.refuse(from.machine, problem);
  }
  first_files_.pop_front();
  has_news_ = true;
}

}  // namespace hemiola::fleet
