// A compile-time error template: a code, a message and a remedy. Calling it creates the exception.
// The templates are generated from common/errors. For the message "{name} waited {} ms":
//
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
inline constexpr Consequence may_retry{.retryable = true};
inline constexpr Consequence unknown_outcome{.retryable = false, .outcome = outcome::unknown};
inline constexpr Consequence retryable_unknown_outcome{.retryable = true, .outcome = outcome::unknown};
inline constexpr Consequence committed_outcome{.retryable = false, .outcome = outcome::committed};

[[nodiscard]] error::details format_details(error::details fields, const preparation& id,
                                            std::initializer_list<std::string> args);

template <class Error, std::size_t count = 0>
class ErrorTemplate {
 public:
  consteval ErrorTemplate(const char* code, const char* message, const char* remedy,
                          Consequence consequence = {})
      : code_(code), message_(message), remedy_(remedy), consequence_(consequence) {
    if (count_placeholders(message) + count_placeholders(remedy) != count) {
      throw "wrong number of {} placeholders";
    }
  }

  [[nodiscard]] constexpr std::string_view code() const { return code_; }
  [[nodiscard]] constexpr ErrorTemplate retryable_if(bool is_retryable) const {
    ErrorTemplate other = *this;
    other.consequence_.retryable = is_retryable;
    return other;
  }

  [[nodiscard]] Error operator()(const preparation& id, const auto&... args) const
    requires(sizeof...(args) == count)
  {
    return Error(
        format_details({code_, message_, remedy_, id.xid, consequence_.retryable, consequence_.outcome}, id,
                       {fmt::to_string(args)...}));
  }
  [[nodiscard]] Error operator()(const std::string& xid, const auto&... args) const
    requires(sizeof...(args) == count)
  {
    return (*this)(preparation{xid, {}}, args...);
  }
  [[nodiscard]] Error operator()(const auto&... args) const
    requires(sizeof...(args) == count && (fmt::is_formattable<decltype(args)>::value && ...))
  {
    return (*this)(preparation(), args...);
  }

 private:
  static consteval std::size_t count_placeholders(std::string_view text) {
    const std::size_t position = text.find("{}");
    return position == std::string_view::npos ? 0 : 1 + count_placeholders(text.substr(position + 2));
  }

  const char* code_;
  const char* message_;
  const char* remedy_;
  Consequence consequence_;
};

}  // namespace vow::sdk
