#include "hemiola/runtime/worker/same_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "hemiola/runtime/worker/as_numbers.h"

namespace hemiola::runtime {
namespace {

constexpr const char* kRequireSame = "require_same()";
constexpr const char* kOfEveryEpoch = "the fingerprints of every epoch";

// Collective. Whether more machines agree with the leader than have members that do not.
bool has_majority(WorkerGeneration& generation, bool agrees, bool is_newcomer) {
  const auto machines = [&](bool counts) {
    const auto own = static_cast<uint32_t>(generation.node.self().domain.machine);
    const auto all = generation.all_gather(std::vector<uint32_t>(counts, own));
    return std::set(all.begin(), all.end()).size();
  };
  const size_t in_favour = machines(agrees);
  return in_favour > machines(!agrees && !is_newcomer);
}

std::string text_of_change(const Fingerprint& own) {
  return difference_text(own, "this run", "the one that wrote its checkpoint");
}

}  // namespace

void SameJob::require(const Fingerprints& own) {
  if (!slot_.was_used()) return declared_.add_fingerprints(own);
  boundaries_.before_collective(kRequireSame);
  if (!position_.target()) {
    if (position_.epoch() && !position_.here().loop) compare_with_earlier_epochs(own);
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
    const Fingerprints leaders = from_leader(generation, own);
    const std::string why =
        difference(generation, own, leaders, generation.node.members[0].description());
    if (!generation.any(!why.empty())) return;
    const bool is_newcomer = generation.node.joined_running_job && !has_compared_;
    const bool leader_wins = has_majority(generation, why.empty(), is_newcomer);
    if (why.empty()) return;
    generation.fail(
        Error(why, is_newcomer || leader_wins ? ErrorCode::differs : ErrorCode::disputed));
  };
  operations_.run({.name = kRequireSame, .work = work, .averages = false});
  has_compared_ = true;
}

// A run that resumes between two epochs has no result to recall. Fingerprints that have changed
// once, as in a curriculum, say nothing.
void SameJob::compare_with_earlier_epochs(const Fingerprints& own) {
  const std::vector<double>* earlier = position_.note(kOfEveryEpoch);
  if (!earlier) return position_.set_note(kOfEveryEpoch, as_numbers(own));
  const Fingerprint* other = first_difference(own, from_numbers<Fingerprints>(*earlier));
  if (!other) return;
  position_.set_note(kOfEveryEpoch, {});
  if (!has_compared_ && !position_.joins()) boundaries_.warn(text_of_change(*other));
}

void SameJob::compare_with_target(const Fingerprints& own) {
  Fingerprints earlier =
      from_numbers<Fingerprints>(position_.replace(kRequireSame, as_numbers(own)));
  if (position_.joins() || setup_.flags.resumes_own_checkpoint) {
    return slot_.until_done([&](WorkerGeneration& generation) {
      const std::string why = difference(
          generation, own, earlier,
          position_.joins() ? generation.node.members[0].description() : "the job so far");
      if (!why.empty()) generation.fail(Error(why, ErrorCode::differs));
    });
  }
  // What was trained fits only the weights that it was trained with.
  Fingerprints weights = earlier;
  std::erase_if(weights, [](const auto& one) { return one.kind != Fingerprint::Kind::weights; });
  if (const Fingerprint* other = first_difference(own, weights);
      other && !setup_.engine().cluster.warns_of_mismatch) {
    const Error error(text_of_change(*other) + how_to_tolerate(*other), ErrorCode::incompatible);
    return slot_.until_done([&](WorkerGeneration& generation) { generation.fail(error); });
  }
  // The user may have edited the program for a resume.
  std::erase_if(earlier, [](const auto& one) { return one.kind == Fingerprint::Kind::code; });
  if (const Fingerprint* other = first_difference(own, earlier))
    boundaries_.warn(text_of_change(*other));
}

std::string SameJob::difference(const WorkerGeneration& generation, const Fingerprints& own,
                                const Fingerprints& reference, const std::string& whose) {
  const Fingerprint* other = first_difference(own, reference);
  if (!other) return "";
  const std::string text = difference_text(*other, generation.node.self().description(), whose);
  if (!setup_.engine().cluster.warns_of_mismatch) return text + how_to_tolerate(*other);
  if (!std::exchange(has_warned_, true)) setup_.events->log(Level::warning, text);
  return "";
}

}  // namespace hemiola::runtime
