#include "hemiola/table/clock_tree.h"

#include <algorithm>

namespace hemiola::table {

ClockTree::ClockTree(const Place& place, Frames& frames, bool only_barriers)
    : place_(place),
      frames_(frames),
      only_barriers_(only_barriers),
      is_tree_(needs_push_acks(place)),
      workers_(place.workers_per_node) {
  const uint32_t first = is_tree_ ? kFanOut * place.self.value + 1 : 0;
  for (NodeId node{first}; node.value < std::min(first + kFanOut, place.nodes); ++node.value) {
    if (node != place.self) inputs_.push_back({node, {.slowest = node}});
  }
}

void ClockTree::worker_at(WorkerId worker, Clock clock) {
  workers_[worker.value - place_.first_worker().value] = clock;
  needs_update_ = true;
}

void ClockTree::worker_at_barrier(WorkerId worker, Clock clock) {
  worker_at(worker, kClockNever);
  last_ = std::max(last_, clock);
}

bool ClockTree::handle(const ReceivedSection& section) {
  Reader reader(section.body);
  const auto mark = reader.get<ClockMark>();
  if (!reader.finished() || mark.last == kClockNever || mark.start == kClockNever) return false;
  needs_update_ = true;
  if (section.kind == Section::progress) {
    if (!is_tree_ || mark.clock == kClockNever) return false;
    advance(mark);
    return true;
  }
  const auto input = std::ranges::find(inputs_, section.from, &Input::node);
  if (input != inputs_.end()) input->mark = mark;
  return input != inputs_.end();
}

void ClockTree::update() {
  if (!std::exchange(needs_update_, false)) return;
  const ClockMark own = of_own_workers();
  const ClockMark all = with_inputs(own);
  announce(is_tree_ ? all : own);
  if (is_tree_ && place_.self != NodeId{0}) return;
  if (all.clock != kClockNever) return advance(all);
  const Clock start = all.last + 1;
  advance({all.barriers + 1, start, start, Clock{0}, job_.slowest});
}

ClockMark ClockTree::of_own_workers() const {
  return {job_.barriers, job_.start, std::ranges::min(workers_), last_, place_.self};
}

ClockMark ClockTree::with_inputs(ClockMark mark) const {
  for (const auto& [node, input] : inputs_) {
    if (input.barriers > mark.barriers) {
      // That node has already passed this node's next barrier, so it knows the clock at which all
      // workers continue.
      mark.last = std::max(mark.last, input.start + -1);
      continue;
    }
    // A node that has not reported since the last barrier has passed it too, so it is at least at
    // the clock that followed the barrier.
    const bool is_current = input.barriers == mark.barriers;
    const Clock clock = is_current ? input.clock : mark.start;
    if (is_current) mark.last = std::max(mark.last, input.last);
    if (clock >= mark.clock) continue;
    mark.clock = clock;
    mark.slowest = is_current ? input.slowest : node;
  }
  return mark;
}

void ClockTree::announce(const ClockMark& mark) {
  if (only_barriers_ && mark.clock != kClockNever) return;
  const Clock known = announced_.barriers == mark.barriers ? announced_.clock : mark.start;
  if (mark.clock == known) return;
  announced_ = mark;
  if (!is_tree_) {
    for (const Input& peer : inputs_) frames_.open(peer.node, Section::mark).put(mark);
  } else if (place_.self != NodeId{0}) {
    frames_.open(NodeId{(place_.self.value - 1) / kFanOut}, Section::mark).put(mark);
  }
}

void ClockTree::advance(const ClockMark& job) {
  const bool passes_barrier = job.barriers > job_.barriers;
  if (!passes_barrier && job.clock <= job_.clock) {
    job_.slowest = job.slowest;
    return;
  }
  if (passes_barrier) {
    std::ranges::fill(workers_, job.start);
    last_ = Clock{0};
  }
  job_ = job;
  if (!is_tree_) return;
  for (const Input& child : inputs_) frames_.open(child.node, Section::progress).put(job);
}

}  // namespace hemiola::table
