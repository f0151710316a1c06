// The messages between the launcher and the agent of a machine (docs/protocols/fleet.md).
//
// Status and Orders are whole states, which are sent on a new channel and whenever they change. So
// a broken channel loses nothing, and a restarted launcher needs no history.
#pragma once

#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "hemiola/control/process_state.h"
#include "hemiola/core/membership.h"
#include "hemiola/events.h"
#include "hemiola/io/file_name.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

inline auto fields_of(WorkItem& item) { return std::tie(item.name, item.detail); }
inline auto fields_of(NodeOutcome& o) { return std::tie(o.status, o.code, o.reason); }
inline auto fields_of(ProcessState& p) {
  NodeReport& r = p.report;
  return std::tie(p.instance, p.pid, p.running, p.suspended, p.got_signal, p.killed_by_supervisor,
                  p.signal, p.exit_code, r.joined, r.advanced, r.finishing, r.outcome,
                  r.last_work.items, r.last_work.loop_end, r.last_work.in_collective, r.standby,
                  r.progress, r.awaits_code, r.prepared, r.can_found);
}
inline auto fields_of(LiveState& s) {
  return std::tie(s.epoch, s.epochs, s.epoch_share, s.loss, s.samples_per_second, s.nodes,
                  s.staleness, s.seconds_left, s.step, s.steps, s.step_seconds);
}

}  // namespace hemiola

