#include "hemiola/control/scheduler.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::string outcome(const Environment& environment) try {
  const auto task = find_task(environment);
  if (!task) return "no scheduler";
  return fmt::format("{}: {} of {}, {}:{}{}", task->scheduler, task->rank, task->size, task->host,
                     task->port, task->is_batch_script ? ", batch" : "");
} catch (const Error& e) {
  return e.what();
}

void check(const std::vector<std::pair<Environment, std::string>>& rows) {
  for (const auto& [environment, expected] : rows) EXPECT_EQ(outcome(environment), expected);
}

const Environment kSlurm = {{"SLURM_PROCID", "3"},
                            {"SLURM_NTASKS", "4"},
                            {"SLURM_LOCALID", "1"},
                            {"SLURM_JOB_NODELIST", "n[07-08,12],m1"},
                            {"SLURM_JOB_ID", "1234567"}};
const Environment kTorch = {{"RANK", "1"},
                            {"WORLD_SIZE", "2"},
                            {"LOCAL_RANK", "1"},
                            {"MASTER_ADDR", "gpu1"},
                            {"MASTER_PORT", "29500"}};
const Environment kOpenMpi = {{"OMPI_COMM_WORLD_RANK", "1"},
                              {"OMPI_COMM_WORLD_SIZE", "2"},
                              {"OMPI_COMM_WORLD_LOCAL_RANK", "1"},
                              {"OMPI_COMM_WORLD_LOCAL_SIZE", "2"}};

Environment with(Environment e, const Environment& more) {
  for (const auto& [key, value] : more) e[key] = value;
  return e;
}

Environment without(Environment e, const char* key) {
  e.erase(key);
  return e;
}

TEST(Scheduler, The_rank_size_and_address_are_found_for_each_scheduler) {
  check({
      {{{"PATH", "/bin"}, {"RANK", "1"}}, "no scheduler"},
      {kSlurm, "Slurm: 3 of 4, n07:24567"},
      {with(kSlurm, {{"SLURM_STEP_ID", "2"}, {"SLURM_STEP_NODELIST", "m1"}}),
       "Slurm: 3 of 4, m1:24569"},
      {{{"SLURM_PROCID", "0"}, {"SLURM_NTASKS", "1"}}, "no scheduler"},
      {{{"SLURM_PROCID", "0"}, {"ENVIRONMENT", "BATCH"}}, "no scheduler"},
      {with(kSlurm, {{"ENVIRONMENT", "BATCH"}}), "Slurm: 3 of 4, n07:24567, batch"},
      {with(kSlurm, {{"SLURM_STEP_NUM_NODES", "1"}}), "Slurm: 3 of 4, 127.0.0.1:24567"},
      {kOpenMpi, "Open MPI: 1 of 2, 127.0.0.1:29400"},
      {with(kOpenMpi, {{"OMPI_COMM_WORLD_LOCAL_SIZE", "1"}}), "Open MPI: 1 of 2, :29400"},
      {with(kSlurm, kOpenMpi), "Open MPI: 1 of 2, 127.0.0.1:24567"},
      {with(with(kSlurm, kOpenMpi), {{"OMPI_COMM_WORLD_LOCAL_SIZE", "1"},
                                     {"SLURM_STEP_NODELIST", "n08"},
                                     {"SLURM_STEP_NUM_NODES", "1"}}),
       "Open MPI: 1 of 2, n07:24567"},
      {with(kSlurm, {{"PMI_RANK", "3"}, {"PMI_SIZE", "4"}}), "PMI: 3 of 4, n07:24567"},
      {{{"PMI_RANK", "0"}, {"PMI_SIZE", "2"}, {"MPI_LOCALNRANKS", "2"}},
       "PMI: 0 of 2, 127.0.0.1:29400"},
      {kTorch, "torchrun: 1 of 2, gpu1:29501"},
      {with(kTorch, {{"LOCAL_WORLD_SIZE", "2"}}), "torchrun: 1 of 2, 127.0.0.1:29501"},
      {with(kSlurm, kTorch), "torchrun: 1 of 2, gpu1:29501"},
      {with(kTorch, kOpenMpi), "Open MPI: 1 of 2, 127.0.0.1:29400"},
      {with(kTorch, {{kAgentVariable, "/socket"}}), "no scheduler"},
  });
}

