#include "hemiola/control/scheduler.h"

#include <fmt/core.h>

#include <sstream>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

// Below the ports that operating systems assign by themselves.
constexpr uint64_t kFirstPort = 20000;
constexpr uint64_t kPorts = 10000;

class VariableReader {
 public:
  VariableReader(const Environment& environment, std::string launcher)
      : environment_(environment), launcher_(std::move(launcher)) {}

  bool has(const char* name) const { return environment_.contains(name); }

  std::string text(const char* name) const {
    const auto at = environment_.find(name);
    if (at == environment_.end()) fail(std::string(name) + " is missing");
    if (at->second.empty()) fail(std::string(name) + " is empty");
    return at->second;
  }

  uint32_t number(const char* name) const {
    const std::string value = text(name);
    uint32_t number = 0;
    if (!parse_all(value, number)) {
      fail(std::string(name) + " is \"" + value + "\", which is not a number");
    }
    return number;
  }

  uint32_t number_or(const char* name, uint32_t fallback) const {
    return has(name) ? number(name) : fallback;
  }

  [[noreturn]] void fail(const std::string& what) const {
    throw Error("started by " + launcher_ + ", but " + what);
  }

 private:
  const Environment& environment_;
  std::string launcher_;
};

std::string tcp(const std::string& host, uint64_t port) {
  return fmt::format("tcp:{}:{}", host, port);
}

// Derives a port from a job id, so that concurrent jobs on one host rarely collide.
uint64_t port_of(uint64_t job) { return kFirstPort + job % kPorts; }

std::string slurm_rendezvous(const VariableReader& in) {
  const char* list = in.has("SLURM_STEP_NODELIST") ? "SLURM_STEP_NODELIST" : "SLURM_JOB_NODELIST";
  const uint64_t job = in.number("SLURM_JOB_ID");
  return tcp(first_host(in.text(list)), port_of(job + in.number_or("SLURM_STEP_ID", 0)));
}

// The environment variables in which one launcher gives the rank, the size and the address.
struct Launcher {
  const char* name;
  bool (*present)(const Environment&);
  const char* rank;
  const char* size;                      // nullptr: the user must give the size
  std::vector<const char*> local_ranks;  // the first one that is set counts
  std::string (*rendezvous)(const VariableReader&, const LaunchPlace&, const LaunchHints&);
};

bool started_by_slurm(const Environment& e) { return e.contains("SLURM_PROCID"); }
bool started_by_open_mpi(const Environment& e) {
  return e.contains("OMPI_COMM_WORLD_RANK") || e.contains("OMPI_COMM_WORLD_SIZE");
}
bool started_by_pmi(const Environment& e) {
  return e.contains("PMI_RANK") || e.contains("PMI_SIZE");
}
bool started_by_kubernetes(const Environment& e) { return e.contains("JOB_COMPLETION_INDEX"); }
bool has_several_nodes(const Environment& e, const char* size, bool otherwise) {
  return e.contains(size) ? e.at(size) != "1" : otherwise;
}
// RANK alone does not identify torchrun, because the name is too common.
bool started_by_torchrun(const Environment& e) {
  return e.count("RANK") + e.count("WORLD_SIZE") + e.count("MASTER_ADDR") >= 2 ||
         has_several_nodes(e, "WORLD_SIZE", false);
}
bool started_by_kubeflow(const Environment& e) {
  return e.contains("PET_NNODES") || e.contains("PET_NODE_RANK");
}
// SkyPilot sets its variables for every command. On a single machine they are ignored, so that
// --nodes still works there.
bool started_by_skypilot(const Environment& e) {
  return has_several_nodes(e, "SKYPILOT_NUM_NODES",
                           e.contains("SKYPILOT_NODE_RANK") || e.contains("SKYPILOT_NODE_IPS"));
}

// MPI launchers do not say where rank 0 is, unless Slurm does or all are on one host.
std::string mpi_rendezvous(const VariableReader& in, uint32_t on_this_host, uint32_t size,
                           uint64_t port) {
  if (in.has("SLURM_JOB_NODELIST")) return slurm_rendezvous(in);
  if (on_this_host == size) return tcp("127.0.0.1", port);
  in.fail("the address of rank 0 is unknown: add --rendezvous tcp:HOST:PORT");
}

