// Begins and concludes a registered transaction through the client API, as the Seata listener does for a Seata client.
#pragma once

#include <chrono>
#include <stdexcept>
#include <string>
#include <type_traits>

#include "common/base/endpoint.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "tests/support/eventually.h"

#include "vow/call.h"

namespace vow::sdk {

class RegisteredInitiator {
 public:
  // Begins the transaction on the single-node cluster at `address`.
  explicit RegisteredInitiator(const std::string& address)
      : channel_(loop_, {.port = parse_endpoint(address).value().port}),
        xid_(until_served([&] { return client_.begin_registered({}, timeout); }).xid) {}

  [[nodiscard]] const std::string& xid() const { return xid_; }
  // Returns the headers that a Seata service sends.
  [[nodiscard]] headers request() const { return {{"TX_XID", xid_}}; }
  // Both return the actual outcome, without waiting for phase two.
  wire::RegisteredStatus commit() { return conclude(true); }
  wire::RegisteredStatus rollback() { return conclude(false); }

 private:
  static constexpr std::chrono::seconds timeout{10};

  template <class Call>
  static auto until_served(const Call& send) -> std::remove_cvref_t<decltype(*send())> {
    auto response = send();
    if (!eventually([&] { return static_cast<bool>(response) || static_cast<bool>(response = send()); }))
      throw std::runtime_error(response.error().message());
    return *response;
  }
  wire::RegisteredStatus conclude(bool commits) {
    wire::ConcludeRequest conclusion;
    conclusion.xid = xid_;
    conclusion.commit = commits;
    return until_served([&] { return client_.conclude(conclusion, timeout); });
  }

  net::EventLoop loop_;
  rpc::Channel channel_;
  rpc::Client client_{channel_};
  const std::string xid_;
};

}  // namespace vow::sdk
