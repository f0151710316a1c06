#include "hemiola/codec/codec.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "hemiola/codec/kinds.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr size_t kMaxBucket = 1 << 20;

uint32_t default_bucket(uint32_t bits) { return bits == 2 ? 256 : 512; }

template <class T>
std::optional<T> parse_argument(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  T value{};
  if (!parse_all(text, value)) return std::nullopt;
  return value;
}

[[noreturn]] void refuse(std::string_view codec_text, const std::string& what) {
  throw Error("in the codec `" + std::string(codec_text) + "` " + what);
}

void parse_quantise_arguments(std::string_view arguments, std::string_view codec_text,
                              CodecRule& rule) {
  const size_t comma = arguments.find(',');
  const auto bits = parse_argument<uint32_t>(arguments.substr(0, comma));
  if (bits != 2u && bits != 4u && bits != 8u) {
    refuse(codec_text, "the bits must be 2, 4 or 8, as in `quantise(4)`");
  }
  rule.bits = *bits;
  rule.bucket = default_bucket(*bits);
  if (comma == arguments.npos) return;
  const auto bucket = parse_argument<uint32_t>(arguments.substr(comma + 1));
  if (!bucket || *bucket == 0 || *bucket % kCodecBlock != 0 || *bucket > kMaxBucket) {
    refuse(codec_text,
           fmt::format("the bucket must be a multiple of {} up to {}, as in `quantise(4, 512)`",
                       kCodecBlock, kMaxBucket));
  }
  rule.bucket = *bucket;
}

}  // namespace

CodecRule::CodecRule(std::string_view text) {
  if (text == "auto") {
    throw Error(
        "the codec `auto` was removed: use none on a fast network, and bf16 or quantise(8) on a "
        "slow one");
  }
  if (text.starts_with("lowrank")) {
    throw Error("the codec `lowrank` was removed: use quantise(4) or topk(0.05)");
  }
  constexpr std::pair<std::string_view, Kind> kNames[] = {{"none", Kind::none},
                                                          {"bf16", Kind::bf16},
                                                          {"sign", Kind::sign},
                                                          {"quantise", Kind::quantise},
                                                          {"topk", Kind::topk}};
  const size_t open = text.find('(');
  const bool has_arguments = open != text.npos && text.ends_with(')');
  const std::string_view arguments =
      has_arguments ? text.substr(open + 1, text.size() - open - 2) : std::string_view();
  const auto entry = std::find_if(std::begin(kNames), std::end(kNames), [&](const auto& w) {
    return w.first == text.substr(0, has_arguments ? open : text.npos);
  });
  const bool takes_arguments =
      entry != std::end(kNames) && (entry->second == Kind::quantise || entry->second == Kind::topk);
  if (entry == std::end(kNames) || has_arguments != takes_arguments) {
    throw Error("unknown codec `" + std::string(text) +
                "`: use none, bf16, quantise(BITS), quantise(BITS, BUCKET), topk(SHARE) or sign");
  }
  kind = entry->second;
  if (kind == Kind::quantise) parse_quantise_arguments(arguments, text, *this);
  if (kind == Kind::topk) {
    share = parse_argument<double>(arguments).value_or(0);
    if (!(share > 0) || share > 1) {
      refuse(text,
             "the fraction of values to send must be above 0 and at most 1, as in `topk(0.01)`");
    }
  }
}

std::string CodecRule::name() const {
  switch (kind) {
    case Kind::none:
      return "none";
    case Kind::bf16:
      return "bf16";
    case Kind::sign:
      return "sign";
    case Kind::topk:
      return "topk(" + number_text(share) + ")";
    default:
      return bucket == default_bucket(bits) ? fmt::format("quantise({})", bits)
                                            : fmt::format("quantise({}, {})", bits, bucket);
  }
}

std::unique_ptr<const Codec> make_codec(const CodecRule& rule) {
  using Codecs = CodecRule::Kind;
  if (rule.kind == Codecs::bf16) return bits_codec(16, 0);
  if (rule.kind == Codecs::sign) return bits_codec(1, 1024);
  if (rule.kind == Codecs::quantise) return bits_codec(rule.bits, rule.bucket);
  if (rule.kind == Codecs::topk) return topk_codec(rule.share);
  return bits_codec(32, 0);
}

size_t encode_to(Writer& out, const Codec& codec, std::span<const float> x, Random& random) {
  const size_t start = out.size(), max_bytes = codec.bytes_for(x.size());
  std::byte* at = out.skip(max_bytes);
  const size_t used = codec.encode(x, random, {at, max_bytes});
  out.rewind(start + used);
  return used;
}

}  // namespace hemiola
