#include "hemiola/unstable/record/page.h"

#include "hemiola/record/page_data.h"
#include "hemiola/record/page_sources.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::record {
namespace {

// `<` is escaped, so that no string can close the HTML element that contains the data.
std::string data_text(const std::vector<ReportedRun>& runs, bool is_live) {
  Json::Array digests;
  for (const ReportedRun& run : runs) {
    digests.push_back(runs.size() == 1 ? report_data(run) : comparison_data(run));
  }
  Json::Object data = {{"version", HEMIOLA_VERSION},
                       {"live_data", is_live ? Json(kLiveDataFile) : Json()}};
  data.emplace_back("runs", std::move(digests));
  std::string text;
  for (const char c : to_text(std::move(data), 0, true)) {
    if (c == '<') {
      text += "\\u003c";
    } else {
      text += c;
    }
  }
  return text;
}

// Replaces each {{NAME}} in page.html. What is inserted is not searched again.
std::string filled_template(const std::vector<ReportedRun>& runs, bool is_live) {
  std::string page(kPageOpening);
  std::string_view rest = page_source("page/page.html");
  for (size_t open; (open = rest.find("{{")) != rest.npos;) {
    const size_t close = rest.find("}}", open);
    const std::string_view name = rest.substr(open + 2, close - open - 2);
    page += rest.substr(0, open);
    if (name == "data") {
      page += data_text(runs, is_live);
    } else if (name == "allowed_connections") {
      page += is_live ? "'self'" : "'none'";
    } else {
      HEMIOLA_CHECK(!page_source(name).empty());
      page += page_source(name);
    }
    rest.remove_prefix(close + 2);
  }
  return page += rest;
}

}  // namespace

std::string_view state_of(const ReportedRun& run) {
  const RunFacts::State state = run.record.facts.state;
  if (state == RunFacts::State::running && !run.is_alive) {
    return run.record.facts.failure.empty() ? "killed" : "failed";
  }
  return kStateNames[static_cast<size_t>(state)];
}

std::string report_page(const std::vector<ReportedRun>& runs) {
  return filled_template(runs, false);
}

std::string live_page(const std::vector<ReportedRun>& runs) { return filled_template(runs, true); }

std::string live_data(const std::vector<ReportedRun>& runs) { return data_text(runs, true); }

}  // namespace hemiola::record
