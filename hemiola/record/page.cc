#include "hemiola/record/page.h"

#include "hemiola/record/diagnosis.h"

namespace hemiola::record {

std::string report_page(const std::vector<ReportedRun>& runs) {
  std::string page = std::string(kPageOpening) + "<meta charset=\"utf-8\"><plaintext>";
  for (const ReportedRun& run : runs) page += to_text(to_json(diagnose(run.record)), 9) + "\n";
  return page;
}

}  // namespace hemiola::record
