#include "hemiola/launcher/fleet.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>

#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

constexpr Duration kCloseLimit = seconds(2), kRefusalNoticeInterval = seconds(30);
constexpr uint32_t kMaxSlots = 4096;

net::Address listening_address(const std::string& text) try {
  if (text.empty()) return {};
  return net::Address::parse((text.find(':') == text.npos ? "tcp:0.0.0.0:" : "tcp:") + text);
} catch (const Error&) {
  throw Error("`" + text + "` is not a valid value for --listen; write PORT or HOST:PORT");
}

}  // namespace

Fleet::Connection::Connection(net::Connector::Result result, Instant now)
    : id(random_id()), address(result.address), channel(std::move(result), now) {}

Fleet::Fleet(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
             ProgressOf progress_of)
    : config_(config),
      options_(options),
      files_(flags.run_folder),
      given_token_(take_token(config.connections.secret_file)),
      token_(files_.choose_token(given_token_)),
      welcome_{flags.run_id,
               flags.run_folder,
               std::filesystem::current_path(),
               files_.mark(),
               config.cluster.patience,
               !options.command.empty(),
               hash_of_arguments(options.command),
               hash_of_script(options.command)},
      address_(listening_address(options.listen)),
      connector_(
          token_, kLauncherName,
          options.listen.empty() ? net::Listener::none() : net::Listener::open(address_.text())),
      hosts_(options, options.starts_nodes ? config.cluster.nodes : 0, token_, flags.run_id,
             address_.host),
      roster_(files_.load(), config.cluster.silence_limit, steady_now()),
      results_(config, flags, std::move(progress_of)),
      // Without O_NONBLOCK, opening a FIFO whose reader has gone would wait for another.
      events_file_(::open(flags.events_file.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC)),
      output_(STDOUT_FILENO),
      errors_(STDERR_FILENO),
      events_(events_file_.get()) {
  raise_limit_of_open_files();
  files_.save(roster_.to_save());
  if (!options.listen.empty()) print_how_to_join();
  if (awaits_takeover()) notice("waiting for the machines of the previous launcher");
}

void Fleet::print_how_to_join() const {
  const bool is_any = address_.host == "0.0.0.0" || address_.host == "::";
  const net::Address address{.host = is_any ? host_name() : address_.host,
                             .port = connector_.port()};
  const std::string& file = config_.connections.secret_file;
  print_notice(
      fmt::format("to add a machine, run this on it, with the token from {}:\n  HEMIOLA_TOKEN=... "
                  "hemiola join {} {}",
                  given_token_.empty() ? files_.token_file()
                  : file.empty()       ? "HEMIOLA_TOKEN"
                                       : file,
                  address.text().substr(4), shell_words(options_.command)));
  if (net::resolve(address_).front().is_local())
    print_notice(address_.host +
                 " is a loopback address here; for other machines, give --listen only a port");
}

void Fleet::notice(const std::string& text) {
  if (std::exchange(last_notice_, text) != text) print_notice(text);
}

// ---- Attempts

bool Fleet::is_ready() {
  if (hosts_.is_connecting()) return false;
  // At the start, an unreachable host is likely a mistake.
  if (const auto names = hosts_.unreachable();
      !has_begun_ && !awaits_takeover() && !names.empty()) {
    throw Error(fmt::format("cannot start the nodes on {}; the messages above say why",
                            fmt::join(names, ", ")),
                ErrorCode::unavailable);
  }
  const uint32_t needed = config_.survives() ? config_.cluster.min_nodes : config_.cluster.nodes;
  if (roster_.can_take_over() || roster_.slots() >= needed) return roster_.is_settled();
  if (!lacks_machines_since_) lacks_machines_since_ = steady_now();
  if (options_.listen.empty() && steady_now() - *lacks_machines_since_ >
                                     config_.cluster.patience + config_.cluster.join_timeout) {
    throw Error("too few hosts can be reached; continue with --resume when they are back",
                ErrorCode::unavailable);
  }
  if (roster_.is_settled())
    notice(fmt::format("waiting for machines: {} of {} nodes", roster_.slots(), needed));
  return false;
}

uint32_t Fleet::begin(const Flags& flags) {
  has_begun_ = true;
  lacks_machines_since_.reset();
  if (roster_.can_take_over()) {
    notice("taking over the nodes of the previous launcher");
    return roster_.common_startup().nodes;
  }
  last_notice_.clear();
  StartupMessage common = common_startup_message(config_, flags, options_);
  common.place.secret = random_secret();
  if (config_.survives()) {
    common.place.store_socket = "the agent's";  // which replaces any path with its own
    common.settings.push_back(
        {"cluster.max_nodes", std::to_string(config_.max_nodes()), "the launcher"});
  }
  roster_.begin(random_id(), std::move(common), config_.max_nodes(), config_.cluster.min_nodes);
  if (!roster_.status_of(roster_.leader()).sees_run_folder) open_first_files(flags.resume);
  return roster_.common_startup().nodes;
}