std::string open_mpi_rendezvous(const VariableReader& in, const LaunchPlace& place,
                                const LaunchHints& hints) {
  uint64_t port = hints.port;
  if (in.has("PMIX_NAMESPACE")) {
    port = 0;
    for (char c : in.text("PMIX_NAMESPACE")) port = mix(port, static_cast<uint8_t>(c));
    port = port_of(port);
  }
  return mpi_rendezvous(in, in.number_or("OMPI_COMM_WORLD_LOCAL_SIZE", 0), place.size, port);
}

std::string pmi_rendezvous(const VariableReader& in, const LaunchPlace& place,
                           const LaunchHints& hints) {
  return mpi_rendezvous(in, in.number_or("MPI_LOCALNRANKS", 0), place.size, hints.port);
}

std::string torchrun_rendezvous(const VariableReader& in, const LaunchPlace&, const LaunchHints&) {
  const uint32_t port = in.number("MASTER_PORT");
  if (port == 0 || port > 65535) in.fail("MASTER_PORT is not a port");
  // torchrun's own store often listens on that port: take the next one.
  return tcp(in.text("MASTER_ADDR"), port == 65535 ? port - 1 : port + 1);
}

std::string kubeflow_rendezvous(const VariableReader& in, const LaunchPlace&,
                                const LaunchHints& hints) {
  const uint32_t port = in.number_or("PET_MASTER_PORT", hints.port);
  if (port == 0 || port > 65535) in.fail("PET_MASTER_PORT is not a port");
  return tcp(in.text("PET_MASTER_ADDR"), port);
}

// SkyPilot lists one address per line, ordered by rank.
std::string skypilot_rendezvous(const VariableReader& in, const LaunchPlace&,
                                const LaunchHints& hints) {
  std::string first;
  std::istringstream(in.text("SKYPILOT_NODE_IPS")) >> first;
  if (first.empty()) in.fail("SKYPILOT_NODE_IPS is empty");
  return tcp(first, hints.port);
}

std::string kubernetes_rendezvous(const VariableReader& in, const LaunchPlace&,
                                  const LaunchHints&) {
  in.fail(
      "the address of the pod with index 0 is unknown: add --rendezvous tcp:JOB-0.SERVICE:PORT");
}

std::string slurm_only_rendezvous(const VariableReader& in, const LaunchPlace&,
                                  const LaunchHints&) {
  return slurm_rendezvous(in);
}

// The innermost launcher comes first: Slurm or Kubernetes often start mpirun and torchrun.
const std::vector<Launcher>& launchers() {
  static const std::vector<Launcher> all = {
      {"Open MPI",
       started_by_open_mpi,
       "OMPI_COMM_WORLD_RANK",
       "OMPI_COMM_WORLD_SIZE",
       {"OMPI_COMM_WORLD_LOCAL_RANK"},
       open_mpi_rendezvous},
      {"PMI",
       started_by_pmi,
       "PMI_RANK",
       "PMI_SIZE",
       {"MPI_LOCALRANKID", "PMI_LOCAL_RANK", "SLURM_LOCALID"},
       pmi_rendezvous},
      {"torchrun", started_by_torchrun, "RANK", "WORLD_SIZE", {"LOCAL_RANK"}, torchrun_rendezvous},
      {"Kubeflow", started_by_kubeflow, "PET_NODE_RANK", "PET_NNODES", {}, kubeflow_rendezvous},
      {"SkyPilot",
       started_by_skypilot,
       "SKYPILOT_NODE_RANK",
       "SKYPILOT_NUM_NODES",
       {},
       skypilot_rendezvous},
      {"Slurm",
       started_by_slurm,
       "SLURM_PROCID",
       "SLURM_NTASKS",
       {"SLURM_LOCALID"},
       slurm_only_rendezvous},
      {"Kubernetes",
       started_by_kubernetes,
       "JOB_COMPLETION_INDEX",
       nullptr,
       {},
       kubernetes_rendezvous},
  };
  return all;
}

