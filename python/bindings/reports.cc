// What Python needs to show a run: the queue of its events, and the page of its report.
#include "hemiola/unstable/record/page.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"
#include "python/bindings/event_queue.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

// Each run is given as the name that the page shows, and its folder.
nb::object page_of_runs(const std::vector<std::pair<std::string, std::string>>& runs) {
  std::string page;
  {
    const nb::gil_scoped_release released;
    std::vector<record::ReportedRun> reported;
    for (const auto& [name, folder] : runs) {
      record::RunRecord run = record::read_record(folder);
      // A process may hold the folder's lock for a while after its run has ended.
      const bool is_running =
          run.facts.state == record::RunFacts::State::running && is_alive(folder);
      reported.push_back({name, std::move(run), is_running});
    }
    page = record::report_page(reported);
  }
  return nb::steal(PyUnicode_DecodeUTF8(page.data(), std::ssize(page), "replace"));
}

void bind_event_queue(nb::module_& m) {
  using Queue = const SharedEventQueue&;
  nb::class_<SharedEventQueue>(m, "EventQueue")
      .def(nb::init<size_t>())
      .def("push", [](Queue self, std::string json,
                      bool is_progress) { self.queue->push(std::move(json), is_progress); })
      .def("pop",
           [](Queue self) -> nb::object {
             const std::optional<std::string> json = self.queue->pop();
             return json ? python_text(*json) : nb::none();
           })
      .def("accepted", [](Queue self) { return self.queue->accepted(); })
      .def("dropped", [](Queue self) { return self.queue->dropped(); });
}

}  // namespace

void bind_reports(nb::module_& m) {
  bind_event_queue(m);
  m.def("has_record", record::has_record);
  m.def("report_page", page_of_runs);
  m.def("write_file_of_run",
        [](const std::string& folder, const std::string& name, const nb::bytes& bytes) {
          const std::string content(bytes.c_str(), bytes.size());
          const nb::gil_scoped_release released;
          write_file_of_run(folder, name, content);
        });
  m.def("resolve_recorded_run",
        [](const std::string& name) { return resolve_run(name, record::has_record); });
}

}  // namespace hemiola
