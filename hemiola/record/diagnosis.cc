#include "hemiola/unstable/record/diagnosis.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>
#include <span>

#include "hemiola/record/node_totals.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola::record {
namespace {

// A node's speed means nothing before it has taken this many steps.
constexpr double kMinSteps = 5;
// A node is slow if its speed, relative to the median of the other nodes, is below kSlowSpeed. The
// limit is kReducedSpeed if the others spend kHighWaitingShare of their time waiting for it.
constexpr double kSlowSpeed = 0.6, kReducedSpeed = 0.8;
// The following thresholds are shares of the total time, unless noted otherwise.
constexpr double kHighWaitingShare = 0.15;
constexpr double kHighStalledShare = 0.1;
constexpr double kMinBlockedShare = 0.2, kBusyLinkShare = 0.15;
constexpr double kHighBlockedShare = 0.35;
constexpr double kHighOtherWorkShare = 0.3;
constexpr double kExplainedByLink = 0.6;  // a share of the blocked time
constexpr double kHotRowShare = 0.15;     // a share of the blocked time
// Above this rate and below this latency, the limit is taken to be the nodes and not the link.
constexpr double kFastBytesPerSecond = 250e6, kShortLatency = 1e-3;

double quotient(double part, double whole) { return NodeTotals::ratio(part, whole); }

std::string percent(double share) {
  return share > 0 && share < 0.005 ? "less than 1 %" : fmt::format("{:.0f} %", 100 * share);
}

std::string bytes_text(double bytes) {
  return human_bytes(static_cast<uint64_t>(std::min(bytes, 1e18)));
}

// "node 2", "nodes 2 and 5", or "nodes 2, 5, 7, 8 and 12 more".
std::string nodes_text(const std::vector<uint32_t>& nodes) {
  constexpr size_t kListed = 5;
  const size_t listed = nodes.size() > kListed ? kListed - 1 : nodes.size();
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (size_t i = 0; i < listed; ++i) {
    text += fmt::format("{}{}", i == 0 ? "" : i + 1 == nodes.size() ? " and " : ", ", nodes[i]);
  }
  return listed == nodes.size() ? text : fmt::format("{} and {} more", text, nodes.size() - listed);
}

std::string capitalised(std::string text) {
  text[0] = static_cast<char>(text[0] - 'a' + 'A');
  return text;
}

double median_of(std::vector<double> values) {
  if (values.empty()) return 0;
  std::ranges::sort(values);
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

// A particular node, link or row is easier to fix than the way in which the job works, so a finding
// that names one comes first unless it costs much less.
double importance(const Finding& finding) {
  constexpr double kSpecificCauseWeight = 5;
  return finding.cost * (finding.cause <= Bottleneck::hot_row ? kSpecificCauseWeight : 1);
}

// One direction of the link between two nodes.
struct Link {
  uint32_t from, to;
  double busy_share, bytes_per_second;
};

class Examination {
 public:
  explicit Examination(const RunRecord& record)
      : record_(record), facts_(record.facts), job_(record), all_(job_.all) {}

  std::vector<Finding> findings() {
    if (all_.usage.steps < kMinSteps) {
      if (!facts_.refused.empty()) return {refusal()};
      return {{.sentence = "The run has taken too few steps to tell what limits it."}};
    }
    examine_speeds();
    examine_stalls();
    examine_blocking();
    examine_other_work();
    examine_overhead();
    std::ranges::stable_sort(findings_, std::greater(), importance);
    // What a refused node would have contributed is not known, so measured causes come first.
    if (!facts_.refused.empty()) findings_.push_back(refusal());
    if (findings_.empty()) findings_.push_back(healthy());
    if (has_micro_batches() && findings_[0].cause != Bottleneck::none &&
        findings_[0].cause != Bottleneck::overhead)
      findings_[0].evidence.push_back(own_cost() + ".");
    if (const std::string crowded = crowded_host(); !crowded.empty()) {
      findings_[0].evidence.push_back(crowded);
    }
    return std::move(findings_);
  }

 private:
  void examine_speeds();
  void examine_stalls();
  void examine_blocking();
  void examine_other_work();
  void examine_overhead();
  Finding slow_node(uint32_t id, double speed) const;
  Finding slow_between_steps(uint32_t id) const;
  std::vector<Link> links_with_data() const;
  std::optional<Finding> low_bandwidth(double blocked) const;
  std::optional<Finding> long_latency(double blocked) const;
  std::optional<Finding> hot_row(double blocked) const;
  std::optional<Finding> busy_between_steps() const;
  Finding too_few_micro_batches() const;
  Finding small_or_uneven_steps(double blocked) const;
  Finding refusal() const;
  Finding healthy() const;

  // The seconds that a node needs for as much work as an average node does in a step.
  double cost_of_step(const NodeTotals& node) const;
  // For each node, 1 / cost_of(its totals), relative to the median of the other nodes.
  template <class Cost>
  std::map<uint32_t, double> relative_speeds(const Cost& cost_of) const;
  // The blocked share of all workers' time, without what blamed_nodes_ have caused.
  double unexplained_blocking() const;
  double share_of_job(double seconds) const {
    return quotient(seconds, all_.usage.total_seconds());
  }
  double waited_for(uint32_t node) const {
    const auto found = all_.usage.waited_for.find(node);
    return found == all_.usage.waited_for.end() ? 0 : found->second;
  }
  // Exact steps can occupy only as many workers as a batch has micro-batches.
  double max_useful_workers() const {
    const double in_batch = all_.step_times.micro_batches_per_step;
    return facts_.scheme.starts_with("exact") && in_batch > 0 ? in_batch : HUGE_VAL;
  }
  bool has_micro_batches() const { return all_.step_times.batches > 0; }
  // The share of the time that counts as computing, but was Hemiola's.
  double overhead() const {
    const StepTimes& times = all_.step_times;
    return std::min(
        share_of_job(times.adding_seconds + times.copying_seconds + times.checking_seconds),
        all_.share(Activity::computing));
  }
  std::string own_cost() const;
  std::string on_host(uint32_t node) const;
  std::string crowded_host() const;
  // These schemes already send only a part of the model, so another scheme would be no improvement.
  bool moves_large_sparse_model() const {
    return facts_.scheme.starts_with("merge") || facts_.scheme.starts_with("rotate");
  }
  std::string advice_against_waiting() const;
  std::string advice_against_traffic() const;
  std::string advice_against_hot_row() const;
  std::string step_evidence() const;

  const RunRecord& record_;
  const RunFacts& facts_;
  const JobTotals job_;
  const NodeTotals& all_;
  std::vector<Finding> findings_;
  std::set<uint32_t> blamed_nodes_;  // slow and stalling nodes
};

double Examination::cost_of_step(const NodeTotals& node) const {
  const StepTimes& times = node.step_times;
  const double examples = quotient(all_.usage.examples, all_.whole_steps());
  return examples * quotient(times.seconds, times.examples) +
         quotient(times.optimizer_seconds, times.optimizer_steps);
}

std::string Examination::on_host(uint32_t node) const {
  const std::string& host = job_.nodes.at(node).host;
  const auto is_elsewhere = [&](const auto& entry) { return entry.second.host != host; };
  return std::ranges::any_of(job_.nodes, is_elsewhere) ? " on " + shown(host) : "";
}

template <class Cost>
std::map<uint32_t, double> Examination::relative_speeds(const Cost& cost_of) const {
  std::map<uint32_t, double> speeds, relative;
  for (const auto& [id, node] : job_.nodes) {
    if (node.usage.steps >= kMinSteps && cost_of(node) > 0) speeds[id] = 1 / cost_of(node);
  }
  for (const auto& [id, speed] : speeds) {
    std::vector<double> speeds_of_others;
    for (const auto& [other, others_speed] : speeds) {
      if (other != id) speeds_of_others.push_back(others_speed);
    }
    if (!speeds_of_others.empty()) relative[id] = speed / median_of(std::move(speeds_of_others));
  }
  return relative;
}

void Examination::examine_speeds() {
  std::vector<std::pair<double, uint32_t>> slow;  // relative speed, and node
  for (const auto& [id, speed] : relative_speeds([&](auto& node) { return cost_of_step(node); })) {
    if (speed < kSlowSpeed ||
        (speed < kReducedSpeed && job_.waiting_caused_by(id) >= kHighWaitingShare)) {
      slow.emplace_back(speed, id);
    }
  }
  if (slow.empty()) return;
  std::ranges::sort(slow);
  const auto [speed, slowest] = slow[0];
  auto per_example_speeds = relative_speeds(
      [](auto& node) { return quotient(node.step_times.seconds, node.step_times.examples); });
  Finding finding = per_example_speeds[slowest] >= kReducedSpeed ? slow_between_steps(slowest)
                                                                 : slow_node(slowest, speed);
  std::vector<uint32_t> others;
  for (const auto& [its_speed, id] : slow) {
    const double computing = job_.nodes.at(id).usage[Activity::computing];
    finding.cost += share_of_job((1 - its_speed) * computing + waited_for(id));
    blamed_nodes_.insert(id);
    if (id != slowest) others.push_back(id);
  }
  if (!others.empty())
    finding.evidence.push_back(fmt::format("Also slow: {}.", nodes_text(others)));
  findings_.push_back(std::move(finding));
}

Finding Examination::slow_node(uint32_t id, double speed) const {
  const NodeTotals& node = job_.nodes.at(id);
  const double waiting = job_.waiting_caused_by(id);
  const double share = quotient(node.usage.examples, all_.usage.examples);
  const double equal_share = quotient(node.usage.total_seconds(), all_.usage.total_seconds());
  const std::string slowness =
      fmt::format("needed {:.1f} times as long as a typical node for the same work", 1 / speed);
  const bool did_less = share <= 0.9 * equal_share;
  Finding finding{.cause = Bottleneck::slow_node, .node = id};
  finding.sentence = fmt::format(
      "Node {}{} was slow: it {}, and the others waited {} of their time for it.", id, on_host(id),
      did_less ? fmt::format("did {} of the work", percent(share)) : slowness, percent(waiting));
  if (did_less) {
    finding.evidence = {
        fmt::format("It {}.", slowness),
        fmt::format("An equal share of the work would have been {}.", percent(equal_share))};
  } else {
    finding.evidence = {"It was nevertheless given as much work as the others."};
  }
  finding.advice = waiting < 0.1 && did_less
                       ? "The node still contributes, because it was given less work. For more "
                         "speed, look for other load on its machine, or replace it."
                       : "Look for other load on its machine. " + advice_against_waiting();
  return finding;
}

// This node's micro-batches are as fast as the others', so its machine is not to blame.
Finding Examination::slow_between_steps(uint32_t id) const {
  const auto per_step = [](const NodeTotals& node) {
    return quotient(node.step_times.optimizer_seconds, node.step_times.optimizer_steps);
  };
  std::vector<double> of_others;
  for (const auto& [other, node] : job_.nodes) {
    if (other != id) of_others.push_back(per_step(node));
  }
  return {
      .cause = Bottleneck::uneven_work,
      .node = id,
      .sentence = fmt::format("Node {}{} had more to do between the steps than the others, "
                              "which waited {} of their time for it.",
                              id, on_host(id), percent(job_.waiting_caused_by(id))),
      .evidence = {fmt::format("Its micro-batches were not slow, but it computed for {} between "
                               "two steps, and a typical node for {}.",
                               human_seconds(per_step(job_.nodes.at(id))),
                               human_seconds(median_of(std::move(of_others))))},
      .advice =
          "Look for work that only this node does after a step, such as logging or "
          "saving, and do it less often or in the background."};
}

void Examination::examine_stalls() {
  std::vector<uint32_t> stalling;
  for (const auto& [id, node] : job_.nodes) {
    if (node.share(Activity::stalled) >= kHighStalledShare) stalling.push_back(id);
  }
  if (stalling.empty()) return;
  const auto share_of = [&](uint32_t id) { return job_.nodes.at(id).share(Activity::stalled); };
  const double largest_share = share_of(std::ranges::max(stalling, {}, share_of));
  std::erase_if(stalling, [&](uint32_t id) { return share_of(id) < largest_share / 3; });
  Finding finding{.cause = Bottleneck::stalls};
  NodeTotals sum;
  double waiting = 0;
  for (const uint32_t id : stalling) {
    const NodeTotals& node = job_.nodes.at(id);
    sum.usage.add(node.usage);
    sum.step_times.add(node.step_times);
    waiting += waited_for(id);
    blamed_nodes_.insert(id);
  }
  finding.cost = share_of_job(sum.usage[Activity::stalled] + waiting);
  const std::string share = percent(sum.share(Activity::stalled));
  if (stalling.size() == 1 && job_.nodes.size() > 1) {
    finding.node = stalling[0];
    finding.sentence = fmt::format(
        "Node {}{} stalled for {} of its time, and the others waited {} of theirs for it.",
        stalling[0], on_host(stalling[0]), share, percent(job_.waiting_caused_by(stalling[0])));
  } else {
    const bool all = stalling.size() == job_.nodes.size();
    finding.sentence = fmt::format("{} stalled for {} of their time.",
                                   all ? "The workers" : capitalised(nodes_text(stalling)), share);
  }
  const double count = std::max(sum.step_times.stalls, 1.0);
  finding.evidence.push_back(
      fmt::format("A stall is a step that takes far longer than usual, or a period in which the "
                  "process does not run. There {} {}, and the longest took {}.",
                  count == 1 ? "was" : "were", human_count(count),
                  human_seconds(sum.step_times.longest_stall)));
  finding.advice =
      "Look for slow loading of data, garbage collection, swapping, or a limit on the CPU time.";
  if (share_of_job(waiting) >= 0.05) finding.advice += " " + advice_against_waiting();
  findings_.push_back(std::move(finding));
}

// A node that waits for a slow node makes further nodes wait in turn. The slow node itself is
// blocked only by communication, so its blocked share shows how much blocking would remain without
// it.
double Examination::unexplained_blocking() const {
  double blocked = all_.blocked_share();
  for (const uint32_t id : blamed_nodes_)
    blocked = std::min(blocked, job_.nodes.at(id).blocked_share());
  return blocked;
}

void Examination::examine_blocking() {
  const double blocked = unexplained_blocking();
  if (blocked < kMinBlockedShare) return;
  std::optional<Finding> finding = low_bandwidth(blocked);
  if (!finding) finding = long_latency(blocked);
  const auto add = [&](Finding found) {
    found.cost = blocked;
    findings_.push_back(std::move(found));
  };
  if (finding) return add(*finding);
  // Without its hot row, a step may still wait for other rows, so both findings can apply.
  if (const std::optional<Finding> row = hot_row(blocked)) add(*row);
  const double share_without_work = 1 - max_useful_workers() / all_.workers;
  if (share_without_work >= blocked / 2) return add(too_few_micro_batches());
  if (blocked >= kHighBlockedShare) add(small_or_uneven_steps(blocked));
}

std::vector<Link> Examination::links_with_data() const {
  std::vector<Link> links;
  for (const auto& [to, node] : job_.nodes) {
    for (const auto& [from, peer] : node.peers) {
      if (!node.uses_network || peer.transfer_seconds == 0) continue;
      links.push_back({from, to, quotient(peer.transfer_seconds, node.seconds),
                       peer.transfer_bytes / peer.transfer_seconds});
    }
  }
  return links;
}

// Looks for links with too little bandwidth. Messages also take long if one of the two nodes is
// slow, or has many other links to serve, so a link is not blamed in those cases.
std::optional<Finding> Examination::low_bandwidth(double blocked) const {
  const std::vector<Link> links = links_with_data();
  std::map<uint32_t, double> rate_from, rate_to;  // over all busy links of a node
  std::map<std::pair<uint32_t, uint32_t>, double> busy_in_both_directions;
  for (const Link& link : links) {
    busy_in_both_directions[std::minmax(link.from, link.to)] += link.busy_share;
    if (link.busy_share < kBusyLinkShare / 2) continue;
    rate_from[link.from] += link.bytes_per_second;
    rate_to[link.to] += link.bytes_per_second;
  }
  std::vector<Link> slow = links;
  std::erase_if(slow, [&](const Link& link) {
    return link.busy_share < kBusyLinkShare ||
           busy_in_both_directions[std::minmax(link.from, link.to)] < kExplainedByLink * blocked ||
           std::max(rate_from[link.from], rate_to[link.to]) >= kFastBytesPerSecond ||
           blamed_nodes_.contains(link.from) || blamed_nodes_.contains(link.to);
  });
  if (slow.empty()) return std::nullopt;
  const Link worst = std::ranges::max(slow, {}, &Link::busy_share);
  const auto all_touch = [&](uint32_t id) {
    return std::ranges::all_of(slow, [id](const Link& l) { return l.from == id || l.to == id; });
  };
  Finding finding{.cause = Bottleneck::slow_link};
  std::string subject = "The links between the nodes were";
  if (all_touch(worst.from) && all_touch(worst.to)) {
    subject = fmt::format("The link between nodes {} and {} was", std::min(worst.from, worst.to),
                          std::max(worst.from, worst.to));
  } else if (all_touch(worst.from) || all_touch(worst.to)) {
    finding.node = all_touch(worst.from) ? worst.from : worst.to;
    subject = fmt::format("The network link of node {} was", *finding.node);
  }
  finding.sentence =
      fmt::format("{} too slow for the traffic, so the workers were blocked for {} of their time.",
                  subject, percent(blocked));
  finding.evidence = {
      fmt::format("Data from node {} to node {} were in transit for {} of the time, and arrived at "
                  "{}. Of the {} link directions that carried data, {} {} too slow.",
                  worst.from, worst.to, percent(worst.busy_share),
                  human_bandwidth(worst.bytes_per_second), links.size(), slow.size(),
                  slow.size() == 1 ? "was" : "were"),
      step_evidence()};
  const bool is_one_link = all_touch(worst.from) || all_touch(worst.to);
  finding.advice = is_one_link && job_.nodes.size() > 2
                       ? "Check that link and the other traffic on it. " + advice_against_traffic()
                       : advice_against_traffic();
  return finding;
}

std::optional<Finding> Examination::long_latency(double blocked) const {
  double latency = 0;
  uint32_t from = 0, to = 0;
  for (const auto& [id, node] : job_.nodes) {
    for (const auto& [other, peer] : node.peers) {
      // Among a few messages, even the fastest may have been held up.
      if (!node.uses_network || peer.messages_received < 20 || peer.latency <= latency) continue;
      std::tie(latency, from, to) = std::tuple(peer.latency, other, id);
    }
  }
  // A step needs only a few round trips, so the latency cannot explain a much longer time.
  const double per_step = quotient(all_.usage[Activity::communicating], all_.whole_steps());
  if (latency < kShortLatency || 20 * latency < per_step) return std::nullopt;
  return Finding{
      .cause = Bottleneck::slow_link,
      .sentence = fmt::format("The latency of the links was too high, so the workers were blocked "
                              "for {} of their time.",
                              percent(blocked)),
      .evidence = {fmt::format("Even the fastest message from node {} to node {} took {}.", from,
                               to, human_seconds(latency)),
                   step_evidence()},
      .advice = advice_against_traffic()};
}

std::optional<Finding> Examination::hot_row(double blocked) const {
  std::map<std::pair<std::string, uint64_t>, double> rows;
  double fetching = 0;
  for (const ProcessRecord& process : record_.processes) {
    fetching += process.fetch_seconds;
    for (const HotRow& row : process.hot_rows) rows[{row.table, row.key}] += row.seconds;
  }
  if (rows.empty()) return std::nullopt;
  const auto& [row, seconds] =
      *std::ranges::max_element(rows, {}, [](auto& e) { return e.second; });
  if (share_of_job(seconds) < kHotRowShare * blocked) return std::nullopt;
  return Finding{.cause = Bottleneck::hot_row,
                 .sentence = fmt::format(
                     "Row {} of the table {} was hot: the workers spent {} of their time "
                     "fetching rows, and {} of the reads that they waited for were of that row.",
                     static_cast<int64_t>(row.second), shown(row.first),
                     percent(share_of_job(fetching)), percent(seconds / fetching)),
                 .evidence = {step_evidence()},
                 .advice = advice_against_hot_row()};
}

// Looks for a node that causes most of the waiting, although its steps are not slow.
std::optional<Finding> Examination::busy_between_steps() const {
  constexpr double kMostOfTheWaiting = 0.75;
  for (const auto& [id, node] : job_.nodes) {
    if (job_.nodes.size() == 1 ||
        waited_for(id) < kMostOfTheWaiting * all_.usage[Activity::waiting])
      continue;
    return Finding{
        .cause = Bottleneck::uneven_work,
        .node = id,
        .sentence = fmt::format(
            "Node {}{} had more to do than the others, which waited {} of their time for it.", id,
            on_host(id), percent(job_.waiting_caused_by(id))),
        .evidence = {fmt::format("Its steps were not slow, but it computed for {} of its time, "
                                 "compared with {} for all nodes together.",
                                 percent(node.share(Activity::computing)),
                                 percent(all_.share(Activity::computing)))},
        .advice =
            "Look for work that only this node does, such as warming up, or evaluating or logging "
            "in once(), or use smaller blocks, so that each worker gets several."};
  }
  return std::nullopt;
}

Finding Examination::too_few_micro_batches() const {
  const double in_batch = max_useful_workers();
  return {.cause = Bottleneck::uneven_work,
          .sentence = fmt::format("A batch had only {} micro-batch{}, so not all of the {} workers "
                                  "had work, and they were blocked for {} of their time.",
                                  human_count(in_batch), in_batch == 1 ? "" : "es", all_.workers,
                                  percent(all_.blocked_share())),
          .advice =
              "Give each batch at least one micro-batch for each worker, by making the batch "
              "larger or the micro-batches smaller."};
}

Finding Examination::small_or_uneven_steps(double blocked) const {
  const double steps = all_.whole_steps();
  if (all_.share(Activity::waiting) > 2 * all_.share(Activity::communicating)) {
    if (const auto finding = busy_between_steps()) return *finding;
    return {.cause = Bottleneck::uneven_work,
            .sentence = fmt::format("The work was divided unevenly: no node stands out, but the "
                                    "workers waited for each other for {} of their time.",
                                    percent(all_.share(Activity::waiting))),
            .evidence = {step_evidence()},
            .advice = "Use smaller blocks or micro-batches, so that each worker gets several. " +
                      advice_against_waiting()};
  }
  return {
      .cause = Bottleneck::small_steps,
      .sentence = fmt::format(
          "There was too little work in each step: a worker computed for {}, and was then "
          "blocked for {} to synchronise.",
          human_seconds(quotient(all_.usage[Activity::computing], steps)),
          human_seconds(quotient(blocked * all_.usage.total_seconds(), steps))),
      .evidence = {fmt::format("The workers were blocked for {} of their time, although no link "
                               "was the limit.",
                               percent(blocked)),
                   step_evidence()},
      .advice = advice_against_traffic() + " A small model may train faster on fewer nodes."};
}

// The workers count the wait for a newcomer as any other wait, so only the incidents show it.
double share_of_pauses(const RunRecord& record) {
  std::map<double, double> pauses;  // by time, because one change may have several incidents
  for (const Incident& incident : record.incidents()) {
    if (incident.changes_membership()) pauses[incident.time] = incident.pause_seconds;
  }
  double sum = 0;
  for (const auto& [time, pause] : pauses) sum += pause;
  return std::min(quotient(sum, record.seconds()), 1.0);
}

void Examination::examine_other_work() {
  const auto examine = [&](Activity activity, Bottleneck cause, const char* what,
                           const char* advice) {
    const double share =
        std::max(all_.share(activity), activity == Activity::paused ? share_of_pauses(record_) : 0);
    if (share < kHighOtherWorkShare) return;
    findings_.push_back(
        {.cause = cause,
         .cost = share,
         .sentence = fmt::format("{} took {} of the workers' time.", what, percent(share)),
         .advice = advice});
  };
  examine(Activity::evaluating, Bottleneck::evaluation, "Evaluating the model",
          "Evaluate less often, or on fewer examples.");
  examine(
      Activity::saving, Bottleneck::saving, "Saving checkpoints and the model",
      "Save less often (checkpoint.every), or to a faster disk. In a short run this is normal.");
  examine(Activity::paused, Bottleneck::node_changes,
          "Pausing for nodes that failed, left or joined",
          "Find out why the nodes fail. The others wait until a silent node is removed, and for a "
          "new process that has not warmed up.");
}

// Waiting for a slower node is not Hemiola's cost, and neither is saving, which any loop does.
std::string Examination::own_cost() const {
  const StepTimes& times = all_.step_times;
  const auto [largest, part] = std::max<std::pair<double, std::string_view>>(
      {{times.adding_seconds, "adding gradients"},
       {times.copying_seconds, "copying results into the model"},
       {times.checking_seconds, "checking the model"},
       {all_.usage[Activity::communicating], "communicating"}});
  return fmt::format(
      "Hemiola itself took {} of the workers' time, and its largest part was {} ({})",
      percent(overhead() + all_.share(Activity::communicating)), part,
      percent(share_of_job(largest)));
}

void Examination::examine_overhead() {
  if (overhead() < kHighOtherWorkShare) return;
  findings_.push_back(
      {.cause = Bottleneck::overhead,
       .cost = overhead(),
       .sentence = own_cost() + ".",
       .advice = "Most of that does not grow with the examples, so use larger micro-batches. On a "
                 "GPU, look for a warning that gradients are summed on the CPU."});
}

Finding Examination::refusal() const {
  const size_t others = facts_.refused.size() - 1;
  return {
      .cause = Bottleneck::refusal,
      .sentence = fmt::format(
          "The run lacked the work of the nodes that were refused on {}{}.", facts_.refused[0].name,
          others == 0 ? ""
                      : fmt::format(" and on {} more machine{}", others, others == 1 ? "" : "s")),
      .advice = "If they have not returned since, remove the reason for the refusal."};
}

Finding Examination::healthy() const {
  const double working =
      all_.share(Activity::computing) + all_.share(Activity::evaluating) - overhead();
  Finding finding{
      .sentence = fmt::format(
          "No node or link held this run back: the workers computed for {} of their time{}.",
          percent(working), has_micro_batches() ? "; " + own_cost() : "")};
  if (job_.nodes.size() > 1) {
    finding.evidence = {fmt::format("They communicated for {} and waited for each other for {}.",
                                    percent(all_.share(Activity::communicating)),
                                    percent(all_.share(Activity::waiting))),
                        step_evidence()};
  }
  if (working > 0.8 && all_.workers >= max_useful_workers()) {
    finding.advice =
        "Faster workers should shorten the run. More workers would also need more micro-batches in "
        "each batch.";
  } else if (working > 0.8) {
    finding.advice = "More workers, or faster ones, should shorten the run.";
  } else if (all_.blocked_share() >= kMinBlockedShare) {
    finding.advice = all_.share(Activity::waiting) > all_.share(Activity::communicating)
                         ? advice_against_waiting()
                         : advice_against_traffic();
  }
  return finding;
}

std::string Examination::step_evidence() const {
  const double steps = all_.whole_steps();
  return fmt::format(
      "In an average step a worker processed {} examples in {}, and {} were sent for it.",
      human_count(quotient(all_.usage.examples, steps)),
      human_seconds(quotient(all_.usage[Activity::computing], steps)),
      bytes_text(quotient(all_.process.bytes_sent, steps)));
}

// Describes a host with more workers than cores, or returns "" if there is none. If a launcher has
// pinned each process to its own cores, the core counts look as if the processes shared the same
// few. So a host counts only if its processes together have used about as many cores as one of them
// may use.
std::string Examination::crowded_host() const {
  std::map<std::string, NodeTotals> hosts;
  for (const auto& [id, node] : job_.nodes) {
    NodeTotals& host = hosts[node.host];
    host.workers += node.workers;
    host.cores = std::max(host.cores, node.cores);
    host.process.add(node.process);
  }
  for (const auto& [name, host] : hosts) {
    const double used = quotient(host.process.cpu_seconds, record_.seconds() - record_.began());
    if (host.cores == 0 || host.workers <= host.cores || used < 0.75 * host.cores ||
        used > 1.1 * host.cores)
      continue;
    return fmt::format("{} workers shared {} core{}{}, which slows each of them down.",
                       host.workers, host.cores, host.cores == 1 ? "" : "s",
                       hosts.size() > 1 ? " on " + shown(name) : "");
  }
  return "";
}

std::string Examination::advice_against_waiting() const {
  if (facts_.scheme.starts_with("exact")) {
    return "With more and smaller micro-batches the others can take over more of a step, and under "
           "the scheme gossip or diloco they wait only at the end of an epoch.";
  }
  if (moves_large_sparse_model())
    return "A node that does little of the work can be removed with `hemiola leave`.";
  if (facts_.scheme.starts_with("async") || facts_.scheme.starts_with("gossip")) {
    return "Smaller blocks shorten the wait at the end of each epoch.";
  }
  return facts_.dense_values > 0 && facts_.tables.empty()
             ? "Under the scheme gossip or backup_workers, fast nodes do not wait for slow ones."
             : "Under a larger staleness bound, or the scheme async, fast nodes wait less.";
}

std::string Examination::advice_against_traffic() const {
  if (moves_large_sparse_model()) {
    return "Try fewer nodes with more workers each, because threads share the model at no cost.";
  }
  if (facts_.scheme.starts_with("diloco"))
    return "Try longer rounds, as in the scheme diloco(120).";
  if (facts_.dense_values > 0 && facts_.tables.empty()) {
    const auto codec = facts_.settings.find("sync.compress");
    const bool is_plain = codec != facts_.settings.end() && codec->second == "none";
    return fmt::format(
        "Try {}a larger batch, or the scheme diloco, which sends far fewer bytes and does not "
        "wait for them.",
        is_plain ? "sync.compress=\"quantise(8)\", " : "");
  }
  if (facts_.scheme.starts_with("async"))
    return "Try more examples in each step, or prefetch the rows of the next step.";
  return "Try more examples in each step, prefetch the rows of the next step, or allow more "
         "staleness, as with the scheme async.";
}

std::string Examination::advice_against_hot_row() const {
  std::string advice =
      "If the row stands for a missing value or for padding, leave it out of the data.";
  if (facts_.scheme.starts_with("bsp")) {
    advice += " Under the scheme ssp(3), a cached copy of it would stay valid for several steps.";
  } else if (facts_.scheme.starts_with("ssp")) {
    advice +=
        " Under a larger staleness bound, a cached copy of it would stay valid for more steps.";
  }
  if (facts_.scheme.contains("placement=relocate")) {
    advice +=
        " With sync.placement=nups it would be copied to every node, instead of moving back "
        "and forth.";
  }
  return advice;
}

std::string cost_of_failures(const RunFacts& facts) {
  const bool is_known =
      facts.state == RunFacts::State::finished || facts.state == RunFacts::State::stopped;
  if (!is_known || facts.rows_lost > 0) return "";
  return facts.replicas_lost > 0 ? ", and the steps since its last exchange were lost"
                                 : ", and nothing was lost";
}

// A node that fails and comes back gets one sentence for both.
std::vector<std::string> incident_sentences(const RunRecord& record) {
  std::vector<Incident> incidents = record.incidents();
  std::erase_if(incidents, [](const Incident& i) { return i.kind == Incident::Kind::checkpoint; });
  std::vector<std::string> sentences;
  for (const auto& [name, reason] : record.facts.refused)
    sentences.push_back(fmt::format("Refused on {}: {}.", name, reason));
  for (size_t i = 0; i < incidents.size(); ++i) {
    const Incident incident = incidents[i];
    if (incident.kind == Incident::Kind::restarted) {
      sentences.push_back(
          fmt::format("All nodes were started again after {}; training paused for {}.",
                      human_seconds(incident.time), human_seconds(incident.pause_seconds)));
      continue;
    }
    std::string text = fmt::format("Node {} {} after {}", incident.node,
                                   kIncidentNames[static_cast<size_t>(incident.kind)],
                                   human_seconds(incident.time));
    double pause = incident.pause_seconds;
    const auto next = std::ranges::find(incidents.begin() + static_cast<ptrdiff_t>(i) + 1,
                                        incidents.end(), incident.node, &Incident::node);
    if (next != incidents.end() && next->kind == Incident::Kind::joined) {
      text += fmt::format(" and rejoined after {}", human_seconds(next->time));
      if (next->time != incident.time) pause += next->pause_seconds;
      incidents.erase(next);
    }
    // A restart goes back to a checkpoint.
    const bool has_known_cost = incident.kind == Incident::Kind::failed &&
                                std::ranges::count(std::span(incidents).subspan(i),
                                                   Incident::Kind::restarted, &Incident::kind) == 0;
    sentences.push_back(fmt::format("{}; training paused for {}{}.", text, human_seconds(pause),
                                    has_known_cost ? cost_of_failures(record.facts) : ""));
  }
  if (record.facts.rows_lost > 0) {
    sentences.push_back(fmt::format("{} rows of the model have lost updates.",
                                    human_count(static_cast<double>(record.facts.rows_lost))));
  }
  return sentences;
}

std::vector<std::string> machine_sentences(const RunFacts& facts) {
  std::vector<std::string> sentences;
  for (const MachineFacts& machine : facts.machines) {
    std::string text =
        fmt::format("{} computed {} of the last examples", machine.name, percent(machine.share));
    if (machine.step_with > 0 && machine.step_without > 0) {
      text += fmt::format(", and made the job {}{:.2f} times as fast: {} took {} instead of {}",
                          machine.is_measured ? "" : "an estimated ",
                          machine.step_without / machine.step_with,
                          facts.micro_batches ? "a step" : "a pass over the data",
                          human_seconds(machine.step_with), human_seconds(machine.step_without));
    }
    sentences.push_back((machine.problem.empty() ? text : machine.problem) + ".");
  }
  return sentences;
}

// A run may be resumed on other machines. If some of its nodes have missed much of the run, their
// speeds cannot be compared with those of the others, so the findings are about the last attempt.
std::vector<Finding> findings_of(const RunRecord& record) {
  constexpr double kMinPresenceShare = 0.9;
  const RunRecord attempt = record.last_attempt();
  const bool was_resumed = attempt.processes.size() < record.processes.size();
  const auto was_present = [&](const auto& id_and_node) {
    return id_and_node.second.seconds >= kMinPresenceShare * record.seconds();
  };
  if (!was_resumed || std::ranges::all_of(JobTotals(record).nodes, was_present) ||
      JobTotals(attempt).all.usage.steps < kMinSteps) {
    return Examination(record).findings();
  }
  std::vector<Finding> findings = Examination(attempt).findings();
  findings[0].evidence.emplace_back(
      "The number of nodes has changed, so this covers only the time since the run was last "
      "resumed.");
  return findings;
}

}  // namespace

Diagnosis diagnose(const RunRecord& record) {
  return {findings_of(record), incident_sentences(record), machine_sentences(record.facts)};
}

Json to_json(const Diagnosis& diagnosis) {
  Json::Array findings;
  for (const Finding& finding : diagnosis.findings) {
    findings.push_back(
        Json::Object{{"cause", kBottleneckNames[static_cast<size_t>(finding.cause)]},
                     {"node", finding.node ? Json(*finding.node) : Json()},
                     {"cost", finding.cost},
                     {"sentence", finding.sentence},
                     {"evidence", Json::Array(finding.evidence.begin(), finding.evidence.end())},
                     {"advice", finding.advice}});
  }
  return Json::Object{
      {"findings", std::move(findings)},
      {"incidents", Json::Array(diagnosis.incidents.begin(), diagnosis.incidents.end())},
      {"machines", Json::Array(diagnosis.machines.begin(), diagnosis.machines.end())}};
}

}  // namespace hemiola::record
