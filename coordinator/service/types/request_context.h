// The origin of a call. Each protocol front end builds a context for every call that it passes to a handler.
#pragma once

#include <memory>
#include <string>

namespace vow::services {

// The principal of every caller if authentication is disabled.
inline constexpr const char* anonymous_principal = "anonymous";

// An authenticated client. Immutable, so that the calls of a connection can share it across threads.
struct Caller {
  std::string principal = anonymous_principal;  // with its kind: "cert:orders", "token:ci"
  std::string token_id{};                       // empty unless the caller presented a token
  std::string address{};                        // of the client, also for a forwarded call
};

struct RequestContext {
  std::shared_ptr<const Caller> caller;
};

}  // namespace vow::services
