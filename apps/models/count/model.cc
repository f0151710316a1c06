// Declares the settings of model.kind = "count" and creates its task.
#include "hemiola/unstable/core/text/human.h"
#include "models/count/count.h"
#include "models/descent.h"
#include "models/list.h"

namespace hemiola {
namespace {

class CountModel final : public Model {
 public:
  DataForm form() const override { return DataForm::numbers; }
  uint32_t default_epochs() const override { return 10; }
  // The counts of the nodes must be added, so averaging them would give wrong results.
  bool can_average() const override { return false; }

  void declare(Settings& s, const DataOptions&) override {
    s.add("data.examples", options_.examples, "number of examples")
        .from(10, 4e9)
        .only("data.kind=synthetic");
    declare_batch(s, options_.batch);
  }

  LoadedTask load(const DataOptions&, const RunShape& shape, const Runner&) const override {
    CountOptions options = options_;
    options.epochs = shape.epochs;
    return {nullptr,
            std::make_unique<CountTask>(options),
            human_count(options.examples) + " numbers to count",
            {}};
  }

 private:
  CountOptions options_;
};

}  // namespace

std::unique_ptr<Model> count_model() { return std::make_unique<CountModel>(); }

}  // namespace hemiola
