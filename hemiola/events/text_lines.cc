#include "hemiola/events/text_lines.h"

#include <fmt/format.h>
#include <sys/ioctl.h>

#include <algorithm>

#include "hemiola/unstable/core/text/human.h"

namespace hemiola {
namespace {

std::string share_text(uint64_t part, uint64_t whole) {
  return fmt::format("{:.3g} %", 100 * static_cast<double>(part) / static_cast<double>(whole));
}

// Where the workers found the rows that they needed.
std::string locality_line(const TableStats& rows, bool rotated) {
  if (rotated) return "rows:    " + human_count(rows.moved_rows) + " partition transfers\n";
  const uint64_t all = rows.local_rows + rows.remote_rows;
  if (all == 0) return "";
  const uint64_t missed = std::min(rows.missed_rows, rows.remote_rows);
  std::string text = "rows:    " + share_text(rows.local_rows, all) + " of " + human_count(all) +
                     " accesses were to rows of the same node, " +
                     share_text(rows.remote_rows - missed, all) + " to copies";
  text += missed == 0 ? ", none had to wait"
                      : ", " + share_text(missed, all) + " had to wait for the row";
  if (rows.moved_rows > 0) {
    text += "; rows moved " + human_count(rows.moved_rows) + " times";
  }
  return text + "\n";
}

// Why the rounds of model averaging ended.
std::string rounds_line(const std::map<std::string, uint64_t>& rounds) {
  std::string text;
  for (const auto& [reason, times] : rounds) {
    text += (text.empty() ? "rounds:  " : "; ") + human_count(times) + " ended when " + reason;
  }
  return text.empty() ? "" : text + "\n";
}

std::string counted(uint64_t count, const char* what) {
  return human_count(count) + " " + what + (count == 1 ? "" : "s");
}

std::string lost_rows_text(const RowsRecovered& rows) {
  if (rows.lost() == 0) return "no row lost";
  std::string kinds;
  const auto add = [&](uint64_t count, const char* what) {
    if (count > 0) kinds += (kinds.empty() ? "" : ", ") + human_count(count) + " " + what;
  };
  add(rows.from_checkpoint, "rolled back to a checkpoint or an older copy");
  add(rows.maybe_stale, "from backups that may be outdated");
  add(rows.initial, "reset to initial values");
  return counted(rows.lost(), "row") + " lost updates (" + kinds + ")";
}

// How many nodes were lost, left and joined, and what that has cost.
std::string survived_line(const Summary& s) {
  const History::Counts& h = s.totals.history;
  if (h.changes == 0 && h.rows.lost() == 0) return "";
  if (h.changes == 0)
    return "nodes:   before the run was resumed, " + lost_rows_text(h.rows) + "\n";
  std::string text = "nodes:  ";
  const auto add = [&](uint64_t count, const char* what) {
    if (count > 0) text += " " + human_count(count) + " " + what + ",";
  };
  add(h.lost, "lost");
  add(h.left, "left");
  add(h.joined, "joined");
  text +=
      " paused for " + human_seconds(h.paused) + ", " + human_seconds(h.longest_pause) + " at most";
  if (h.blocks_reassigned > 0) text += "; " + counted(h.blocks_reassigned, "block") + " reassigned";
  if (s.replicas_lost() > 0) {
    text += "; updates that the lost nodes had not averaged are lost (" +
            counted(s.replicas_lost(), "replica") + ")";
  }
  if (s.has_replicas() || h.rows.from_backups + h.rows.lost() == 0) return text + "\n";
  if (h.rows.from_backups > 0) {
    text += "; " + counted(h.rows.from_backups, "row") + " from backups";
  }
  return text + "; " + lost_rows_text(h.rows) + "\n";
}

// The launcher has given the reasons, and faulty machines have a line of their own.
std::string refused_line(const Summary& s) {
  std::string names;
  for (const record::RefusedMachine& refused : s.refused) {
    if (std::ranges::count(s.convictions, refused.name, &Conviction::machine) == 0)
      names += (names.empty() ? "" : ", ") + refused.name;
  }
  return names.empty() ? "" : "refused: nodes on " + names + "\n";
}

std::string epoch_text(uint32_t epoch, uint32_t epochs) {
  return epochs > 0 ? fmt::format("epoch {}/{}", epoch, epochs) : fmt::format("epoch {}", epoch);
}

// For a run that has ended early: how far it got, and whether it can be resumed.
std::string early_lines(const Summary& s) {
  const PartialEpoch& partial_epoch = s.totals.partial_epoch;
  std::string text = "\nended early";
  // The epochs are left out if the program has barely begun, or does not count its work in epochs.
  const size_t complete = s.epochs.size() - partial_epoch.has_record;
  if (complete > 0 || partial_epoch.share > 0)
    text += fmt::format(", with {} complete epochs", complete);
  if (partial_epoch.share > 0) {
    // The epoch is not complete, so its share must not be rounded up to 100 %.
    text += fmt::format(" and {:.0f} % of the next", std::min(100 * partial_epoch.share, 99.0));
  }
  if (partial_epoch.saved && partial_epoch.metrics.empty())
    text += "; the saved model was not evaluated";
  if (!s.checkpoints || !s.checkpoints->has_last)
    return text + "; this state is not in any checkpoint";
  if (!partial_epoch.is_repeated_on_resume) return text + "; --resume continues from there";
  return text + "; to stay bit-identical, --resume repeats that part, which took " +
         human_seconds(partial_epoch.seconds);
}

}  // namespace

std::string position_text(const LiveState& s) {
  if (s.step == 0)
    return epoch_text(s.epoch, s.epochs) + fmt::format(" {:3.0f} %", 100 * s.epoch_share);
  const std::string epoch = s.epochs == 1 ? "" : epoch_text(s.epoch, s.epochs) + "  ";
  return epoch + fmt::format("step {}", s.step) + (s.steps ? fmt::format(" of {}", s.steps) : "");
}

std::string live_line(const LiveState& s) {
  constexpr size_t kBarWidth = 16;
  std::string text = position_text(s);
  if (s.step > 0 && s.steps >= s.step) {
    const auto done = static_cast<size_t>(1.0 * kBarWidth * s.step / s.steps);
    text = fmt::format("[{:<{}}] {}", std::string(done, '#'), kBarWidth, text);
  }
  if (s.loss != 0) text += fmt::format("  loss {:.5g}", s.loss);
  if (s.seconds_left > 0) text += "  " + human_seconds(s.seconds_left) + " left";
  text += "  " + human_count(s.samples_per_second) + " samples/s";
  text += fmt::format("  {} node{}", s.nodes, s.nodes == 1 ? "" : "s");
  return s.step > 0 ? text : text + fmt::format("  staleness {:.2g}", s.staleness);
}

std::string activity_line(const ActivityStarted& activity, uint64_t done, double seconds) {
  std::string line =
      activity.kind == ActivityStarted::Kind::loading ? "loading the data" : "saving the model";
  // Generated or memory-mapped data are not read, so a small count would only mislead.
  if (done >= 1 << 20) {
    if (done < activity.bytes) line += fmt::format("  {} %", 100 * done / activity.bytes);
    line += "  " + human_bytes(done);
  }
  return line + "  " + human_seconds(seconds);
}

std::string fitted(std::string line, size_t columns) {
  while (!line.empty() && line.size() >= columns) {
    const size_t part = line.rfind("  ");
    line.resize(part == line.npos ? line.size() - 1 : part);
  }
  return line;
}

std::string redrawn(const std::string& line, int fd) {
  winsize size{};  // read each time, because people resize windows
  ::ioctl(fd, TIOCGWINSZ, &size);
  return "\r" + fitted(line, size.ws_col > 0 ? size.ws_col : 80) + "\x1b[K";
}

std::string metrics_text(const std::vector<Metric>& metrics) {
  std::string text;
  for (const Metric& m : metrics) text += fmt::format("  {} {:.5g}", m.name, m.value);
  return text;
}

std::string epoch_line(const EpochRecord& e, uint32_t epochs) {
  std::string text = epoch_text(e.epoch, epochs);
  if (e.loss != 0) text += fmt::format("  loss {:.5g}", e.loss);
  text += metrics_text(e.metrics);
  if (e.spread) text += fmt::format("  spread {:.2g}", *e.spread);
  text += "  " + human_seconds(e.seconds);
  if (e.seconds > 0 && e.samples > 0) {
    text += "  " + human_count(static_cast<double>(e.samples) / e.seconds) + " samples/s";
  }
  return text;
}

std::string report_lines(const ReportWritten& report) {
  constexpr size_t kMostIncidents = 3;
  std::string text = "verdict: " + report.verdict + "\n";
  if (report.incidents.size() <= kMostIncidents) {
    for (const std::string& incident : report.incidents) text += "         " + incident + "\n";
  }
  return text + "report:  " + report.path + "\n";
}

std::string result_lines(const Summary& s, const std::string& folder) {
  std::string text = "result:  " + (s.model.empty() ? s.job : s.model);
  if (!s.sync.empty())
    text += (s.model.empty() && s.job.empty() ? "scheme: " : ", scheme: ") + s.sync;
  if (s.final_loss() != 0) text += fmt::format("  loss {:.5g}", s.final_loss());
  const std::vector<Metric> metrics = s.final_metrics();
  text += metrics_text(metrics);
  if (!metrics.empty() && !s.evaluated_on.empty()) text += " on " + s.evaluated_on;
  if (s.kept_epoch > 0 && !s.totals.partial_epoch.saved) {
    text +=
        fmt::format("\nepochs:  {}; the result is that of epoch {}", s.epochs.size(), s.kept_epoch);
  }
  if (s.totals.ended_early) text += early_lines(s);
  const bool counts_samples = s.totals.samples > 0 || !s.epochs.empty();
  text += counts_samples ? "\n" + human_count(s.totals.samples) + " samples in " : "\nran for ";
  text += human_seconds(s.seconds) + (s.simulated ? " of virtual time" : "");
  text += fmt::format(", {} node{} x {} worker{}", s.nodes, s.nodes == 1 ? "" : "s",
                      s.workers / s.nodes, s.workers == s.nodes ? "" : "s");
  if (s.totals.history.joined > 0) text += " at the start";
  if (s.nodes > 1) text += ", " + human_count(s.totals.bytes_sent) + "B sent";
  text += "\n";
  if (s.nodes > 1) text += locality_line(s.totals.tables.total(), s.sync.ends_with("rotate"));
  text += survived_line(s) + refused_line(s);
  for (const auto& [machine, node, step] : s.convictions) {
    text +=
        fmt::format("faulty:  node {} on {} was left out; the last step known to be good is {}\n",
                    node, machine, step);
  }
  if (const auto& other = s.other_bits) {
    text += fmt::format("bits:    not reproducible, because node {} on {} differed in step {}\n",
                        other->node, other->machine, other->step);
  }
  text += rounds_line(s.totals.rounds);
  return folder.empty() ? text : text + "summary: " + folder + "/summary.json\n";
}

}  // namespace hemiola
