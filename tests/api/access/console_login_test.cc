// The console's login cookie, and the protection against requests from other web pages.
#include "tests/api/access/fixture.h"

namespace vow::api {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class ConsoleLogin : public AccessTest {
 protected:
  static std::string cookie_of(const Credentials& caller) {
    return "Cookie: theme=dark; __Host-vow_token=" + caller.token + "; flag\r\n";
  }
  // Returns the principal of a request with these headers, or the error.
  std::string principal_of(const std::string& headers, const Credentials& bearer = {}) {
    const http::Reply reply = request(bearer, "GET", "/v1/caller", "", headers);
    return reply.status == 200 ? reply.json()->getObject("grant")->getValue<std::string>("principal")
                               : reply.error();
  }

  const Credentials ann_ = add_principal("ann", R"("roles":["viewer"])");
};

TEST_F(ConsoleLogin, LoginSetsTheCookieAndLogoutDeletesIt) {
  const std::string attributes = "; Path=/; Secure; HttpOnly; SameSite=Strict";
  http::Reply login = post(ann_, "/console/login");
  EXPECT_EQ(login.headers["set-cookie"], "__Host-vow_token=" + ann_.token + attributes);
  EXPECT_EQ(login.body, "{}\n");
  EXPECT_EQ(post({}, "/console/logout").headers["set-cookie"],
            "__Host-vow_token=" + attributes + "; Max-Age=0");
  for (const char* path : {"/console/login", "/console/logout"})
    EXPECT_FALSE(request(ann_, "GET", path).headers.contains("set-cookie")) << path;
  EXPECT_EQ(
      request({}, "POST", "/console/login", "", cookie_of(ann_) + "Origin: https://localhost\r\n").status,
      400);
}

TEST_F(ConsoleLogin, FailedLoginsAreAuditedWithoutTheToken) {
  const Credentials orders = add_principal("orders", R"("roles":["initiator"])");
  const Credentials mistyped{.token = ann_.token + "0"};
  for (const auto& [caller, code] :
       {std::pair(orders, "forbidden"), std::pair(mistyped, "unauthenticated")}) {
    EXPECT_FALSE(post(caller, "/console/login").headers.contains("set-cookie")) << code;
    EXPECT_TRUE(is_audited(caller, "/console/login", code));
    EXPECT_THAT(audit_lines(), ::testing::Each(Not(HasSubstr(caller.token))));
  }
}

TEST_F(ConsoleLogin, CookieAuthenticatesUntilTheTokenIsRevoked) {
  EXPECT_EQ(principal_of(cookie_of(ann_)), "token:ann");
  EXPECT_EQ(principal_of(cookie_of(ann_), admin_), "token:root");
  EXPECT_THAT(principal_of(cookie_of(ann_), {.token = "wrong"}), HasSubstr("invalid"));
  // Other hosts of the domain can set cookies with these names.
  for (const char* name : {"vow_token", "x__Host-vow_token", "__Host-vow_token2"})
    EXPECT_THAT(principal_of(fmt::format("Cookie: {}={}\r\n", name, ann_.token)),
                HasSubstr("credentials are required"));
  EXPECT_EQ(request(admin_, "DELETE", "/v1/tokens/" + ann_.token_id).status, 200);
  EXPECT_THAT(principal_of(cookie_of(ann_)), HasSubstr("revoked"));
}

TEST_F(ConsoleLogin, WritesWithTheCookieNeedTheOriginOfTheConsole) {
  const auto revoke = [&](const std::string& origin) {
    return request({}, "DELETE", "/v1/tokens/" + ann_.token_id, "", cookie_of(admin_) + origin).status;
  };
  EXPECT_EQ(revoke(""), 401);
  for (const std::string origin :
       {"https://evil.example", "https://localhost:8443", "http://localhost", "null"}) {
    EXPECT_EQ(revoke("Origin: " + origin + "\r\n"), 403) << origin;
    EXPECT_TRUE(is_audited(admin_, "http_request", "forbidden", origin));
  }
  for (const char* path : {"/console/login", "/console/logout"})
    EXPECT_EQ(request(ann_, "POST", path, "", "Origin: https://evil.example\r\n").status, 403) << path;
  EXPECT_EQ(principal_of(cookie_of(ann_)), "token:ann");
  EXPECT_EQ(revoke("Origin: https://localhost\r\n"), 200);
}

TEST_F(ConsoleLogin, UnknownHostIsAuditedWithoutTheQuery) {
  http::RawClient client(http_port(), *anonymous_tls_);
  client.send("GET /v1/status?secret=1 HTTP/1.1\r\nHost: evil.example\r\n\r\n");
  EXPECT_THAT(client.read().error(), HasSubstr("http.allowed_hosts"));
  EXPECT_TRUE(is_audited({}, "http_request", "forbidden", R"("target":"/v1/status",)"));
}

}  // namespace
}  // namespace vow::api
