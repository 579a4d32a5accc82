// An error as a constant: its code, its text, and what to do about it. Called, it makes the exception.
//
//   constexpr ErrorText<rolled_back, 1> too_slow{"VOW-5999", "{name} has waited for {} ms", "raise the timeout", may_retry};
//   throw too_slow(preparation, waited_ms);
//
// The first argument is the xid or the preparation that the error concerns, if there is one. Each further one replaces
// a `{}`, first in the text and then in the hint. The compiler checks their number. `{name}` and `{branch}` are those of
// the preparation.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "vow/branch.h"
#include "vow/error.h"

namespace vow::sdk {

// What an error says about its transaction: see error::facts.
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
    if (places_in(what) + places_in(hint) != count) throw "the texts have another number of {}";
  }

  // The same, under the code that it has in one kind of database.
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
