// Identifiers of transaction branches and their preparations.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/ids.h"

namespace vow::txn {

// One to ten characters of [0-9a-z_-]. A retried request uses the same name. The name is short because
// `vow.<xid>.<branch>.<nonce>` must fit the 64 bytes that databases allow for a prepared transaction id.
class BranchName {
 public:
  static constexpr std::size_t max_size = 10;

  BranchName() = default;
  [[nodiscard]] static std::optional<BranchName> parse(std::string_view text) {
    if (text.empty() || text.size() > max_size) return std::nullopt;

    BranchName name;
    for (std::size_t i = 0; i < text.size(); ++i) {
      const char c = text[i];
      const bool allowed = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '_' || c == '-';
      if (!allowed) return std::nullopt;
      name.text_[i] = c;
    }
    name.size_ = static_cast<std::uint8_t>(text.size());
    return name;
  }

  [[nodiscard]] std::string_view view() const { return {text_.data(), size_}; }
  // Returns true if the branch is a row of vow_branch, which only its service's callbacks can finish.
  [[nodiscard]] bool is_barrier() const { return view().starts_with('-'); }
  // Returns true for names such as "-0_12", which are reserved for saga steps.
  [[nodiscard]] bool is_saga_step() const {
    return is_barrier() && view().find('_') != std::string_view::npos;
  }
  bool operator==(const BranchName&) const = default;
  auto operator<=>(const BranchName&) const = default;

 private:
  std::array<char, max_size> text_{};
  std::uint8_t size_ = 0;
};

// A nonzero 40-bit value that is unique to each preparation of a branch, so that a delayed duplicate request
// is distinguishable.
using Nonce = Number<struct NonceKind>;
inline constexpr std::uint64_t max_nonce = (1ull << 40) - 1;

// An interned resource (database or service) name. The mapping is local to a node, and stable while the
// number is in use.
enum class ResourceNumber : std::uint32_t {};
inline constexpr std::size_t max_resource_name_size = 64;

// One preparation of one branch. Commit requests and decisions list preparations.
struct Preparation {
  BranchName branch;
  Nonce nonce;

  bool operator==(const Preparation&) const = default;
  auto operator<=>(const Preparation&) const = default;
};

}  // namespace vow::txn
