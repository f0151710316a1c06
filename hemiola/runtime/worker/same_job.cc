#include "hemiola/runtime/worker/same_job.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

namespace hemiola::runtime {
namespace {

constexpr const char* kRequireSame = "require_same()";

// Sums and their kept results consist of doubles, each of which holds a word of the encoding.
std::vector<double> as_numbers(const Fingerprints& fingerprints) {
  Writer out;
  write(out, fingerprints);
  const Bytes bytes = std::move(out).take();
  std::vector<uint32_t> words((bytes.size() + 3) / 4);
  std::memcpy(words.data(), bytes.data(), bytes.size());
  return {words.begin(), words.end()};
}

Fingerprints as_fingerprints(const auto& numbers) {
  std::vector<uint32_t> words;
  for (const double number : numbers)  // a checkpoint may come from a stranger
    words.push_back(number >= 0 && number <= UINT32_MAX ? static_cast<uint32_t>(number) : 0);
  Reader in(std::as_bytes(std::span(words)));
  return read_fingerprints(in);
}

}  // namespace

void SameJob::require(const Fingerprints& own) {
  if (!slot_.was_used()) return declared_.add_fingerprints(own);
  boundaries_.before_collective(kRequireSame);
  if (!position_.target()) {
    compare_with_leader(own);
    return position_.keep_result(kRequireSame, as_numbers(own));
  }
  compare_with_target(own);
  if (position_.joins()) return;
  unchecked_.push_back(own);
  boundaries_.after_arrival = [this] {
    // An operation would make the log forget the finished blocks.
    if (position_.here().loop && position_.here().loop->examples > 0) return;
    for (const Fingerprints& each : std::exchange(unchecked_, {})) compare_with_leader(each);
  };
}

void SameJob::start() {
  const Fingerprints& own = declared_.fingerprints();
  if (own.empty()) return;
  if (!position_.target()) return position_.keep_result(kRequireSame, as_numbers(own));
  if (!position_.joins()) return compare_with_target(own);
  position_.replace(kRequireSame, as_numbers(own));  // the leader has compared them
}

void SameJob::compare_with_leader(const Fingerprints& own) {
  const auto work = [&](WorkerGeneration& generation) {
    const auto numbers = generation.is_leader() ? as_numbers(own) : std::vector<double>();
    require_match(generation, own,
                  as_fingerprints(generation.all_gather({numbers.begin(), numbers.end()})));
  };
  operations_.run({.name = kRequireSame, .work = work, .averages = false});
}

void SameJob::compare_with_target(const Fingerprints& own) {
  Fingerprints earlier = as_fingerprints(position_.replace(kRequireSame, as_numbers(own)));
  if (position_.joins()) {
    return slot_.until_done(
        [&](WorkerGeneration& generation) { require_match(generation, own, earlier); });
  }
  // The user may have edited the program for a resume, but does not expect a restart.
  if (setup_.flags.paused_seconds == 0)
    std::erase_if(earlier, [](const auto& one) { return one.kind == Fingerprint::Kind::code; });
  if (const Fingerprint* other = first_difference(own, earlier))
    boundaries_.warn(difference_text(*other, "this run", "the one that wrote its checkpoint"));
}

void SameJob::require_match(WorkerGeneration& generation, const Fingerprints& own,
                            const Fingerprints& leaders) const {
  const Fingerprint* other = first_difference(own, leaders);
  if (!other) return;
  const NodeGeneration& node = generation.node;
  const std::string text =
      difference_text(*other, node.self.description(), node.leader.description());
  if (setup_.engine().cluster.warns_of_mismatch) return setup_.events->log(Level::warning, text);
  // If the first processes of one machine differ, the program is to blame.
  const bool is_alone_at_fault =
      node.joined_running_job || node.self.domain.machine != node.leader.domain.machine;
  generation.fail(Error(text, is_alone_at_fault ? ErrorCode::differs : ErrorCode::invalid_input));
}

}  // namespace hemiola::runtime