void Fleet::start(const NodePlace& place, uint32_t restarts) {
  StartupMessage startup = startup_message_for(roster_.common_startup(), place, restarts);
  startup.flags.next_checkpoint = results_.next_checkpoint();
  const bool is_first =
      place.self == NodeId{0} && place.precedes_job && roster_.has(roster_.leader());
  for (size_t n = 0; is_first && n < options_.inputs.size(); ++n) {
    startup.settings.push_back({options_.inputs[n].first, copy_of_input(n), kCopiedInput});
  }
  roster_.start(std::move(startup));
}

// Machines may return or be replaced, so a job that has ended for the lack of them starts again.
void Fleet::end(JobPolicy::Result& result) {
  first_files_.clear();
  const bool has_succeeded =
      result.exit_code == kDoneStatus || result.exit_code == kStoppedEarlyStatus;
  if (has_succeeded && !refusals_.empty()) {
    result = {kFailedStatus,
              {{ErrorCode::invalid_input, "a result is missing: " + refusals_.begin()->second +
                                              "; correct that, and --resume"}}};
    return;
  }
  if (has_succeeded && !roster_.has_results()) {
    result = {
        kRetryStatus,
        {{ErrorCode::unavailable, "the last results of the leader's machine have not arrived"}},
        JobPolicy::Result::Restart::yes};
  }
  const bool lacks_machines =
      result.exit_code == kRetryStatus
          ? std::ranges::count(result.failures, ErrorCode::disk_full, &RunFailed::code) == 0
          : result.exit_code == kStoppedEarlyStatus && roster_.has_lost_member();
  result.was_false_start = config_.survives() && roster_.has_lost_first_node();
  if (config_.survives() && !has_succeeded && !result.was_false_start &&
      roster_.defer_unready_machines()) {
    result.was_false_start = true;
    result.restart = JobPolicy::Result::Restart::yes;
    return;
  }
  if (!options_.listen.empty() && (roster_.refuse_broken_machines() || lacks_machines))
    result.restart = JobPolicy::Result::Restart::yes;
}

