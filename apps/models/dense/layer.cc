#include "models/dense/layer.h"

#include "models/dense/conv.h"
#include "models/dense/full.h"

namespace hemiola {

std::unique_ptr<DenseLayerOp> make_dense_layer_op(const DenseLayer& layer,
                                                  const DenseKernels& kernels, size_t batch) {
  if (layer.kind == DenseLayer::Kind::conv) return std::make_unique<DenseConv>(layer, kernels);
  return std::make_unique<DenseFull>(layer, kernels, batch);
}

}  // namespace hemiola
