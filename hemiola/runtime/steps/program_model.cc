#include "hemiola/runtime/steps/program_model.h"

#include <fmt/format.h>

#include <cmath>
#include <fstream>
#include <stdexcept>
#include <utility>

#include "hemiola/core/error_of.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/files/checkpoint_restore.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::runtime {
namespace {

constexpr const char* kOfferedState = "state";
constexpr const char* kStateAtAdmission = "state at admission";
constexpr const char* kMomentumPart = "outer momentum";

// Libraries choose their kernels by the processor's make, instruction sets and caches.
uint64_t hash_of_processor() {
  std::ifstream file("/proc/cpuinfo");
  std::string text;
  for (std::string line; std::getline(file, line) && !line.empty();) {
    for (const char* key : {"model", "flags", "cache size", "Features", "CPU part"}) {
      if (line.starts_with(key)) text += line;
    }
  }
  return hash_bytes(text);
}

}  // namespace

Instant busy_time(WorkerGeneration& generation) {
  return Instant{generation.port.peek_time().ns - generation.idle.ns};
}

ProgramModel::ProgramModel(const BorrowedReplicas& replicas, Variables& variables)
    : replicas_(replicas) {
  variables.add_counters("steps", steps_done_);
  variables.add_counters("first gradient", first_exponent_);
  variables.add("hemiola: convictions",
                {[this] { return encode_as_text(Convictions{convictions}); },
                 [this](std::string_view saved) {
                   convictions = try_decode<Convictions>(saved).value_or(Convictions{}).all;
                 },
                 true});
  variables.add("hemiola: other bits",
                {[this] { return other_bits ? encode_as_text(*other_bits) : ""; },
                 [this](std::string_view saved) {
                   if (!saved.empty()) other_bits = try_decode<OtherBits>(saved);
                 },
                 true});
}

Donors ProgramModel::copy_for_late_members(WorkerGeneration& generation) {
  const NodeGeneration& node = generation.node;
  if (!node.allows_late_members()) return {};
  const auto machine_of = [](const Member& member) { return member.domain.machine; };
  const Member& self = node.self();
  bool holds = std::ranges::find(node.members, machine_of(self), machine_of)->node == self.node;
  if (holds) {
    Snapshot own = snapshot();
    holds = node.has_room_for(own.borrowed_bytes());
    if (holds) {
      own.detach();
      own.id = mix(self.instance, node.number.value);
      transfer::hold(generation.port, kStateAtAdmission, std::move(own));
      holds_copy_ = true;
    }
  }
  Donors donors{.generation = node.number.value};
  for (const Member& member : node.members) donors.members.push_back(member.instance);
  for (const uint32_t rank :
       generation.all_gather(std::vector(holds, node.tables.place().self.value)))
    donors.holders.push_back(donors.members.at(rank));
  return donors;
}

// The donors' bytes may differ, so each is tried alone: that of this machine, and then by
// seniority.
void ProgramModel::fetch_copy(WorkerGeneration& generation, const Donors& donors) {
  std::vector<Member> holders, newcomers;
  for (const Member& member : generation.node.members) {
    if (std::ranges::count(donors.holders, member.instance) > 0) holders.push_back(member);
    if (std::ranges::count(donors.members, member.instance) == 0) newcomers.push_back(member);
  }
  std::ranges::stable_partition(holders, [&](const Member& holder) {
    return holder.domain.machine == generation.node.self().domain.machine;
  });
  holds_copy_ = true;
  const Instant start = generation.port.now();
  for (const Member& holder : holders) {
    fetched_ = fetch_state(
        generation,
        {kStateAtAdmission, mix(holder.instance, donors.generation), {holder.node}, newcomers});
    time_of_fetch_ = generation.port.now() - start;
    if (fetched_) return;
  }
  generation.fail(std::runtime_error(
      "the nodes that held the job's state for this new process have left; it must start again"));
}

void ProgramModel::fetch(WorkerGeneration& generation, const Donors& donors) {
  node_ = generation.node.steps;
  steps::AwaitState await;
  await.knows_donors = !donors.holders.empty();
  for (call_steps(generation, await); await.offer; call_steps(generation, await))
    fetched_ = fetch_offered(generation, *std::exchange(await.offer, std::nullopt));
  if (fetched_) replicas_.adopt_momentum(generation, fetched_->content_of(kMomentumPart).span());
  start_ = std::move(await.start);
  if (await.knows_donors) {
    fetch_copy(generation, donors);
    start_ = {decode_state_note(fetched_->note).open, fetched_->content_of(kGridPart)};
  }
  const Resumed* resumed = generation.node.resumed;
  if (resumed && resumed->checkpoint.manifest().sequence > 0) {
    fetched_ = resumed->checkpoint.program_state();
  } else if (resumed) {
    copy_to_model(model_.averaged);
  }
}

