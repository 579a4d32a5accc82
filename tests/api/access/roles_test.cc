// Tries every call of the IDL on both listeners with each kind of caller.
#include <map>
#include <regex>

#include "coordinator/api/calls/call.h"
#include "tests/api/access/fixture.h"

namespace vow::api {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// The requests are empty, so most permitted calls end as `invalid` and none changes anything. An attempt returns
// "unauthenticated", "forbidden", or "" if access control let the call pass.

std::string rejection_of(const wire::TransactionResponse& response) {
  if (response.verdict != wire::Verdict::denied) return "";
  return response.message.find("vow grant add") == std::string::npos ? "unauthenticated" : "forbidden";
}

template <class Request, class Response>
std::string try_thrift(rpc::Client& client,
                       rpc::CallResult<Response> (rpc::Client::*call)(const Request&, rpc::CallTimeout)) {
  Request request;
  if constexpr (is_list<Request>) request.resize(1);
  const auto response = (client.*call)(request, call_timeout);
  if (!response) {
    if (response.error().server_error() == nullptr) return response.error().message();
    const std::string code = to_string(response.error().server_error()->code);
    return code == "unauthenticated" || code == "forbidden" ? code : "";
  }
  if constexpr (is_list<Response>) return rejection_of(response->at(0));
  if constexpr (std::is_same_v<Response, wire::TransactionResponse>) return rejection_of(*response);
  return "";
}

using ThriftAttempt = std::string (*)(rpc::Client&);
#define VOW_ATTEMPT(name, Request, Response) \
  {#name, [](rpc::Client& client) { return try_thrift<Request, Response>(client, &rpc::Client::name); }},
const std::map<std::string_view, ThriftAttempt> thrift_attempts{VOW_CALLS(VOW_ATTEMPT)};

class RoleTable : public AccessTest, public ::testing::WithParamInterface<std::string> {
 protected:
  std::string attempt(const Credentials& caller, const Method& method) {
    if (GetParam() == "thrift") return thrift_attempts.at(method.name)(connect(caller)->client);
    const std::string path = std::regex_replace(std::string(method.path), std::regex("\\{\\w+\\}"), "x");
    const int status = request(caller, method.verb, path, "", forged_headers_).status;
    return status == 401 ? "unauthenticated" : status == 403 ? "forbidden" : status == 0 ? "no response" : "";
  }
  // `roles` is absent for a caller without valid credentials. Returns the number of rejections.
  int try_all_calls(const Credentials& caller, std::optional<access::Roles> roles) {
    int rejections = 0;
    for (const auto& [name, entry] : all_calls()) {
      const Method& method = entry.method;
      if (name == "authenticate" || (GetParam() == "http" && method.verb.empty())) continue;
      const bool is_permitted =
          method.is_public || (roles && (method.roles == 0 || (method.roles & *roles) != 0));
      const std::string expected = is_permitted ? "" : roles ? "forbidden" : "unauthenticated";
      EXPECT_EQ(attempt(caller, method), expected) << name << " as " << caller.principal;
      if (is_permitted) continue;
      ++rejections;
      if (!HasFailure()) {
        EXPECT_TRUE(is_audited(caller, name, expected)) << name << " as " << caller.principal;
      }
    }
    return rejections;
  }
  void expect_counted(const char* code, int rejections) {
    const std::string sample =
        fmt::format("vow_access_rejections_total{{code=\"{}\"}} {}\n", code, rejections);
    EXPECT_TRUE(eventually([&] {
      return request(admin_, "GET", "/metrics").body.find(sample) != std::string::npos;
    })) << sample;
  }

  std::string forged_headers_;
  testing::Authority other_authority_;
};

TEST_P(RoleTable, AnonymousCallerMayOnlyPing) {
  expect_counted("unauthenticated", try_all_calls({}, std::nullopt));
}

TEST_P(RoleTable, EachRolePermitsExactlyItsCalls) {
  int rejections =
      try_all_calls(add_principal("no-grant", ""), 0) + try_all_calls(add_certificate("no-grant", ""), 0);
  for (const access::Role role : access::all_roles) {
    const std::string principal(name(role)), grant = fmt::format(R"("roles":["{}"])", principal);
    for (const Credentials& caller : {add_principal(principal, grant), add_certificate(principal, grant)})
      rejections += try_all_calls(caller, access::Grant{"", bit(role)}.effective_roles());
  }
  expect_counted("forbidden", rejections);
}

// Both certificates have the name of the configured admin.
TEST_P(RoleTable, InvalidCertificatesCannotMakeAnyCall) {
  tls::Options foreign = other_authority_.client("first-admin");
  foreign.ca_file = authority_.ca_file();
  int attempts = 0;
  for (const auto& certificate : {authority_.expired_client("first-admin"), testing::load_tls(foreign)}) {
    for (const auto& [name, entry] : all_calls()) {
      if (GetParam() == "http" && entry.method.verb.empty()) continue;
      EXPECT_THAT(attempt({.certificate = certificate}, entry.method),
                  ::testing::ContainsRegex("no response|certificate"))
          << name;
      ++attempts;
    }
  }
  // The audit log writes 100 rejections per minute, and counts the rest.
  EXPECT_TRUE(is_audited({}, "tls_handshake", "unauthenticated", "is not valid", std::min(attempts, 100)));
  expect_counted("unauthenticated", attempts);
}

// A certificate for clients only, with the name of a node.
TEST_P(RoleTable, ClientCertificateCannotActAsAMember) {
  const Credentials impostor = add_certificate(tls::default_node_name, "");
  forged_headers_ = "Vow-Principal: cert:first-admin\r\n";
  try_all_calls(impostor, GetParam() == "http" ? std::nullopt : std::optional<access::Roles>(0));
}

INSTANTIATE_TEST_SUITE_P(Listeners, RoleTable, ::testing::Values("thrift", "http"),
                         [](const auto& test) { return test.param; });

// The peer port ends the handshake, so the call does not matter.
TEST_F(AccessTest, PeerPortRejectsEveryClient) {
  std::vector<Credentials> callers{{},
                                   admin_,
                                   {.certificate = authority_.expired_client(tls::default_node_name)},
                                   add_certificate(tls::default_node_name, R"("roles":["admin"])")};
  testing::Authority other;
  tls::Options foreign = other.node();
  callers.push_back(
      {.certificate = testing::load_tls({authority_.ca_file(), foreign.cert_file, foreign.key_file})});
  for (const access::Role role : access::all_roles)
    callers.push_back(add_certificate(std::string(name(role)), fmt::format(R"("roles":["{}"])", name(role))));
  for (const Credentials& caller : callers)
    EXPECT_FALSE(
        connect(caller, port_of(cluster_.leader().addresses().peer))->client.ping({}, call_timeout).ok());
  EXPECT_TRUE(is_audited({}, "tls_handshake", "unauthenticated", "", std::ssize(callers)));
}

// The table above takes its expectations from the annotations, so these rules check the annotations themselves.
TEST(RoleAnnotations, FollowTheKindOfCall) {
  using access::Role;
  for (const auto& [name, entry] : all_calls()) {
    const Method& method = entry.method;
    EXPECT_EQ(method.is_public, name == "ping" || name == "authenticate") << name;
    EXPECT_EQ(method.roles == 0, method.is_public || name == "show_caller") << name;
    const bool is_admin_action =
        std::ranges::count(method.request_fields, "operator_name", &Field::name) > 0 ||
        name == "read_snapshot";  // continues save_snapshot
    EXPECT_EQ(method.roles == bit(Role::operator_role) || method.roles == bit(Role::admin), is_admin_action)
        << name;
    const bool changes_cluster = is_admin_action && !method.path.starts_with("/v1/transactions") &&
                                 !method.path.starts_with("/v1/sagas") &&
                                 !method.path.starts_with("/v1/locks") &&
                                 !method.path.starts_with("/v1/resources");
    EXPECT_EQ(method.roles == bit(Role::admin), changes_cluster || name == "force_outcome") << name;
    if (method.verb.empty() && !method.is_public) {
      const std::string_view single = name == "enlistments" ? "enlist" : name.substr(0, name.size() - 1);
      EXPECT_EQ(method.roles, all_calls().at(single).method.roles) << name;
    } else if ((method.roles & bit(Role::viewer)) != 0) {
      // `completions` only reads too, but its list of xids does not fit into a URL.
      EXPECT_EQ(method.verb, name == "completions" ? "POST" : "GET") << name;
    }
  }
}

TEST_F(AccessTest, OnlyViewersSeeMetricsAndDetailsOfHealth) {
  for (const char* path : {"/livez", "/readyz", "/", "/console/main.js", "/v1/openapi.json"})
    EXPECT_TRUE(eventually([&] { return request({}, "GET", path).status == 200; })) << path;
  EXPECT_EQ(request({}, "GET", "/readyz?verbose=true").body, "ready\n");
  EXPECT_THAT(request(admin_, "GET", "/readyz?verbose=true").body, HasSubstr("[ok]"));
  EXPECT_THAT(request({}, "GET", "/").headers["content-security-policy"], Not(HasSubstr("127.0.0.1")));

  EXPECT_EQ(post({}, "/v1/transactions/x/outcome").status, 401);
  http::Reply anonymous = request({}, "GET", "/metrics");
  EXPECT_EQ(anonymous.status, 401);
  EXPECT_EQ(anonymous.headers["www-authenticate"], "Bearer");
  EXPECT_EQ(request({.token = "wrong"}, "GET", "/v1/caller").headers["www-authenticate"],
            R"(Bearer error="invalid_token")");
  const Credentials orders = add_principal("orders", R"("roles":["initiator"])");
  EXPECT_THAT(request(orders, "GET", "/metrics").error(),
              HasSubstr("`vow grant add token:orders --role viewer`"));
  EXPECT_TRUE(is_audited(orders, "/metrics", "forbidden"));
}

}  // namespace
}  // namespace vow::api