LaunchPlace read_ranks_and_size(const Launcher& launcher, const VariableReader& in,
                                const LaunchHints& hints) {
  LaunchPlace place{.launcher = launcher.name};
  place.rank = in.number(launcher.rank);
  if (launcher.size) {
    const bool step =
        std::string(launcher.size) == "SLURM_NTASKS" && in.has("SLURM_STEP_NUM_TASKS");
    place.size = in.number(step ? "SLURM_STEP_NUM_TASKS" : launcher.size);
  } else if (hints.size) {
    place.size = *hints.size;
  } else {
    in.fail("the number of nodes is unknown: add --nodes N");
  }
  for (const char* name : launcher.local_ranks) {
    if (!in.has(name)) continue;
    place.local_rank = in.number(name);
    break;
  }
  place.later = place.rank >= place.size && place.rank < hints.max_nodes;
  if (place.rank >= place.size && !place.later) {
    in.fail(fmt::format("rank {} is out of range for {} nodes; ranks start at 0", place.rank,
                        place.size));
  }
  return place;
}

std::string claim_of(const LaunchPlace& p) {
  return fmt::format("{} says rank {} of {}", p.launcher, p.rank, p.size);
}

// Each of these three starts the processes itself, so only one of them can be right.
bool starts_processes_itself(const Launcher& launcher) {
  return launcher.present == started_by_open_mpi || launcher.present == started_by_pmi ||
         launcher.present == started_by_torchrun;
}

bool all_on_this_machine(const Launcher& launcher, const VariableReader& in, uint32_t size) {
  if (launcher.present == started_by_slurm) return in.number_or("SLURM_STEP_NUM_NODES", 0) == 1;
  return in.number_or("OMPI_COMM_WORLD_LOCAL_SIZE", 0) == size ||
         in.number_or("MPI_LOCALNRANKS", 0) == size || in.number_or("LOCAL_WORLD_SIZE", 0) == size;
}

bool batch_script_without_srun(const Environment& e) {
  const auto kind = e.find("ENVIRONMENT");
  return kind != e.end() && kind->second == "BATCH" && !e.contains("SLURM_STEP_ID");
}

}  // namespace

std::optional<LaunchPlace> find_place(const Environment& environment, const LaunchHints& hints) {
  const Launcher* chosen = nullptr;
  LaunchPlace place;
  for (const Launcher& launcher : launchers()) {
    if (!launcher.present(environment)) continue;
    if (chosen && !(starts_processes_itself(*chosen) && starts_processes_itself(launcher)))
      continue;
    const LaunchPlace found =
        read_ranks_and_size(launcher, VariableReader(environment, launcher.name), hints);
    if (chosen && (found.rank != place.rank || found.size != place.size)) {
      throw Error("two launchers contradict each other: " + claim_of(place) + ", " +
                  claim_of(found) + "; unset the variables of one");
    }
    if (!chosen) chosen = &launcher, place = found;
  }
  if (!chosen) return std::nullopt;
  const VariableReader in(environment, chosen->name);
  if (hints.size && *hints.size != place.size) {
    in.fail(fmt::format("it started {} processes while cluster.nodes is {}; the two must be equal",
                        place.size, *hints.size));
  }
  if (place.size == 1 && !place.later) return place;
  if (chosen->present == started_by_slurm && batch_script_without_srun(environment)) {
    in.fail("the program runs in the batch script itself: write \"srun hemiola train ...\" there");
  }
  if (!hints.rendezvous.empty()) {
    place.rendezvous = hints.rendezvous;
    return place;
  }
  place.rendezvous = chosen->rendezvous(in, place, hints);
  // Prefer the loopback address, because the host's name may resolve to an address that other
  // machines can reach, and that would require a secret file.
  if (hints.max_nodes <= place.size && all_on_this_machine(*chosen, in, place.size)) {
    place.rendezvous = "tcp:127.0.0.1" + place.rendezvous.substr(place.rendezvous.rfind(':'));
  }
  return place;
}

std::string first_host(const std::string& node_list) {
  std::string host;
  bool skipping = false;  // the rest of a bracket after its first number
  bool bracket = false;
  for (char c : node_list) {
    if (c == '[') {
      bracket = true;
    } else if (c == ']') {
      bracket = skipping = false;
    } else if (bracket) {
      skipping = skipping || c == ',' || c == '-';
      if (!skipping) host += c;
    } else if (c == ',') {
      break;
    } else {
      host += c;
    }
  }
  if (host.empty() || bracket) {
    throw Error("\"" + node_list + "\" is not a valid Slurm host list");
  }
  return host;
}

}  // namespace hemiola
