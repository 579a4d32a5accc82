// Tokens, certificates, forwarded identities, revocation, and the limits of the audit log.
#include <atomic>
#include <filesystem>

#include "coordinator/api/calls/audit_log.h"
#include "coordinator/server/logging/audit_writer.h"
#include "tests/api/access/fixture.h"
#include "tests/common/rpc/served.h"
#include "tests/support/read_file.h"

namespace vow::api {
namespace {

using access::Role;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

class AuthenticatorTest : public ::testing::Test {
 protected:
  AuthenticatorTest() {
    token_.token.expiry_ms = 5'000;
    apply(token_.token);
    apply(access::Grant{"token:root", bit(Role::viewer)});
  }
  void apply(const access::Record& record) {
    table_.apply(record);
    authenticator_->publish(std::make_shared<access::AccessTable>(table_));
  }
  // Returns the principal if it has the role, or the error code.
  static std::string check(const Identity& identity, Role role = Role::viewer) {
    const auto error = identity.check(bit(role), "call");
    return error ? to_string(static_cast<wire::ErrorCode::type>(error->code)) : identity.caller->principal;
  }

  std::atomic<std::uint64_t> now_ms_{1'000};
  const std::shared_ptr<Authenticator> authenticator_ =
      std::make_shared<Authenticator>(AuthenticatorOptions{{"root"}, [this] { return now_ms_.load(); }});
  access::AccessTable table_;
  NewToken token_ = generate_token("root");
  const net::Peer root_{.address = "10.0.0.7:1", .certificate_name = "root", .certificate_expiry_ms = 9'000};
};

TEST_F(AuthenticatorTest, ConfiguredAdminsAreCertificates) {
  EXPECT_EQ(check(authenticator_->authenticate(root_, {}), Role::admin), "cert:root");
  EXPECT_EQ(check(authenticator_->authenticate(root_, token_.secret), Role::admin), "forbidden");
  EXPECT_EQ(check(authenticator_->authenticate({.address = "", .certificate_name = "other"}, {})),
            "forbidden");
}

TEST_F(AuthenticatorTest, InvalidTokenDoesNotFallBackToTheCertificate) {
  EXPECT_EQ(check(authenticator_->authenticate(root_, token_.secret)), "token:root");
  for (const std::string& secret :
       {token_.secret + "0", token_.secret.substr(0, 21), token_.token.hash, std::string()})
    EXPECT_EQ(check(authenticator_->authenticate(root_, secret)), "unauthenticated");
}

TEST_F(AuthenticatorTest, CredentialsExpire) {
  now_ms_ = 5'000;
  EXPECT_EQ(check(authenticator_->authenticate(root_, token_.secret)), "unauthenticated");
  EXPECT_EQ(check(authenticator_->authenticate(root_, {})), "cert:root");
  now_ms_ = 9'000;
  EXPECT_EQ(check(authenticator_->authenticate(root_, {})), "unauthenticated");
}

TEST_F(AuthenticatorTest, OnlyMembersForwardIdentitiesAndTokensAreCheckedAgain) {
  const net::Peer member{.address = "10.0.0.2:1", .certificate_name = "vow-2", .is_node = true};
  const services::Caller asserted{"token:root", token_.token.id, "10.0.0.7:1"};
  EXPECT_EQ(check(authenticator_->accept_forwarded(member, asserted)), "token:root");
  EXPECT_EQ(check(authenticator_->accept_forwarded(member, {"cert:root"})), "cert:root");
  EXPECT_EQ(check(authenticator_->accept_forwarded(root_, asserted)), "unauthenticated");
  EXPECT_EQ(authenticator_->accept_forwarded(member, {"key:root"}).caller->grant->roles,
            bit(access::Role::initiator) | bit(access::Role::participant));
  net::Peer expired = member;
  expired.certificate_expiry_ms = 1;
  now_ms_ += 1;
  EXPECT_EQ(check(authenticator_->accept_forwarded(expired, asserted)), "unauthenticated");
  for (const services::Caller& forged :
       {services::Caller{"token:root"}, {"token:other", token_.token.id}, {}})
    EXPECT_EQ(check(authenticator_->accept_forwarded(member, forged)), "unauthenticated") << forged.principal;
  apply(access::RevokeToken{token_.token.id});
  EXPECT_EQ(check(authenticator_->accept_forwarded(member, asserted)), "unauthenticated");
}

TEST_F(AuthenticatorTest, RejectionsOfARestartedNodeAreRetryable) {
  authenticator_->set_stale(true);
  EXPECT_EQ(check(authenticator_->authenticate(root_, generate_token("recent").secret)), "not_ready");
  EXPECT_EQ(check(authenticator_->authenticate(root_, token_.secret), Role::admin), "not_ready");
  EXPECT_EQ(check(authenticator_->authenticate(root_, {})), "cert:root");
}

TEST_F(AuthenticatorTest, ExpiryClosesAnIdleConnectionAndStrangersNeverReachTheLoop) {
  rpc::TestServer server({}, {.authenticator = authenticator_});
  server.start();
  const auto is_closed_at = [&](std::uint64_t time_ms) {
    now_ms_ = time_ms;
    return server.loop.post([](auto&) {}) &&
           eventually([&] { return server.server->stats().connections == 0; });
  };
  EXPECT_EQ(server.client->vote(rpc::sample_vote(), call_timeout)->verdict, wire::Verdict::denied);
  EXPECT_EQ(server.loop.tasks_run(), 0u);
  EXPECT_TRUE(is_closed_at(2'000));

  wire::AuthenticateRequest request;
  request.token = token_.secret;
  ASSERT_TRUE(eventually([&] { return server.client->authenticate(request, call_timeout).ok(); }));
  EXPECT_EQ(server.client->show_caller({}, call_timeout)->expiry_ms, 5'000);
  EXPECT_TRUE(is_closed_at(5'000));
}

TEST_F(AccessTest, SecretIsReturnedOnceAndNeverStored) {
  const Credentials ci = add_principal("ci", R"("roles":["operator"],"uses":["a*"])");
  EXPECT_EQ(
      request(ci, "GET", "/v1/caller").body,
      R"({"authenticated":true,"grant":{"principal":"token:ci","roles":["viewer","operator"],"serves":[],"uses":["a*"],"managed":false},"token_id":")" +
          ci.token_id + "\",\"expiry_ms\":0}\n");
  EXPECT_THAT(request(ci, "GET", "/v1/grants").body,
              HasSubstr(R"({"principal":"token:ci","roles":["operator"],)"));
  EXPECT_TRUE(is_audited(admin_, "create_token", "done", "id=" + ci.token_id));
  EXPECT_TRUE(is_audited(admin_, "set_grant", "done", "principal=token:ci roles=operator uses=a*"));
  (void)connect({.token = ci.token + "0"})->client.ping({}, call_timeout);
  EXPECT_TRUE(is_audited({}, "authenticate", "unauthenticated"));

  const std::string secret = ci.token.substr(ci.token.rfind('_') + 1);
  EXPECT_THAT(request(ci, "GET", "/v1/tokens").body,
              ::testing::AllOf(HasSubstr(ci.token_id), Not(HasSubstr(secret))));
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory_.path())) {
    if (!file.is_regular_file()) continue;
    EXPECT_EQ(read_file(file.path()).find(secret), std::string::npos) << file.path();
  }
  (void)cluster_.restart_ms();
  EXPECT_EQ(request(ci, "GET", "/v1/grants").status, 200);
}

TEST_F(AccessTest, ClientsCannotAssertAnIdentity) {
  const std::string headers = "Vow-Principal: token:root\r\nVow-Token-Id: " + admin_.token_id + "\r\n";
  EXPECT_EQ(request({}, "GET", "/v1/grants", "", headers).status, 401);
  EXPECT_TRUE(is_audited({}, "list_grants", "unauthenticated", "only members"));

  const auto connection = connect(admin_);
  wire::AuthenticateRequest assertion;
  assertion.__set_principal("network:seata");
  EXPECT_FALSE(connection->client.authenticate(assertion, call_timeout).ok());
  EXPECT_FALSE(connection->client.show_caller({}, call_timeout).ok());
}

TEST_F(AccessTest, RevocationClosesSessionsAndConnections) {
  const Credentials orders = add_principal("orders", R"("roles":["initiator"])");
  const Credentials rotated = add_principal("orders", "");
  wire::OpenSessionRequest open;
  open.process = "orders";
  const auto connection = connect(orders);
  const std::string revoked = std::to_string(connection->client.open_session(open, call_timeout)->session);
  const std::string kept = std::to_string(connect(rotated)->client.open_session(open, call_timeout)->session);
  const auto poll = [&](const std::string& session) {
    return post(rotated, "/v1/sessions/" + session + "/poll", R"({"wait_ms":0})").status;
  };

  EXPECT_EQ(request(admin_, "DELETE", "/v1/tokens/" + orders.token_id).status, 200);
  EXPECT_EQ(request(orders, "GET", "/v1/caller").status, 401);
  EXPECT_FALSE(connection->client.show_caller({}, call_timeout).ok());
  EXPECT_TRUE(eventually([&] {
    return !connection->client.ping({}, call_timeout).ok() || connection->channel.stats().connects > 1;
  }));
  EXPECT_EQ(poll(revoked), 410);
  EXPECT_EQ(poll(kept), 200);
  EXPECT_EQ(request(admin_, "DELETE", "/v1/tokens/" + orders.token_id).status, 404);
}

TEST_F(AccessTest, GrantChangesApplyToOpenConnections) {
  const Credentials ci = add_principal("ci", "");
  const auto connection = connect(ci);
  EXPECT_FALSE(connection->client.list_grants({}, call_timeout).ok());
  set_grant(ci, R"("roles":["viewer"])");
  EXPECT_TRUE(connection->client.list_grants({}, call_timeout).ok());
  EXPECT_EQ(post(admin_, "/v1/grants/remove", R"({"principal":"token:ci"})").status, 200);
  EXPECT_FALSE(connection->client.list_grants({}, call_timeout).ok());
}

TEST(AuditLog, LimitsRejectionsForEachPrincipalAndCountsTheRest) {
  std::vector<std::string> lines;
  std::uint64_t now_ms = 1'500;
  AuditLog log({[&](const std::string& line) { lines.push_back(line); }, 1, [&] { return now_ms; }});
  const services::Error error{services::Code::forbidden, "no \"role\"\n", {}};
  for (const char* principal : {"cert:a", "cert:a", "cert:a", "cert:b"})
    log.record_rejection({principal, "", "10.0.0.7:1"}, {"vote", "xid=1"}, error, 2);
  log.record_action({"cert:a"}, {.call = "force", .result = "done"});
  now_ms += 60'000;
  log.flush();
  EXPECT_THAT(
      lines,
      ElementsAre(
          R"({"time":"1970-01-01T00:00:01.500Z","principal":"cert:a","address":"10.0.0.7:1",)"
          R"("call":"vote","target":"xid=1","result":"forbidden","message":"no \"role\"\n","count":2})",
          HasSubstr("cert:b"), HasSubstr("force"),
          EndsWith(R"("principal":"cert:a","result":"suppressed","count":4})")));
  EXPECT_EQ(log.metrics().at(0).value, 8);
}

TEST(AuditWriter, FallsBackToTheServerLog) {
  const testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/logs/audit.log";
  std::vector<std::string> logged;
  const auto log = [&](server::LogLevel, const std::string& line) { logged.push_back(line); };
  EXPECT_THAT(server::AuditWriter::start(path, log).error(), HasSubstr("audit.file"));
  std::filesystem::create_directory(directory.path() + "/logs");
  for (const std::string& configured : {std::string(), path}) {
    const auto writer = server::AuditWriter::start(configured, log);
    if (!configured.empty()) std::filesystem::remove_all(directory.path() + "/logs");
    (*writer)->audit_log()->record_action({}, {"force"});
  }
  EXPECT_THAT(logged, ElementsAre(HasSubstr("audit: {"), HasSubstr("cannot write"), HasSubstr("audit: {")));
}

}  // namespace
}  // namespace vow::api
