/// @file
/// The common part of helpers that call services, such as poco.h and thrift.h. You can write others with it.
///
/// If the answer to a request is lost, the request may be sent again as the same call, however far the first
/// one came: the service does the work once (client::serve()). If a service says that it did not do its work,
/// what it did is undone with the caller's transaction. The caller has not asked for the commit yet, so the
/// rollback is certain.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "vow/error.h"
#include "vow/export.h"
#include "vow/retry.h"
#include "vow/tx.h"

namespace vow::service {

/// How often, by default, one request is sent within a transaction.
inline constexpr vow::retry sent_thrice =
    vow::retry::exponential(3, std::chrono::milliseconds(50), std::chrono::milliseconds(1'000));

/// Decides how often one request is sent, and until when.
class VOW_EXPORT sendings {
 public:
  /// `where` names the service in error messages: "POST http://payments:8080/pay".
  sendings(const tx& in, std::string where, const retry& how)
      : in_(in), where_(std::move(where)), how_(how) {}

  /// The time until the transaction's deadline, more than zero. Throws as lost() does if it is past.
  [[nodiscard]] std::chrono::milliseconds time_left() const;
  /// Call it when the request got no answer, for the reason `problem`. Returns when it is time to send it
  /// again. Throws rolled_back if it may not be sent again.
  void lost(const std::string& problem);

 private:
  [[noreturn]] void give_up(const std::string& problem) const;

  const tx in_;
  const std::string where_;
  const retry how_;
  std::uint32_t lost_ = 0;
};

/// What a service says when it did not do its work.
struct statement {
  std::string code;  ///< "VOW-5213"; empty if the answer is not one of Vow's
  std::string why;
  std::string hint;
  bool retryable = false;  ///< in a new transaction
};
/// Converts an error to the form that a service sends to its caller.
[[nodiscard]] VOW_EXPORT statement statement_of(const error& why);

/// What the caller throws then.
[[nodiscard]] VOW_EXPORT error::facts not_done(const tx& in, const std::string& where, const statement& said);

}  // namespace vow::service
