/// @file
/// Propagation of a transaction between services, in two headers that any protocol can carry.
///
/// @verbatim
/// vow-context   in the request: the transaction and the call's position in it
/// vow-branches  in the response: the branches that the service prepared
/// @endverbatim
///
/// A request also carries the xid in `TX_XID`, which is the only header that Seata's clients read and send
/// (docs/develop/calling-services.md).
#pragma once

#include <cstdint>
#include <exception>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "vow/branch.h"
#include "vow/export.h"

namespace vow {

namespace sdk {
class Transaction;
}

inline constexpr std::string_view context_header = "vow-context";
inline constexpr std::string_view branches_header = "vow-branches";
inline constexpr std::string_view seata_header = "tx_xid";
/// Another spelling of seata_header that a service accepts, because many proxies drop names with an underscore.
inline constexpr std::string_view seata_header_alias = "tx-xid";
/// The request header of W3C Trace Context. call::headers() contains it if the client has a tracer.
inline constexpr std::string_view traceparent_header = "traceparent";

/// A map from lower-case header names to values.
using headers = std::map<std::string, std::string>;

/// A request to another service within a transaction. A retry of the request is the same call and carries the
/// same headers. The transaction cannot commit until all its calls are complete.
///
/// @code
/// vow::call pay = tx.call("payments");
/// try {
///   pay.complete(post("http://payments/pay", pay.headers()));  // post() returns the response's headers
/// } catch (...) {
///   pay.fail(std::current_exception());
///   throw;
/// }
/// @endcode
class VOW_EXPORT call {
 public:
  /// @private
  call(std::shared_ptr<sdk::Transaction> owner, std::uint32_t index, vow::headers request)
      : transaction_(std::move(owner)), index_(index), headers_(std::move(request)) {}

  /// Returns the headers to send with the request.
  [[nodiscard]] vow::headers headers() const { return headers_; }
  /// Completes the call with the headers of a successful response. Header names are case-insensitive. Throws
  /// if the `vow-branches` header is missing or malformed, unless the call is from tx::seata_call(). Throws misuse
  /// if the call has already succeeded, because each request needs a call of its own.
  void complete(const vow::headers& response_headers);
  /// Completes the call with the headers of an error response that the application expects, such as a 404.
  /// Returns false, and leaves the call incomplete, unless the service confirms that the request had no effect.
  ///
  /// @code
  /// vow::call redeem = tx.call("coupons");
  /// const Response response = http_post("http://coupons/redeem", redeem.headers());
  /// if (response.status == 200) {
  ///   redeem.complete(response.headers);
  /// } else if (response.status != 404 || !redeem.complete_expected(response.headers)) {
  ///   throw std::runtime_error("the coupon service has failed");
  /// }
  /// @endcode
  [[nodiscard]] bool complete_expected(const vow::headers& response_headers);
  /// Records why the call has failed. If the application catches that error and continues, the commit throws it
  /// again, instead of the retryable VOW-5007. Has no effect on a completed call.
  void fail(std::exception_ptr cause);

 private:
  std::shared_ptr<sdk::Transaction> transaction_;
  std::uint32_t index_;
  vow::headers headers_;
};

/// The result of client::serve(), which the service must return to its caller.
struct reply {
  vow::headers headers;
  /// The handler's return value. A duplicate request receives the same value.
  std::string body;
  /// True if the request was a duplicate and the handler did not run again.
  bool replayed = false;
};

}  // namespace vow