void Fleet::close(int exit_code) {
  const auto is_started = [](const ProcessState& p) { return p.running && p.pid != 0; };
  // A dismissal would kill running nodes before they have saved.
  if (awaits_takeover() || std::ranges::any_of(roster_.processes(), is_started)) {
    return notice(
        "the nodes were not stopped; continue with --resume, or they save "
        "and stop after cluster.patience_s");
  }
  const char* how = exit_code == kDoneStatus           ? "finished"
                    : exit_code == kStoppedEarlyStatus ? "been stopped"
                                                       : "failed";
  for (Connection& connection : connections_) {
    connection.send(Dismissal{exit_code, fmt::format("the job has {}; see {} on {}", how,
                                                     welcome_.run_folder, host_name())});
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
  files_.close(exit_code == kDoneStatus);
  for (WriteQueue* queue : {&output_, &errors_, &events_}) queue->drain();
  if (const std::string files = welcome_.run_folder + "/files"; is_there(files))
    print_notice("what the program has saved on other machines is in " + files);
}

// ---- The event loop

void Fleet::wait(std::vector<pollfd> fds) {
  send_orders();
  const Instant end = steady_now() + milliseconds(kCheckIntervalMs);
  while (exchange(fds) && steady_now() < end) {
  }
  roster_.update(steady_now());
  for (const std::string& text : roster_.take_notices()) notice(text);
  send_dismissals();
  if (roster_.has_failed_to_stop())
    throw Error("the job cannot be saved without the machines that do not answer",
                ErrorCode::unavailable);
}

void Fleet::send_dismissals() {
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
  files_.save(roster_.to_save());
  for (Connection& to : connections_) {
    if (to.machine == 0 || to.is_dismissed) continue;
    if (!roster_.has(to.machine)) to.channel.fail("it was given up");
    const Bytes orders = encode_message(roster_.orders_for(to.machine));
    if (std::exchange(to.orders, as_text(orders)) != as_text(orders)) to.channel.send(orders);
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
    return results_.place_for(offer, roster_.role_of(machine));
  };
  return uploads_.try_emplace(machine, choose).first->second;
}

bool Fleet::exchange(std::vector<pollfd> fds) {
  const size_t others = fds.size();
  bool has_more = false;
  for (Connection& to : connections_) {
    if (!first_files_.empty() && to.machine == roster_.leader() && !to.channel.is_congested()) {
      auto message = first_files_.front().next_message();
      if (message) to.send(std::move(*message));
      has_more = has_more || message;
    }
    while (!to.relayed.empty() && !to.channel.is_congested())
      to.channel.send(encode_message(to.relayed.pop()));
    to.channel.watch(fds);
  }
  hosts_.serve(connector_, steady_now());
  hosts_.watch(fds);
  connector_.watch(fds);
  for (const WriteQueue* queue : {&output_, &errors_, &events_}) queue->watch(fds);
  ::poll(fds.data(), fds.size(), has_more ? 0 : kCheckIntervalMs);

  const Instant now = steady_now();
  for (auto& result : connector_.serve(now)) on_connection(std::move(result), now);
  connections_.remove_if([&](Connection& from) {
    const std::vector<Bytes> messages = from.channel.serve(now);
    if (from.channel.last_heard() == now && roster_.has(from.machine))
      roster_.on_heard(from.machine, now);
    for (const Bytes& bytes : messages) {
      auto message = decode_message(bytes);
      if (!message) from.channel.fail("it sent an invalid message");
      if (message && !from.is_dismissed) on_message(from, std::move(*message), now);
    }
    if (from.channel.error().empty()) return false;
    if (roster_.has(from.machine))
      notice(fmt::format("lost contact with {}: {}", roster_.status_of(from.machine).name,
                         from.channel.error()));
    on_closed(from.address, now);
    return true;
  });
  for (WriteQueue* queue : {&output_, &errors_, &events_}) queue->write();
  return !std::exchange(has_news_, false) &&
         std::ranges::none_of(std::span(fds).first(others), &pollfd::revents);
}

void Fleet::on_connection(net::Connector::Result result, Instant now) {
  if (result.fd) return connections_.emplace_back(std::move(result), now).send(welcome_);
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
    events_.write(safe_for_terminal(printed->events));
    output_.write(safe_for_terminal(printed->output));
    errors_.write(safe_for_terminal(printed->errors));
  } else if (from.machine == 0) {
    from.channel.fail("it has not said who it is");
  } else if (const auto* proposal = std::get_if<Proposal>(&message)) {
    roster_.on_proposal(*proposal, now);
    has_news_ = true;
  } else if (const auto* request = std::get_if<LinkRequest>(&message)) {
    forward(from, *request);
  } else if (auto* segment = std::get_if<Segment>(&message)) {
    forward(from, std::move(*segment));
  } else if (const auto* offer = std::get_if<Offer>(&message)) {
    answer(from, uploads_of(from.machine).on(*offer), now);
  } else if (const auto* chunk = std::get_if<Chunk>(&message)) {
    const auto last = uploads_of(from.machine).on(*chunk);
    if (last && last->error.empty()) refusals_.erase(uploads_of(from.machine).offer().target());
    answer(from, last, now);
  } else if (const auto* reply = std::get_if<Answer>(&message)) {
    on_answer(from, *reply);
  }
}

// Behind a NAT that forwards all ports, as in clouds, a machine does not know its public address.
void Fleet::on_status(Connection& from, Status status, Instant now) try {
  if (status.machine == 0 || status.slots > kMaxSlots) throw Error("it sent an invalid status");
  status.name = replace_control_characters(status.name);
  const size_t host = hosts_.host_at(from.address);
  net::Address seen = net::Address::parse(status.address);
  seen.host = host < hosts_.size() ? hosts_.ip_of(host) : net::Address::parse(from.address).host;
  std::vector<std::string> addresses = {status.address};
  if (!status.is_announced && !seen.host.empty() && seen.text() != status.address)
    addresses.push_back(seen.text());

  if (from.machine == 0) {
    if (Connection* old = connection_of(status.machine)) {
      old->machine = 0;
      old->channel.fail("it was replaced");
    }
    if (!first_files_.empty() && status.machine == roster_.leader())
      first_files_.front().on_new_channel();
    if (host < hosts_.size()) hosts_.on_attached(host);
    if (host == hosts_.size() || roster_.has(status.machine))
      notice(status.name + " has connected");
  }
  from.machine = status.machine;
  roster_.on_status(status, from.id, std::move(addresses), host, now);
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
                       roster_.has(to.machine) ? roster_.status_of(to.machine).name : to.address,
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

void Fleet::on_answer(Connection& from, const Answer& answer) {
  if (first_files_.empty() || !first_files_.front().on_answer(answer)) return;
  if (!answer.error.empty()) {
    const std::string problem =
        fmt::format("cannot send the checkpoint or the data to {}: {}", from.address, answer.error);
    if (options_.listen.empty()) throw Error(problem, ErrorCode::unavailable);
    from.is_dismissed = true;
    return roster_.refuse(from.machine, problem);
  }
  first_files_.pop_front();
  has_news_ = true;
}

}  // namespace hemiola::fleet