// A borrowed snapshot lasts only for its generation, so then a transfer has to begin anew.
void ProgramModel::offer(WorkerGeneration& generation) {
  uint64_t id = copy_on_offer_;
  if (id == 0) {
    Snapshot own = snapshot();
    if (const auto momentum = replicas_.momentum(generation); !momentum.empty())
      own.parts.push_back(Part::in_memory(kMomentumPart, {Bytes::borrow(momentum, nullptr)}));
    const Member& self = generation.node.self();
    own.id = id = mix(self.node.value, self.instance, ++offers_);
    if (generation.node.has_room_for(own.borrowed_bytes())) own.detach();
    const bool is_copy = own.borrowed_bytes() == 0;
    uses_transfer_ = true;
    transfer::hold(generation.port, kOfferedState, std::move(own));
    if (is_copy) copy_on_offer_ = id;
  }
  steps::OfferState call(id);
  call_steps(generation, call);
}

std::optional<Snapshot> ProgramModel::fetch_offered(WorkerGeneration& generation,
                                                    const steps::StateOffer& offer) {
  const std::vector<Member>& members = generation.node.members;
  transfer::Wanted wanted{kOfferedState, offer.snapshot, {members.at(offer.donor.value).node}};
  for (const NodeId receiver : offer.to) wanted.relays.push_back(members.at(receiver.value));
  uses_transfer_ = true;
  copy_on_offer_ = 0;
  return fetch_state(generation, wanted);
}

std::optional<Snapshot> ProgramModel::fetch_state(WorkerGeneration& generation,
                                                  const transfer::Wanted& wanted) {
  const Instant start = generation.port.now();
  Snapshot fetched;
  const auto is_dropped = error_of(
      [&] { fetched = transfer::fetch(generation.port, wanted, transfer::Fetch::Into::memory); });
  generation.idle = generation.idle + (generation.port.now() - start);
  if (is_dropped) return std::nullopt;
  steps::AcceptState accept;
  call_steps(generation, accept);
  return fetched;
}

Duration ProgramModel::replace_with(WorkerGeneration& generation, const steps::StateOffer& offer) {
  const auto fetched = fetch_offered(generation, offer);
  const Instant start = generation.port.peek_time();
  if (fetched) model_.load(fetched->content_of(model_.state_file).span());
  return generation.port.peek_time() - start;
}

void ProgramModel::release_copy(WorkerGeneration& generation) {
  if (std::exchange(holds_copy_, false)) transfer::release(generation.port, kStateAtAdmission);
}

void ProgramModel::release_offer(WorkerGeneration& generation) {
  copy_on_offer_ = 0;
  if (uses_transfer_) transfer::release(generation.port, kOfferedState);
  uses_transfer_ = false;
}

// An emergency checkpoint already has the changes that the program makes between the start of a
// step and its micro-batches, so begin_step() loads it once more.
void ProgramModel::load(bool continues_loop) {
  if (!fetched_) return;
  StateNote note = decode_state_note(fetched_->note);
  model_.load(fetched_->content_of(fetched_->parts.at(0).name.text()).span());
  outcome_ = std::move(note.last_step);
  if (!note.is_in_step || !continues_loop) fetched_.reset();
}

void ProgramModel::begin_step(uint32_t micro_batches, uint32_t most_at_once) {
  load(false);
  micro_batches_ = micro_batches;
  most_at_once_ = most_at_once > 1 && !promises_equal_bits() ? most_at_once : 1;
}

void ProgramModel::end_step(const steps::CommittedStep& step) {
  outcome_ = step.outcome;
  copy_of_result_ = step.copy;
  if (!is_local()) start_ = step.next;
  if (first_exponent_ == steps::kAllZero) {
    const auto exponent = steps::largest_of_gradient(outcome_.largest, model_.tensors);
    if (steps::has_sum(exponent)) first_exponent_ = exponent;
  }
  micro_batches_ = 0;
  ++steps_done_;
}

