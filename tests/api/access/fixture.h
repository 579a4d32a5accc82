// A real node with authentication enabled, clients for both of its listeners, and its audit log.
#pragma once

#include <algorithm>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "coordinator/api/calls/authenticator.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"
#include "tests/api/http/wire.h"
#include "tests/support/eventually.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::api {

inline constexpr std::chrono::seconds call_timeout{30};

// The credentials of a client. Only request() and connect() interpret them.
struct Credentials {
  std::string principal = services::anonymous_principal;
  std::string token{};
  std::string token_id{};
};

class AccessTest : public ::testing::Test {
 protected:
  struct ThriftClient {
    ThriftClient(net::EventLoop& loop, std::uint16_t port) : channel(loop, {.port = port}) {}
    rpc::Channel channel;
    rpc::Client client{channel};
  };

  AccessTest() {
    const NewToken created = generate_token("root");
    admin_ = {created.token.principal, created.secret, created.token.id};
    std::promise<bool> seeded;
    auto is_seeded = seeded.get_future();
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      coordinator.admin().change_access(created.token, [](const auto&) {});
      coordinator.admin().change_access(access::Grant{admin_.principal, bit(access::Role::admin)},
                                        [&](const auto& result) { seeded.set_value(result.ok()); });
    });
    EXPECT_TRUE(is_seeded.get());
  }

  http::Reply request(const Credentials& caller, std::string_view method, const std::string& target,
                      const std::string& body = "", std::string headers = "") {
    if (!caller.token.empty()) headers += "Authorization: Bearer " + caller.token + "\r\n";
    const std::string address = cluster_.leader().http_address();
    http::RawClient client(static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
    client.send(http::request_text(method, target, body, headers));
    return client.read();
  }
  http::Reply post(const Credentials& caller, const std::string& target, const std::string& body = "") {
    return request(caller, "POST", target, body);
  }
  // Pipelines `authenticate` ahead of the first call.
  std::unique_ptr<ThriftClient> connect(const Credentials& caller) {
    auto connection = std::make_unique<ThriftClient>(loop_, cluster_.leader_port());
    wire::AuthenticateRequest authenticate;
    authenticate.token = caller.token;
    if (!caller.token.empty())
      connection->client.authenticate(authenticate, call_timeout, [](const auto&) {});
    return connection;
  }

  // Creates a principal. `grant` holds the members of its SetGrantRequest in JSON, or is empty for no grant.
  Credentials add_principal(const std::string& name, const std::string& grant) {
    const http::Reply created = post(admin_, "/v1/tokens", fmt::format(R"({{"name":"{}"}})", name));
    const Credentials caller{"token:" + name, created.member("secret"),
                             created.json()->getObject("token")->getValue<std::string>("id")};
    if (!grant.empty()) set_grant(caller, grant);
    return caller;
  }
  void set_grant(const Credentials& caller, const std::string& grant) {
    EXPECT_EQ(
        post(admin_, "/v1/grants", fmt::format(R"({{"principal":"{}",{}}})", caller.principal, grant)).body,
        "{}\n");
  }

  [[nodiscard]] std::vector<std::string> audit_lines() const {
    std::vector<std::string> lines;
    std::ifstream file(audit_path_);
    for (std::string line; std::getline(file, line);) lines.push_back(line);
    return lines;
  }
  // Waits for `count` lines of the audit log that have the principal, the call, the result and `text`.
  [[nodiscard]] bool is_audited(const Credentials& caller, std::string_view call, std::string_view result,
                                const std::string& text = "", std::ptrdiff_t count = 1) const {
    const auto matcher = ::testing::AllOf(
        ::testing::HasSubstr(fmt::format(R"("principal":"{}")", caller.principal)),
        ::testing::HasSubstr(R"("address":"127.0.0.1:)"),
        ::testing::HasSubstr(fmt::format(R"("call":"{}")", call)),
        ::testing::HasSubstr(fmt::format(R"("result":"{}")", result)), ::testing::HasSubstr(text));
    return eventually(
        [&] { return std::ranges::count_if(audit_lines(), ::testing::Matches(matcher)) >= count; });
  }

  testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  const std::string audit_path_ = directory_.path() + "/audit.log";
  testing::InProcessCluster cluster_{1, directory_.path(), [this](server::ServeConfig& config) {
                                       config.auth.enabled = true;
                                       config.audit.file = audit_path_;
                                       config.client.allow_admin = true;
                                       config.sessions.timeout_ms = 600'000;
                                     }};
  net::EventLoop loop_;
  Credentials admin_;
};

}  // namespace vow::api
