// Refuses a job whose replicas cannot fit into memory, before the kernel would kill it.
#pragma once

#include <cstdint>
#include <span>

#include "hemiola/config/engine_config.h"
#include "hemiola/core/table_spec.h"

namespace hemiola::runtime {

// The bytes that this process may use: the physical memory, or the limit of its control group.
uint64_t memory_of_machine();

// Throws Error if the scheme needs more than `memory` bytes on each node for these tables.
void check_memory(const EngineConfig& config, std::span<const TableSpec> tables, uint64_t memory);

}  // namespace hemiola::runtime
