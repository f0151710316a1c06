#include "hemiola/control/scheduler.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <sstream>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

// For a scheduler that gives neither a port nor a job id from which to derive one.
constexpr uint16_t kDefaultPort = 29400;

class VariableReader {
 public:
  VariableReader(const Environment& environment, std::string scheduler)
      : environment_(environment), scheduler_(std::move(scheduler)) {}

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

  uint16_t port(const char* name) const {
    if (number(name) == 0 || number(name) >= 65535) fail(std::string(name) + " is not a port");
    return static_cast<uint16_t>(number(name));
  }

  [[noreturn]] void fail(const std::string& what) const {
    throw Error("started by " + scheduler_ + ", but " + what);
  }

 private:
  const Environment& environment_;
  std::string scheduler_;
};

// It is below the ports that operating systems assign by themselves.
uint16_t port_of(uint64_t job) { return static_cast<uint16_t>(20000 + job % 10000); }

void locate_slurm(const VariableReader& in, SchedulerTask& task) {
  const char* list = in.has("SLURM_STEP_NODELIST") ? "SLURM_STEP_NODELIST" : "SLURM_JOB_NODELIST";
  const uint32_t job = in.number("SLURM_JOB_ID"), step = in.number_or("SLURM_STEP_ID", 0);
  const bool is_one_machine = in.number_or("SLURM_STEP_NUM_NODES", 0) == 1;
  task.host = is_one_machine ? "127.0.0.1" : first_host(in.text(list));
  task.port = port_of(uint64_t{job} + step);
  task.job = fmt::format("{}.{}", job, step);
}

// MPI does not say where rank 0 is. Open MPI's step of Slurm lacks the machine that runs mpirun.
void locate_mpi(const VariableReader& in, SchedulerTask& task) {
  if (in.has("SLURM_JOB_NODELIST")) {
    locate_slurm(in, task);
    if (in.has("OMPI_COMM_WORLD_RANK")) task.host = first_host(in.text("SLURM_JOB_NODELIST"));
  }
  if (!in.has("PMIX_NAMESPACE")) return;
  task.job = in.text("PMIX_NAMESPACE");
  task.port = port_of(hash_bytes(task.job));
}

// torchrun's own store often listens on MASTER_PORT.
void locate_torchrun(const VariableReader& in, SchedulerTask& task) {
  task.host = in.text("MASTER_ADDR");
  task.port = in.port("MASTER_PORT") + 1;
}

void locate_kubeflow(const VariableReader& in, SchedulerTask& task) {
  task.host = in.text("PET_MASTER_ADDR");
  if (in.has("PET_MASTER_PORT")) task.port = in.port("PET_MASTER_PORT");
}

// SkyPilot lists one address per line, ordered by rank.
void locate_skypilot(const VariableReader& in, SchedulerTask& task) {
  std::istringstream(in.text("SKYPILOT_NODE_IPS")) >> task.host;
}

struct Scheduler {
  const char* name;
  // The variables. `local_size` is the number of tasks on this machine.
  const char *rank, *size, *local_size;
  void (*locate)(const VariableReader&, SchedulerTask&);
  bool may_be_outer = false;  // it often starts one of the others

  bool is_present(const Environment& e) const {
    if (locate == locate_slurm) return e.contains(rank);  // salloc sets the size for its shell
    if (locate != locate_torchrun) return e.contains(rank) || e.contains(size);
    // RANK alone is too common a name.
    return e.contains(size) ? e.at(size) != "1" || e.contains(rank)
                            : e.contains(rank) && e.contains("MASTER_ADDR");
  }
};

// The innermost comes first.
constexpr Scheduler kSchedulers[] = {
    {"Open MPI", "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE",
     locate_mpi},
    {"PMI", "PMI_RANK", "PMI_SIZE", "MPI_LOCALNRANKS", locate_mpi},
    {"torchrun", "RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE", locate_torchrun},
    {"Kubeflow", "PET_NODE_RANK", "PET_NNODES", "", locate_kubeflow, true},
    {"SkyPilot", "SKYPILOT_NODE_RANK", "SKYPILOT_NUM_NODES", "", locate_skypilot, true},
    {"Slurm", "SLURM_PROCID", "SLURM_NTASKS", "", locate_slurm, true},
};

