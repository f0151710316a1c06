// Declares the settings of model.kind = "dense" and loads its data.
#include <fmt/format.h>

#include "data/generated/fashion_mnist.h"
#include "data/hold_out.h"
#include "data/images/images.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/manifest.h"
#include "models/dense/dense.h"
#include "models/dense/scores.h"
#include "models/dense/table.h"
#include "models/descent.h"
#include "models/list.h"

namespace hemiola {
namespace {

DenseImages spans(const Images& images) { return {images.pixels, images.labels}; }

struct ImageSets {
  Images train, test;

  void fields(DataFields& f) { f("train", train), f("test", test); }
  std::string description() const {
    return fmt::format(
        "{} images to train on, {} to test; {} x {} pixels, {}, {} classes",
        human_count(train.size()), human_count(test.size()), train.height, train.width,
        (train.channels == 1 ? "grey" : fmt::format("{} colours", train.channels)), train.classes);
  }
};

class DenseModel final : public Model {
 public:
  DataForm form() const override { return DataForm::images; }
  bool learns_from(const DataOptions& data) const override {
    return data.kind == Kind::table || data.kind == Kind::libsvm || has_form(data, form());
  }

  void declare(Settings& s, const DataOptions& data) override {
    if (data.kind == Kind::libsvm) hemiola::declare(s, libsvm_);
    const char* const images = "data.kind=images";
    s.add("data.train_labels", train_labels_,
          "file with the labels of data.train; by default the same path with images-idx3 replaced "
          "by labels-idx1")
        .only(images)
        .path();
    s.add("data.test_labels", test_labels_,
          "file with the labels of data.test; by default the same path with images-idx3 replaced "
          "by labels-idx1")
        .only(images)
        .path();
    s.add("data.shift", options_.augmentation.shift,
          "augmentation: move each training image by up to this many pixels")
        .from(0, 1000)
        .only(images);
    s.add("data.flip", options_.augmentation.flip, "augmentation: mirror training images at random")
        .only(images);
    declare_l2(s, options_.l2,
               "weight of the L2 penalty; with train.optimizer=adam, the decoupled weight decay of "
               "AdamW");
    s.add("model.filters", options_.filters,
          "number of filters in each convolution layer (5 x 5, then 2 x 2 pooling), such as \"32, "
          "64\"");
    s.add("model.hidden", options_.hidden,
          "number of units in each hidden layer, such as \"256, 128\"");
    s.add("model.dropout", options_.dropout, "dropout probability for the outputs of hidden layers")
        .from(0, 0.99);
    declare_descent(s, options_, {{"adam", Optimizer::adam}});
    declare_batch(s, options_.batch);
    s.add("train.momentum", options_.momentum, "momentum")
        .from(0, 0.9999)
        .only("train.optimizer=sgd");
    s.add("train.nesterov", options_.nesterov, "use Nesterov momentum").only("train.optimizer=sgd");
    s.add("train.clip", options_.clip,
          "clip the gradient of the whole model to this L2 norm; 0: no clipping")
        .from(0, 1e6);
  }

  bool is_dense() const override { return true; }

  void check(const Parallelism& parallelism) const override {
    if (parallelism.workers == 1 || parallelism.averages) return;
    const std::string reason =
        " cannot be used with tables that several workers share, because each worker would decay "
        "the same momentum; use sync.scheme = \"local(8)\", or ";
    if (options_.optimizer == Optimizer::adam) {
      throw Error("train.optimizer = \"adam\"" + reason + "train.optimizer = \"adagrad\"");
    }
    if (options_.momentum > 0) {
      throw Error("train.momentum" + reason + "leave train.momentum unset");
    }
  }

  // The default data set is Fashion-MNIST, which comes from a Debian package.
  void complete(DataOptions& data) override {
    if (data.kind != Kind::images && !options_.filters.empty()) {
      throw Error(
          "`model.filters` needs images, but these data are a table or sparse examples; remove it");
    }
    if (data.kind != Kind::images || !data.train.empty() || !data.test.empty()) return;
    data.train = fashion_mnist_train();
    data.test = fashion_mnist_test();
  }

