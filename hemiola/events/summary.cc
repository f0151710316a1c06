#include "hemiola/events/summary.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <system_error>

#include "hemiola/io/disk_calls.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/events/json_text.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

void make_folder(const std::string& folder) {
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error)
    throw DiskError("cannot make the folder " + folder + ": " + error.message(), error.value());
}

}  // namespace

void WorkerTotals::add_earlier(const WorkerTotals& earlier) {
  time += earlier.time;
  WorkerStats without_per_node_waits = earlier.tables;
  for (TableStats& table : without_per_node_waits.tables) table.waited_for.clear();
  tables += without_per_node_waits;
  delays += earlier.delays;
  for (const auto& [reason, count] : earlier.rounds) rounds[reason] += count;
}

const EpochRecord* Summary::result() const {
  if (epochs.empty()) return nullptr;
  return kept_epoch > 0 ? &epochs[kept_epoch - 1] : &epochs.back();
}

double Summary::final_loss() const {
  double loss = 0;
  for (const EpochRecord& e : epochs) {
    loss = e.loss;
    if (e.epoch == kept_epoch) break;
  }
  return loss;
}

std::vector<Metric> Summary::final_metrics() const {
  if (totals.partial_epoch.saved) return totals.partial_epoch.metrics;
  std::vector<Metric> metrics;
  for (const EpochRecord& e : epochs) {
    if (!e.metrics.empty()) metrics = e.metrics;
    if (e.epoch == kept_epoch) break;
  }
  return metrics;
}

bool Summary::has_replicas() const {
  return sync == "merge" || has_borrowed_replicas || (!epochs.empty() && epochs.back().spread);
}

uint32_t Summary::replicas_per_node() const {
  if (!has_replicas()) return 0;
  return sync == "merge" ? 1 : workers / nodes;
}

uint32_t Summary::replicas_lost() const { return totals.history.lost * replicas_per_node(); }

RunFinished run_finished(Summary summary, std::string folder) {
  RunFinished event{.folder = std::move(folder),
                    .ended_early = summary.totals.ended_early,
                    .epochs = static_cast<uint32_t>(summary.epochs.size()),
                    .samples = summary.totals.samples,
                    .seconds = summary.seconds,
                    .loss = summary.final_loss(),
                    .metrics = summary.final_metrics(),
                    .nodes_lost = summary.totals.history.lost};
  event.summary = std::make_shared<const Summary>(std::move(summary));
  return event;
}

std::function<void()> draft_summary(const std::string& folder, const Summary& summary) {
  make_folder(folder);
  for (const std::string& name : names_in(folder)) {
    if (name.starts_with("summary.json.part")) ::unlink((folder + "/" + name).c_str());
  }
  const std::string text = to_json(summary);
  const auto file = std::make_shared<Publisher>(folder + "/summary.json");
  file->write(text.data(), text.size());
  file->sync();
  return [file] { file->commit(); };
}

EarlierSummary::EarlierSummary(const std::string& folder)
    : path_(folder + "/summary.json"), text_(read_regular_file(path_)) {}

bool EarlierSummary::is_of_finished_run() const {
  try {
    return !text_.empty() && !parse_json(text_, path_).find("ended_early");
  } catch (const Error&) {
    return false;
  }
}

void EarlierSummary::remove() const {
  if (!text_.empty() && read_regular_file(path_) == text_) ::unlink(path_.c_str());
}

MetricsFile::MetricsFile(const std::string& folder, bool keep_lines)
    : path_(folder + "/metrics.jsonl") {
  make_folder(folder);
  std::error_code error;
  const bool file_exists =
      std::filesystem::is_regular_file(std::filesystem::symlink_status(path_, error));
  const std::string name =
      file_exists ? path_ + ".part" + std::to_string(::getpid()) + "-0" : path_;
  fd_ = ::open(name.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0666);
  if (fd_ >= 0 && file_exists && keep_lines) {
    std::ifstream old(path_);
    unwritten_.assign(std::istreambuf_iterator<char>(old), {});
    write();
  }
  if (fd_ < 0 || (file_exists && ::rename(name.c_str(), path_.c_str()) != 0)) {
    const int cause = errno;
    throw DiskError("cannot write " + path_ + ": " + errno_text(cause), cause);
  }
  // If the disk was too full for the copy, removing the old file may have made room for it.
  if (!unwritten_.empty()) write();
  has_copied_lines_ = file_exists && keep_lines;
}

MetricsFile::~MetricsFile() {
  if (!unwritten_.empty()) write();
  ::close(fd_);
}

std::string MetricsFile::add(std::span<const EpochRecord> epochs) {
  if (epochs.empty()) return "";
  if (std::exchange(has_copied_lines_, false)) {
    unwritten_.clear();
    must_truncate_ = true;
  }
  for (const EpochRecord& epoch : epochs) unwritten_ += to_json_line(epoch);
  return write();
}

bool MetricsFile::replaced() const {
  struct stat open_file, at_path;
  return ::stat(path_.c_str(), &at_path) == 0 &&
         (::fstat(fd_, &open_file) != 0 || open_file.st_ino != at_path.st_ino);
}

// Writes whole lines in one call, so that a killed process leaves no partial line. If the write
// fails halfway, for example on a full disk, the file is truncated to its previous size.
std::string MetricsFile::write() {
  const DiskCalls::Scope call;
  if (must_truncate_ && ::ftruncate(fd_, 0) != 0) {
    return "cannot write " + path_ + ": " + errno_text(errno);
  }
  must_truncate_ = false;
  const off_t old_size = ::lseek(fd_, 0, SEEK_END);
  size_t done = 0;
  ssize_t written = 0;
  do {
    written = ::write(fd_, unwritten_.data() + done, unwritten_.size() - done);
    if (written > 0) done += static_cast<size_t>(written);
  } while (done < unwritten_.size() && (written > 0 || (written < 0 && errno == EINTR)));
  std::string failure;
  if (done < unwritten_.size()) {
    failure = "cannot write " + path_ + ": " + errno_text(errno);
    if (::ftruncate(fd_, old_size) == 0) done = 0;
  }
  unwritten_.erase(0, done);
  return failure;
}

}  // namespace hemiola