namespace hemiola::fleet {

// It is part of the public key that an agent makes at its start, so no other can claim it.
using MachineId = uint64_t;
MachineId machine_with_key(const std::string& public_key);

inline constexpr const char* kLauncherName = "launcher";  // see net::Connector

// The bridge's first bytes (launcher/hosts.h), which a login script's may precede.
inline constexpr std::string_view kBridgeGreeting = "\x01hemiola bridge\n";

// Under --share the launcher has a *pack*: the files of its working folder one after the other,
// followed by their Listing. An agent fetches parts of it, so it never names a file there.
struct Listing {
  static constexpr uint64_t kMaxBytes = 500'000'000, kMaxFiles = 50'000;
  struct File {
    RelativePath path;
    uint64_t bytes = 0, hash = 0;
    uint32_t mode = 0;  // see mode_of()
    auto fields() { return std::tie(path, bytes, hash, mode); }
  };
  std::vector<File> files;
  auto fields() { return std::tie(files); }
};

struct PackRange {
  uint64_t offset = 0, bytes = 0;
  auto fields() { return std::tie(offset, bytes); }
};

// The launcher answers with Chunks, none of which belongs to two ranges.
struct Fetch {
  std::vector<PackRange> ranges;
  auto fields() { return std::tie(ranges); }
};

struct SharedJob {
  std::vector<std::string> command;
  PackRange listing;
  uint64_t hash = 0;  // of the listing
  auto fields() { return std::tie(command, listing, hash); }
};

// The launcher's first message on a channel.
struct Welcome {
  std::string run_id, run_folder, working_directory;
  std::string mark;  // see sees_launcher_files(); empty in a local job
  Duration patience;
  bool needs_command = false;  // the job is no built-in model
  uint64_t hash_of_arguments = 0;
  std::string job_name, scheduler_job;
  bool is_new_run = false;  // it has neither a checkpoint nor an earlier launcher
  bool uses_tcp = false;    // cluster.transport
  // For a machine that is to become the launcher. The port is 0 if none can.
  uint16_t port = 0;
  std::vector<std::string> job_words;
  std::optional<SharedJob> shared;
  // For restrict_to(): the common fields of the start-up messages, and EngineConfig::pathless.
  std::string startup;
  std::vector<std::string> pathless_settings;
  auto fields() {
    return std::tie(run_id, run_folder, working_directory, mark, patience.ns, needs_command,
                    hash_of_arguments, job_name, scheduler_job, is_new_run, uses_tcp, port,
                    job_words, shared, startup, pathless_settings);
  }
};

struct Status {
  struct Probe {
    MachineId peer = 0;
    bool has_reached = false;
    auto fields() { return std::tie(peer, has_reached); }
  };
  MachineId machine = 0;
  MachineId predecessor = 0;  // an agent of the same machine that has certainly ended
  std::string name;
  std::string address;        // of its gateway
  bool is_announced = false;  // the user has given that address
  uint32_t slots = 1;         // how many nodes it wants to run
  bool sees_run_folder = false, is_leaving = false;
  bool is_uploading = false;  // if not, all files of the processes that have ended have arrived
  std::vector<Probe> probes;
  std::vector<ProcessState> processes;  // without the fields that the launcher has chosen
  std::string working_directory, home;
  auto fields() {
    return std::tie(machine, predecessor, name, address, is_announced, slots, sees_run_folder,
                    is_leaving, is_uploading, probes, processes, working_directory, home);
  }
};

struct Orders {
  struct Peer {
    MachineId machine = 0;
    uint64_t channel = 0;  // changes with each of its channels; 0 until the launcher has had one
    std::vector<std::string> addresses;
    auto fields() { return std::tie(machine, channel, addresses); }
  };
  // The agent starts those that are new to it, and kills and forgets those that are not listed.
  struct Process {
    uint64_t instance = 0;
    std::string startup;  // empty once the agent has reported the process
    char request = 0;     // the latest NodeProcess::Request
    int signal = 0;       // for NodeProcess::interrupt()
    bool kill = false;
    uint32_t slot = 0;  // Slot::local_rank
    auto fields() { return std::tie(instance, startup, request, signal, kill, slot); }
  };
  struct Refusal {
    std::string machine, reason;
    auto fields() { return std::tie(machine, reason); }
    bool operator==(const Refusal&) const = default;
  };
  uint64_t attempt = 0;
  Membership membership;
  MachineId leader = 0;
  std::vector<Peer> peers;  // including the receiver
  std::vector<Process> processes;
  std::vector<Refusal> refusals = {};  // for the leader's results; see NodePlace::refusals_file
  auto fields() { return std::tie(attempt, membership, leader, peers, processes, refusals); }
};

// The address of a machine's nodes in the membership. `name` is the one that the launcher gave it.
std::string address_of_nodes(const std::string& name, MachineId machine);
// Their FailureDomain::machine. It does not depend on the name, which can pass to a cloned machine.
uint64_t domain_of_address(const std::string& address);

// The user has asked the machine to leave, which it does as after a signal.
struct Departure {
  auto fields() { return std::tie(); }
};

// The agent is to exit.
struct Dismissal {
  int exit_code = 0;
  std::string reason;
  bool ends_job = false;
  auto fields() { return std::tie(exit_code, reason, ends_job); }
};

struct Proposal {
  uint64_t attempt = 0;
  Generation after;
  Membership membership;
  auto fields() { return std::tie(attempt, after.value, membership); }
};

// What the leader tells the launcher for the status and the progress bar, as NodeReport::progress.
struct JobProgress {
  struct Machine {
    uint64_t id = 0;  // FailureDomain::machine
    double share = 0, bytes_per_second = 0;
    std::string verdict;
    auto fields() { return std::tie(id, share, bytes_per_second, verdict); }
  };
  // A node for which the job stands still. The leader repeats it for as long as that lasts.
  struct HoldUp {
    uint64_t machine = 0;
    uint32_t node = 0, seconds = 0;
    bool is_silent = false;
    auto fields() { return std::tie(machine, node, seconds, is_silent); }
  };
  LiveState live;
  bool wants_bar = false;
  std::vector<Machine> machines;
  std::vector<HoldUp> hold_ups = {};
  std::optional<uint32_t> live_age = 0;  // in seconds; empty if this leader has no `live` yet
  auto fields() { return std::tie(live, wants_bar, machines, hold_ups, live_age); }
};

// What the nodes have written. Events are whole lines.
struct Printed {
  std::string output, errors, events;
  std::string notice = {};  // from the agent, which does not know the machine's name in the job
  auto fields() { return std::tie(output, errors, events, notice); }
};

// The launcher forwards the next two to `peer`, with the sender in its place (gateway.h).
struct LinkRequest {
  MachineId peer = 0;
  uint64_t ticket = 0;
  uint32_t node = 0;
  auto fields() { return std::tie(peer, ticket, node); }
};

struct Segment {
  MachineId peer = 0;
  uint64_t ticket = 0;
  uint64_t offset = 0, acked = 0;  // the end of a stream counts as one byte
  std::string bytes;
  bool ends = false;
  bool resets = false;  // the sender has no such stream
  auto fields() { return std::tie(peer, ticket, offset, acked, bytes, ends, resets); }
};

// Files for one folder (uploads.h). A new offer cancels the previous one, and a repeated one
// continues it.
struct Offer {
  struct File {
    FileName name;
    uint64_t bytes = 0;
    uint32_t crc32 = 0;  // if there is a manifest
    auto fields() { return std::tie(name, bytes, crc32); }
    bool is_valid() const { return !name.empty(); }
    operator StoredFile() const { return {name, bytes, crc32}; }
  };
  uint64_t id = 0;
  RelativePath folder;  // within the run's folder
  std::vector<File> files;
  std::string manifest;      // of a checkpoint or model
  uint64_t version = 0;      // of a single file: its file_version() at the sender
  bool removes = false;      // see Workspace::withdraw()
  uint32_t age_seconds = 0;  // of the manifest, which keeps it however long the transfer takes
  std::string target() const {
    return manifest.empty() && !files.empty() ? folder.text() / files[0].name : folder.text();
  }
  auto fields() { return std::tie(id, folder, files, manifest, version, removes, age_seconds); }
};

// The next bytes of the files, which never belong to two of them.
struct Chunk {
  std::string bytes;
  auto fields() { return std::tie(bytes); }
};

struct Answer {
  uint64_t offer = 0;
  bool wants_chunks = false;  // if not, the transfer is over
  std::string error;
  bool may_retry = false;
  uint64_t received_bytes = 0;  // of all files; the next chunk follows these
  auto fields() { return std::tie(offer, wants_chunks, error, may_retry, received_bytes); }
};

// Where a node runs.
struct Slot {
  MachineId machine = 0;
  uint32_t local_rank = 0;
  auto fields() { return std::tie(machine, local_rank); }
  auto operator<=>(const Slot&) const = default;
};

// What the launcher keeps for its successor, on its disk and on those of the machines.
struct SavedAttempt {
  struct Process {
    MachineId machine = 0;
    PlainName host;
    uint32_t node = 0, local_rank = 0;
    uint64_t instance = 0;
    bool joins_later = false, precedes_job = false;
    PlainName label;  // of the machine, and of its log
    auto fields() {
      return std::tie(machine, host, node, local_rank, instance, joins_later, precedes_job, label);
    }
  };
  uint64_t id = 0;
  std::string startup;  // the common fields
  uint32_t max_nodes = 0;
  Membership membership;
  std::vector<Process> processes;
  std::vector<Slot> retired;
  auto fields() { return std::tie(id, startup, max_nodes, membership, processes, retired); }
};

// The launcher's first message over ssh, which precedes the channel (hosts.h).
struct HostSetup {
  std::string token, key, name;
  std::string listen;
  uint32_t slots = 0;
  bool is_launchers = false;  // it is on the launcher's machine, for the nodes of -n
  uint32_t gpus_per_node = 0;
  std::vector<uint32_t> micro_batches_at_once = {};
  auto fields() {
    return std::tie(token, key, name, listen, slots, is_launchers, gpus_per_node,
                    micro_batches_at_once);
  }
};

using Message =
    std::variant<Welcome, Status, Orders, Dismissal, Proposal, Printed, LinkRequest, Segment, Offer,
                 Chunk, Answer, SavedAttempt, HostSetup, Listing, Fetch, Departure, JobProgress>;

Bytes encode_message(const Message& message);
std::optional<Message> decode_message(const Bytes& bytes);

template <class T>
std::optional<T> decode_as(std::string_view text) {
  const auto message = decode_message(Bytes::copy_of(text));
  return message && std::holds_alternative<T>(*message) ? std::optional(std::get<T>(*message))
                                                        : std::nullopt;
}

}  // namespace hemiola::fleet
