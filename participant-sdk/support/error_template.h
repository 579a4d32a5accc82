// A compile-time error template: a code, a message and a remedy. Calling it creates the exception.
//
//   constexpr ErrorTemplate<rolled_back, 1> too_slow{"VOW-5999", "{name} waited {} ms", "raise the timeout"};
//   throw too_slow(preparation, waited_ms);
//
// The optional first argument is the xid or preparation that the error concerns. The other arguments replace
// each `{}`, first in the message and then in the remedy; the compiler checks their number. `{name}` and
// `{branch}` come from the preparation.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "vow/branch.h"
#include "vow/error.h"

namespace vow::sdk {

// The effect of an error on its transaction; see error::details.
struct Consequence {
  bool retryable = false;
  vow::outcome outcome = outcome::rolled_back;
};
inline constexpr Consequence may_retry{true};
inline constexpr Consequence is_unknown{false, outcome::unknown};
inline constexpr Consequence is_unknown_for_now{true, outcome::unknown};
inline constexpr Consequence is_committed_already{false, outcome::committed};

[[nodiscard]] error::facts filled_in(error::facts about, const preparation& of,
                                     std::initializer_list<std::string> parts);

template <class Error, std::size_t count = 0>
class ErrorText {
 public:
  consteval ErrorText(const char* code, const char* what, const char* hint, Consequence then = {})
      : code_(code), what_(what), hint_(hint), then_(then) {
    if (places_in(what) + places_in(hint) != count) throw "wrong number of {} placeholders";
  }

  // Returns a copy with a database-specific code.
  [[nodiscard]] constexpr ErrorText with_code(const char* code) const {
    ErrorText other = *this;
    other.code_ = code;
    return other;
  }
  [[nodiscard]] constexpr ErrorText retryable_if(bool may_succeed) const {
    ErrorText other = *this;
    other.then_.retryable = may_succeed;
    return other;
  }

  [[nodiscard]] Error operator()(const preparation& of, const auto&... parts) const
      requires(sizeof...(parts) == count) {
    return Error(filled_in({code_, what_, hint_, of.xid, then_.retryable, then_.outcome}, of,
                           {fmt::to_string(parts)...}));
  }
  [[nodiscard]] Error operator()(const std::string& xid, const auto&... parts) const
      requires(sizeof...(parts) == count) {
    return (*this)(preparation{xid, {}}, parts...);
  }
  [[nodiscard]] Error operator()(const auto&... parts) const
      requires(sizeof...(parts) == count && (fmt::is_formattable<decltype(parts)>::value && ...)) {
    return (*this)(preparation(), parts...);
  }

 private:
  static consteval std::size_t places_in(std::string_view text) {
    const std::size_t at = text.find("{}");
    return at == std::string_view::npos ? 0 : 1 + places_in(text.substr(at + 2));
  }

  const char* code_;
  const char* what_;
  const char* hint_;
  Consequence then_;
};

}  // namespace vow::sdk
