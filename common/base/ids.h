// Strongly typed identifiers and counters.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <string>

namespace vow {

// A 64-bit integer with a tag type. Values with different tags cannot be converted or compared.
template <class Kind>
class Number {
 public:
  constexpr Number() = default;
  constexpr explicit Number(std::uint64_t value) : value_(value) {}

  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  [[nodiscard]] constexpr bool is_zero() const { return value_ == 0; }
  [[nodiscard]] constexpr Number next() const { return Number(value_ + 1); }
  // Returns the predecessor, saturating at zero.
  [[nodiscard]] constexpr Number prev() const { return Number(value_ == 0 ? 0 : value_ - 1); }

  constexpr Number operator+(std::uint64_t n) const { return Number(value_ + n); }
  // Returns the difference, saturating at zero.
  constexpr std::uint64_t operator-(Number other) const {
    return value_ > other.value_ ? value_ - other.value_ : 0;
  }
  constexpr auto operator<=>(const Number&) const = default;

 private:
  std::uint64_t value_ = 0;
};

template <class Kind>
std::string to_string(Number<Kind> n) {
  return std::to_string(n.value());
}

// A Raft term. Term 0 has no leader and no entries.
using Term = Number<struct TermKind>;
// A position in the replicated log. The first entry has index 1.
using Index = Number<struct IndexKind>;
// A node id, generated when the node's store is created and never reused. 0 means no node.
using NodeId = Number<struct NodeKind>;
// The id of a coordinator cluster, which is one Raft group.
using ClusterId = Number<struct ClusterKind>;

}  // namespace vow

template <class Kind>
struct std::hash<vow::Number<Kind>> {
  std::size_t operator()(vow::Number<Kind> n) const noexcept { return std::hash<std::uint64_t>{}(n.value()); }
};
