// Chooses the member that keeps each member's backups.
//
// It is on another host if the job has several, and otherwise on another machine if there is one.
// Each member keeps the backups of one other, unless more than half of them are in one place. The
// remaining members then share the backups of those evenly.
//
// Where possible it is the next member in the ring of ranks, so that a change moves few backups.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/membership.h"

namespace hemiola {

// By rank, a number that is equal for members that fail together: their host if the job has
// several, or else their machine if it has several, or else each its own.
std::vector<uint64_t> failure_domains(std::span<const Member> members);

// By rank, the rank of the backup node. A single member gets itself.
std::vector<uint32_t> backup_ranks(std::span<const Member> members);

}  // namespace hemiola
