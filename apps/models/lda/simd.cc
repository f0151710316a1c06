// The SIMD implementations of the Gibbs sampling kernels. draw() needs no branch for each entry:
// each lane of a register computes the running sums of its own entries' masses, and the random
// number chooses first a lane and then an entry among that lane's running sums.
#include "hemiola/unstable/kernels/vec_pack.h"
#include "models/lda/kernels.h"

namespace hemiola {
namespace {

template <size_t W>
HEMIOLA_INLINE Floats<W> gathered(const float* x, const unsigned* at) {
  if constexpr (W == 8) {
    return Floats<W>{x[at[0]], x[at[1]], x[at[2]], x[at[3]],
                     x[at[4]], x[at[5]], x[at[6]], x[at[7]]};
  } else {
    return Floats<W>{x[at[0]], x[at[1]], x[at[2]], x[at[3]]};
  }
}

// Returns for each lane the sum of that lane and all earlier ones.
template <size_t W>
HEMIOLA_INLINE Floats<W> lane_prefix_sums(Floats<W> v) {
  const Floats<W> zero{};
  if constexpr (W == 8) {
    v += __builtin_shufflevector(v, zero, 11, 0, 1, 2, 15, 4, 5, 6);
    v += __builtin_shufflevector(v, zero, 8, 9, 0, 1, 12, 13, 4, 5);
    return v + __builtin_shufflevector(v, zero, 8, 9, 10, 11, 3, 3, 3, 3);
  } else {
    v += __builtin_shufflevector(v, zero, 4, 0, 1, 2);
    return v + __builtin_shufflevector(v, zero, 4, 5, 0, 1);
  }
}

// Returns the number of consecutive lanes, starting from the first, in which a comparison was true.
template <size_t W>
HEMIOLA_INLINE size_t leading_true_lanes(typename Pack<W>::Bits set) {
#if defined(__AVX2__)
  const int mask = __builtin_ia32_movmskps256(reinterpret_cast<Floats<W>>(set));
#else
  const int mask = (set[0] & 1) | (set[1] & 2) | (set[2] & 4) | (set[3] & 8);
#endif
  return static_cast<size_t>(__builtin_ctz(~static_cast<unsigned>(mask)));
}

template <size_t W, bool kHasTopicList>
HEMIOLA_INLINE size_t draw_of(const LdaMasses m, const float* document, float rest, float u) {
  const auto load = [](const float* x) -> Floats<W> {
    return *reinterpret_cast<const typename Pack<W>::Place*>(x);
  };
  Floats<W> sums{};
  for (size_t i = 0; i < m.n; i += W) {
    const Floats<W> counts =
        kHasTopicList ? gathered<W>(document, m.topics + i) : load(document + i);
    sums += (counts + load(m.alpha + i)) * load(m.weight + i);
    HEMIOLA_STORE(W, m.scratch + i, sums);
  }
  const Floats<W> cumulative = lane_prefix_sums<W>(sums);
  const float point = u * (cumulative[W - 1] + rest);
  const size_t lane = leading_true_lanes<W>(cumulative <= point);
  if (lane == W) return m.n;
  const Floats<W> point_in_lane = point - (cumulative - sums);
  typename Pack<W>::Bits passed{};
  for (size_t i = 0; i < m.n; i += W) passed -= load(m.scratch + i) <= point_in_lane;
  return static_cast<size_t>(passed[lane]) * W + lane;
}

size_t draw(const LdaMasses& masses, const float* document, float rest, float u) {
#if defined(__AVX2__)
  constexpr size_t kLanes = LdaMasses::kPad;
#else
  constexpr size_t kLanes = 4;
#endif
  return masses.topics ? draw_of<kLanes, true>(masses, document, rest, u)
                       : draw_of<kLanes, false>(masses, document, rest, u);
}

void weigh(float* __restrict weight, const float* word, float beta, const float* per_token,
           size_t n) {
  for (size_t k = 0; k < n; ++k) weight[k] = (word[k] + beta) * per_token[k];
}

constexpr LdaKernels kKernels = {draw, weigh};

}  // namespace

constinit const LdaKernels LdaKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