TEST(Scheduler, Errors_name_the_missing_malformed_or_contradictory_variable) {
  check({
      {without(kSlurm, "SLURM_NTASKS"), "started by Slurm, but SLURM_NTASKS is missing"},
      {without(kSlurm, "SLURM_JOB_NODELIST"),
       "started by Slurm, but SLURM_JOB_NODELIST is missing"},
      {without(kSlurm, "SLURM_JOB_ID"), "started by Slurm, but SLURM_JOB_ID is missing"},
      {with(kSlurm, {{"SLURM_PROCID", "x3"}}),
       "started by Slurm, but SLURM_PROCID is \"x3\", which is not a number"},
      {with(kSlurm, {{"SLURM_PROCID", ""}}), "started by Slurm, but SLURM_PROCID is empty"},
      {with(kSlurm, {{"SLURM_PROCID", "4"}}),
       "started by Slurm, but rank 4 is out of range for 4 tasks; add machines with `hemiola "
       "join`"},
      {without(kOpenMpi, "OMPI_COMM_WORLD_RANK"),
       "started by Open MPI, but OMPI_COMM_WORLD_RANK is missing"},
      {without(kTorch, "MASTER_PORT"), "started by torchrun, but MASTER_PORT is missing"},
      {without(kTorch, "WORLD_SIZE"), "started by torchrun, but WORLD_SIZE is missing"},
      {with(kTorch, {{"MASTER_PORT", "70000"}}),
       "started by torchrun, but MASTER_PORT is not a port"},
      {with(kTorch, with(kOpenMpi, {{"OMPI_COMM_WORLD_RANK", "0"}})),
       "two schedulers contradict each other: Open MPI says rank 0 of 2, torchrun says rank 1 of "
       "2; unset the variables of one"},
  });
}

TEST(Scheduler, One_of_several_processes_may_not_train_alone) {
  for (const Environment& e : {kSlurm, kTorch, kOpenMpi})
    EXPECT_THROW(refuse_several_tasks(e), Error);
  refuse_several_tasks({{"RANK", "0"}, {"WORLD_SIZE", "1"}});
  EXPECT_THROW(refuse_descendant_of_node({{kAgentVariable, "/s"}, {kNodesVariable, "2"}}), Error);
  refuse_descendant_of_node(kTorch);
}

TEST(Scheduler, The_first_host_is_extracted_from_a_Slurm_node_list) {
  EXPECT_EQ(first_host("node1"), "node1");
  EXPECT_EQ(first_host("a,b"), "a");
  EXPECT_EQ(first_host("n[001-004]"), "n001");
  EXPECT_EQ(first_host("n[3,5-7]x,b"), "n3x");
  EXPECT_EQ(first_host("rack[2-3]node[4-9]"), "rack2node4");
  EXPECT_THROW(first_host(""), Error);
  EXPECT_THROW(first_host("n[1-"), Error);
}

TEST(Scheduler, A_multi_node_environment_is_not_mistaken_for_a_single_node) {
  const Environment sky = {{"SKYPILOT_NUM_NODES", "2"},
                           {"SKYPILOT_NODE_RANK", "1"},
                           {"SKYPILOT_NODE_IPS", "10.0.0.7\n10.0.0.8"}};
  const Environment pet = {{"PET_NNODES", "3"},
                           {"PET_NODE_RANK", "2"},
                           {"PET_MASTER_ADDR", "j-node-0-0.j"},
                           {"PET_MASTER_PORT", "29500"},
                           {"JOB_COMPLETION_INDEX", "2"}};
  EXPECT_EQ(outcome(sky), "SkyPilot: 1 of 2, 10.0.0.7:29400");
  EXPECT_EQ(outcome(pet), "Kubeflow: 2 of 3, j-node-0-0.j:29500");
  for (const auto& [name, value] : sky) {
    EXPECT_EQ(outcome(without(sky, name.c_str())),
              "started by SkyPilot, but " + name + " is missing");
  }
  EXPECT_EQ(outcome(without(pet, "PET_NNODES")), "started by Kubeflow, but PET_NNODES is missing");
  EXPECT_EQ(outcome({{"WORLD_SIZE", "4"}}), "started by torchrun, but RANK is missing");
  EXPECT_EQ(outcome(with(sky, {{"SKYPILOT_NUM_NODES", "1"}, {"SKYPILOT_NODE_RANK", "0"}})),
            "no scheduler");
}

}  // namespace
}  // namespace hemiola