SchedulerTask read_task(const Scheduler& scheduler, const Environment& environment) {
  const VariableReader in(environment, scheduler.name);
  SchedulerTask task{scheduler.name, in.number(scheduler.rank)};
  if (scheduler.locate == locate_slurm) {
    task.is_batch_script = in.has("ENVIRONMENT") && environment.at("ENVIRONMENT") == "BATCH" &&
                           !in.has("SLURM_STEP_ID");
    if (in.has("SLURM_STEP_NUM_TASKS")) {
      task.size = in.number("SLURM_STEP_NUM_TASKS");
    } else if (in.has(scheduler.size) || !task.is_batch_script) {
      task.size = in.number(scheduler.size);
    }
  } else {
    task.size = in.number(scheduler.size);
  }
  if (task.rank >= task.size) {
    in.fail(fmt::format("rank {} is out of range for {} tasks; add machines with `hemiola join`",
                        task.rank, task.size));
  }
  return task;
}

std::string claim_of(const SchedulerTask& task) {
  return fmt::format("{} says rank {} of {}", task.scheduler, task.rank, task.size);
}

bool agent_refuses(const std::string& address, const std::string& request) {
  const net::Fd agent = net::start_connect(net::unix_address(address));
  if (!agent) return false;  // the job is over
  ::send(agent.get(), request.data(), request.size(), MSG_NOSIGNAL);
  ::shutdown(agent.get(), SHUT_WR);
  for (pollfd answer{agent.get(), POLLIN, 0}; ::poll(&answer, 1, -1) < 0 && errno == EINTR;) {
  }
  char byte = 0;
  return ::recv(agent.get(), &byte, 1, 0) > 0;
}

}  // namespace

Environment environment() {
  Environment all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const size_t at = text.find('=');
    if (at != std::string::npos) all[text.substr(0, at)] = text.substr(at + 1);
  }
  return all;
}

std::optional<SchedulerTask> find_task(const Environment& environment) {
  if (environment.contains(kAgentVariable)) return std::nullopt;  // the ranks are those of nodes
  const Scheduler* chosen = nullptr;
  SchedulerTask task;
  for (const Scheduler& scheduler : kSchedulers) {
    if (!scheduler.is_present(environment) || (chosen && scheduler.may_be_outer)) continue;
    const SchedulerTask found = read_task(scheduler, environment);
    if (chosen && (found.rank != task.rank || found.size != task.size)) {
      throw Error("two schedulers contradict each other: " + claim_of(task) + ", " +
                  claim_of(found) + "; unset the variables of one");
    }
    if (!chosen) chosen = &scheduler, task = found;
  }
  if (task.size == 1) return std::nullopt;
  const VariableReader in(environment, chosen->name);
  task.port = kDefaultPort;
  chosen->locate(in, task);
  if (in.number_or(chosen->local_size, 0) == task.size) task.host = "127.0.0.1";
  return task;
}

void refuse_descendant_of_node(const Environment& environment) {
  const VariableReader in(environment, "hemiola run");
  if (!in.has(kAgentVariable) || !in.has(kNodesVariable)) return;
  if (agent_refuses(in.text(kAgentVariable),
                    fmt::format("alone {}", in.number_or(kNodeVariable, 0))) ||
      in.text(kNodesVariable) != "1")
    throw Error(kTrainsInChild);
}

void refuse_several_tasks(const Environment& environment) {
  const auto task = find_task(environment);
  if (!task) return;
  const char* command = task->scheduler == "torchrun" ? "torchrun --nnodes N ... -m hemiola"
                        : task->scheduler == "Slurm"  ? "srun hemiola"
                                                      : "hemiola";
  throw Error(fmt::format(
      "this program is one of {} tasks of {}, which cannot start a job's nodes by itself; have it "
      "start one launcher or agent on each machine, as in `{} run -n gpu python train.py`; on one "
      "machine, `hemiola run -n {} python train.py` is enough",
      task->size, task->scheduler, command, task->size));
}

bool holds_allocation(const Environment& environment) {
  const auto is_present = [&](const Scheduler& s) { return s.is_present(environment); };
  return environment.contains("KUBERNETES_SERVICE_HOST") ||
         std::ranges::any_of(kSchedulers, is_present);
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