Snapshot ProgramModel::snapshot() const {
  steps::OpenStep open = start_.open;
  if (is_local()) open.step = steps_done_;
  const StateNote note{digest_of(model_, model_.identity), std::move(open),
                       micro_batches_ > 0 || fetched_, outcome_};
  std::vector<Bytes> pieces;
  for (const auto piece : model_.save())
    pieces.push_back(Bytes::borrow(piece, model_.owner_of ? model_.owner_of(piece) : nullptr));
  Snapshot own{0, encode_as_text(note), {Part::in_memory(model_.state_file, std::move(pieces))}};
  if (!start_.grid.empty()) own.parts.push_back(Part::in_memory(kGridPart, {start_.grid}));
  return own;
}

Snapshot ProgramModel::snapshot_for_checkpoint() {
  if (set_aside_) return *set_aside_;
  require_finite();
  return snapshot();
}

void ProgramModel::set_aside() { set_aside_.emplace(snapshot_for_checkpoint()).detach(); }

uint64_t ProgramModel::hash() const {
  if (model_.hash) return model_.hash();
  uint64_t hash = 0;
  for (const auto& part : model_.save()) hash = mix(hash, hash_bytes(part));
  return hash;
}

uint64_t ProgramModel::rounding() const {
  static const uint64_t processor = hash_of_processor();
  return mix(processor, model_.rounding ? hash_bytes(model_.rounding()) : 0);
}

ProgramModel::Hashes ProgramModel::hashes() const {
  auto [weights, norms, of_buffers, sample] =
      model_.weights ? model_.weights() : ExactModel::Weights{hash(), {}};
  norms.push_back(name_of_non_finite().empty() ? 0 : NAN);
  if (is_local()) norms.clear(), sample.clear();  // the models are meant to differ
  return {{.hash = weights, .norms = std::move(norms), .sample = std::move(sample)},
          {model_.weights ? hash() : 0, std::move(of_buffers)}};
}

bool ProgramModel::promises_equal_bits() const {
  return !other_bits && model_.precision == SumPrecision::fixed64 && !is_local() &&
         (!model_.is_deterministic || model_.is_deterministic());
}

steps::AuditAnswer ProgramModel::answer_for(const Contribution& contribution,
                                            std::span<const steps::RowGradient> rows) const {
  steps::AuditAnswer answer = steps::answer_for(contribution, model_.tensors, rows);
  steps::set_least_norm(answer, first_exponent_, model_.tensors);
  answer.digest.rounding = rounding();
  answer.expects_overflow = model_.expects_overflow && model_.expects_overflow();
  if (answer.expects_overflow && !answer.digest.is_finite()) answer.digest.sketch.clear();
  return answer;
}

std::string ProgramModel::name_of_non_finite() const {
  return model_.find_non_finite ? model_.find_non_finite() : name_of_non_finite_input();
}

std::string ProgramModel::name_of_non_finite_input() const {
  for (size_t tensor = 0; tensor < outcome_.largest.size(); ++tensor) {
    if (outcome_.largest[tensor] == steps::kNotFinite) return model_.tensors[tensor].name;
  }
  if (!is_local() || model_.averaged.add_to_model) return "";  // the array is not the model
  const std::span<const float> values = model_.averaged.values;
  return vec().all_finite(values.data(), values.size()) ? "" : "averaged.values";
}

bool ProgramModel::last_step_was_finite() const {
  const std::vector<double>& values = outcome_.totals.values;
  return (values.empty() || std::isfinite(values[0])) && name_of_non_finite_input().empty();
}

void ProgramModel::require_finite() {
  if (!exists()) return;
  const std::string name = name_of_non_finite();
  if (name.empty()) return note_finite();
  const bool may_be_earlier = last_step_was_finite() && finite_after_;
  throw Error(
      fmt::format(
          "training diverged: `{}` is NaN or infinite after step {}{}, so the model is not "
          "saved; lower the learning rate, or look for extreme values in the data",
          name, steps_done(),
          may_be_earlier ? fmt::format(" (last found finite after step {})", *finite_after_) : ""),
      ErrorCode::diverged);
}

std::span<float> ProgramModel::result(size_t tensor) const {
  if (tensor >= model_.tensors.size()) {
    throw Error(fmt::format("there is no tensor {}: the model has declared {}", tensor,
                            model_.tensors.size()));
  }
  const bool is_used =
      tensor < outcome_.largest.size() && outcome_.largest[tensor] != steps::kUnused;
  return is_used ? node_->accumulator.result(tensor, copy_of_result_) : std::span<float>();
}

StepMemory ProgramModel::pinnable_memory() {
  if (!node_) throw Error("call pinnable_memory() inside a loop of steps");
  return node_->accumulator.keep_in_place();
}

}  // namespace hemiola::runtime
