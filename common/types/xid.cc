#include "common/types/xid.h"

#include <array>
#include <tuple>

#include "common/base/check.h"
#include "common/base/checksum.h"

namespace vow::txn {
namespace {

constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuv";

// Invalid characters map to all ones, which sets bits above the 40-bit group.
constexpr std::array<std::uint64_t, 256> make_values() {
  std::array<std::uint64_t, 256> values{};
  values.fill(~0ull);
  for (std::size_t i = 0; i < digits.size(); ++i) values[static_cast<unsigned char>(digits[i])] = i;
  return values;
}
constexpr auto digit_values = make_values();

// Calls `visit(field, bit offset, width)` for each field, in encoding order.
template <class Visitor, class Xid_>
void for_each_field(Xid_& xid, Visitor visit) {
  visit(xid.cluster_id, 0, 32);
  visit(xid.term, 32, 28);
  visit(xid.begin_ms, 60, 42);
  visit(xid.timeout_s, 102, 18);
  visit(xid.epoch, 120, 24);
  visit(xid.session, 144, 28);
  visit(xid.sequence, 172, 28);
}

// The 200 bits of an xid, most significant first, in groups of eight characters. A field spans at most two
// groups. The sixth group is padding for fields that start in the fifth.
using Groups = std::array<std::uint64_t, 6>;
using TwoGroups = __uint128_t;
constexpr unsigned group_bits = 40;

// Returns the position of a character's five bits within its group.
constexpr std::size_t digit_shift(std::size_t position) { return 5 * (7 - position % 8); }

// Returns the position of a field's lowest bit within the two groups that contain the field.
constexpr unsigned field_shift(unsigned offset, unsigned bits) {
  return 2 * group_bits - offset % group_bits - bits;
}

}  // namespace

std::strong_ordering Xid::operator<=>(const Xid& other) const {
  const auto order = [](const Xid& x) {
    return std::tie(x.cluster_id, x.term, x.begin_ms, x.timeout_s, x.epoch, x.session, x.sequence);
  };
  return order(*this) <=> order(other);
}

std::string to_string(const Xid& xid) {
  Groups groups{};
  for_each_field(xid, [&](std::uint64_t value, unsigned offset, unsigned bits) {
    VOW_CHECK(value >> bits == 0, "{} does not fit in {} bits of an xid", value, bits);
    const TwoGroups window = TwoGroups{value} << field_shift(offset, bits);
    groups[offset / group_bits] |= static_cast<std::uint64_t>(window >> group_bits);
    groups[offset / group_bits + 1] |= static_cast<std::uint64_t>(window) & ((1ull << group_bits) - 1);
  });

  std::array<char, Xid::text_size> text;
#pragma GCC unroll 40
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = digits[(groups[i / 8] >> digit_shift(i)) & 31];
  return {text.data(), text.size()};
}

std::optional<Xid> parse_xid(std::string_view text) {
  if (text.size() != Xid::text_size) return std::nullopt;

  Groups groups{};
#pragma GCC unroll 40
  for (std::size_t i = 0; i < Xid::text_size; ++i) {
    groups[i / 8] |= digit_values[static_cast<unsigned char>(text[i])] << digit_shift(i);
  }
  const std::uint64_t all_bits = groups[0] | groups[1] | groups[2] | groups[3] | groups[4];
  if (all_bits >> group_bits != 0) return std::nullopt;  // an invalid character

  Xid xid;
  for_each_field(xid, [&]<class T>(T& value, unsigned offset, unsigned bits) {
    const TwoGroups window =
        TwoGroups{groups[offset / group_bits]} << group_bits | groups[offset / group_bits + 1];
    value = static_cast<T>((window >> field_shift(offset, bits)) & ((1ull << bits) - 1));
  });
  return xid;
}

}  // namespace vow::txn

std::size_t std::hash<vow::txn::Xid>::operator()(const vow::txn::Xid& xid) const {
  const std::uint64_t session_bits = static_cast<std::uint64_t>(xid.session) << 32 | xid.sequence;
  const std::uint64_t term_bits = static_cast<std::uint64_t>(xid.term) << 32 | xid.epoch;
  const std::uint64_t time_bits = xid.begin_ms ^ (static_cast<std::uint64_t>(xid.timeout_s) << 44);
  return vow::keyed_hash(session_bits, term_bits, time_bits);
}