  LoadedTask load(const DataOptions& data, const RunShape& shape,
                  const Runner& run) const override {
    DenseOptions options = options_;
    options.workers = shape.workers;
    options.parallelism = shape.parallelism;
    options.seed = shape.seed;
    options.schedule.set_epochs(shape.epochs);
    return data.kind == Kind::images ? load_images(data, options, shape, run)
                                     : load_table(data, options, shape, run);
  }

  std::unique_ptr<Predictor> predictor(const DataOptions&, const PredictOptions&,
                                       const ModelReader& model) const override {
    throw Error(model.folder() +
                " holds a model of kind dense, whose rows are layer weights and cannot be queried; "
                "use --input to classify a file of examples");
  }

  ScoredFile score(const DataOptions& data, const ModelReader& model,
                   const ScoreRequest& wanted) const override {
    const bool sparse = data.kind == Kind::libsvm;
    return sparse || data.kind == Kind::table
               ? dense_table_scores(options_, sparse ? &libsvm_ : nullptr, model, wanted)
               : dense_scores(options_, model, wanted);
  }

 private:
  using Kind = DataOptions::Kind;

  LoadedTask load_images(const DataOptions& data, const DenseOptions& options,
                         const RunShape& shape, const Runner& run) const {
    auto sets = std::make_shared<ImageSets>();
    const uint64_t digest =
        read_cached(shape.cache, image_cache_source(data), run, *sets,
                    [&](ImageSets& into, const Runner&) { read_image_sets(data, into); });
    const Images& train = sets->train;
    const DenseData images{spans(train),
                           spans(sets->test.size() > 0 ? sets->test : train),
                           {train.height, train.width, train.channels},
                           train.classes};
    return {sets, std::make_unique<DenseTask>(images, options),   sets->description(),
            {},   evaluated_on_text(sets->test.size(), "images"), digest};
  }

  LoadedTask load_table(const DataOptions& data, const DenseOptions& options, const RunShape& shape,
                        const Runner& run) const {
    auto table = std::make_shared<DenseTable>();
    const uint64_t digest = read_cached(
        shape.cache, cache_source_of_job(data), run, *table,
        [&](DenseTable& into, const Runner& r) { read_dense_table(data, libsvm_, r, into); });
    const SparseExamples &train = table->train, &test = table->test;
    LoadedTask loaded{table, std::make_unique<DenseTask>(input_of(*table), options)};
    loaded.description = fmt::format(
        "{} examples to train on, {} to test; {} inputs, {} classes{}{}", human_count(train.rows()),
        human_count(test.rows()), human_count(train.features), table->classes.size(),
        table->description_suffix, table->skipped.text());
    if (table->names.size() > 0) loaded.names = {names_of(table->names)};
    loaded.evaluated_on = evaluated_on_text(test.rows(), "examples");
    loaded.digest = digest;
    std::vector<std::string> classes;
    for (uint32_t c = 0; c < table->classes.size(); ++c)
      classes.emplace_back(table->classes.name(c));
    record_and_check_classes(classes, shape.inherited, loaded);
    // Earlier versions of Hemiola have recorded the classes only in the saved model.
    if (const std::string& model = shape.inherited.model_folder; !model.empty()) {
      const std::string saved = read_regular_file(model + "/" + std::string(kKnownFile));
      if (!saved.empty() && DenseColumns(saved).classes != classes) refuse_other_classes();
    }
    return loaded;
  }

  CacheSource image_cache_source(const DataOptions& data) const {
    std::vector<std::string> files = files_of_images(data.train, train_labels_);
    if (!data.test.empty()) {
      for (const std::string& file : files_of_images(data.test, test_labels_))
        files.push_back(file);
    }
    return cache_source_of_files(files);
  }

  void read_image_sets(const DataOptions& data, ImageSets& into) const {
    if (data.train == fashion_mnist_train()) require_fashion_mnist(data.train);
    into.train = read_images(data.train, train_labels_);
    if (data.test.empty()) {
      into.test = hold_out(into.train, data.hold_out);
    } else {
      into.test = read_images(data.test, test_labels_);
      check_compatible_images(into.train, data.train, into.test, data.test);
    }
  }

  DenseOptions options_;
  std::string train_labels_, test_labels_;
  LibsvmOptions libsvm_;
};

}  // namespace

std::unique_ptr<Model> dense_model() { return std::make_unique<DenseModel>(); }

}  // namespace hemiola
