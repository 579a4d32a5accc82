/// @file
/// How a transaction travels to other services and back: in two headers, whatever protocol carries the
/// requests.
///
/// @verbatim
/// vow-context   with the request: which transaction, and where in it
/// vow-branches  with the answer: what was prepared for it there
/// @endverbatim
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "vow/branch.h"
#include "vow/export.h"

namespace vow {

namespace sdk {
class transaction;
}

inline constexpr std::string_view context_header = "vow-context";
inline constexpr std::string_view branches_header = "vow-branches";

/// Headers by their names, which are in lower case.
using headers = std::map<std::string, std::string>;

/// One request to another service, within a transaction. A request that is sent again is the same call: it
/// carries the same headers. A call that is never answered keeps its transaction from committing.
class VOW_EXPORT call {
 public:
  /// @private
  call(std::shared_ptr<sdk::transaction> of, std::uint32_t nth, std::string context)
      : transaction_(std::move(of)), nth_(nth), context_(std::move(context)) {}

  /// The headers to send with the request.
  [[nodiscard]] vow::headers headers() const { return {{std::string(context_header), context_}}; }
  /// Call it with the headers of the answer, if the answer says that the work was done. Names of headers may
  /// be in any case. Throws if they are not the headers of a service that took part.
  void answered(const vow::headers& with);

 private:
  std::shared_ptr<sdk::transaction> transaction_;
  std::uint32_t nth_;
  std::string context_;
};

/// What a service that was called sends back with its answer.
struct reply {
  vow::headers headers;
  /// What the function that did the work returned. A repeated request gets the same.
  std::string body;
  /// True if the same request was served before, so that the function did not run again.
  bool repeated = false;
};

}  // namespace vow
