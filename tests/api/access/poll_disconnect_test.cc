// The end of an HTTP poll's connection, on a real node. Its sessions otherwise last for ten minutes.
#include "tests/api/access/fixture.h"

namespace vow::api {
namespace {

class PollDisconnect : public AccessTest {
 protected:
  // Returns the path of a new session that serves the resource "db".
  std::string open_session() {
    const std::string body = R"({"process":"test","resources":[{"resource":"db"}]})";
    return "/v1/sessions/" + post(service_, "/v1/sessions", body).member("session");
  }
  // Polls on a new connection, and closes it after the response.
  http::Reply poll_once(const std::string& session, const std::string& headers = "") {
    return request(service_, "POST", session + "/poll", R"({"wait_ms":0})", headers);
  }
  // Unlike a poll, this call is no heartbeat.
  bool is_open(const std::string& session) {
    return post(service_, session + "/waits", R"({"waits":[]})").status == 200;
  }
  // Waits until a disconnect that happens now has ended a session, and so every earlier one has.
  void await_disconnects() {
    const std::string session = open_session();
    ASSERT_EQ(poll_once(session).status, 200);
    ASSERT_TRUE(eventually([&] { return !is_open(session); }, std::chrono::milliseconds(50)));
  }

  const Credentials service_ =
      add_principal("service", R"("roles":["initiator","participant"],"serves":["db"],"uses":["db"])");
};

TEST_F(PollDisconnect, EndsTheSessionJustAfterACommand) {
  const std::string session = open_session();
  const std::string xid = post(service_, "/v1/transactions", R"({"timeout_s":600})").member("xid");
  const std::string transaction = "/v1/transactions/" + xid;
  const std::string vote = R"({"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared"})";
  ASSERT_EQ(post(service_, transaction + "/votes", vote).member("verdict"), "accepted");
  ASSERT_EQ(post(service_, transaction + "/rollback").member("verdict"), "rolled_back");

  ASSERT_THAT(post(service_, session + "/poll", R"({"wait_ms":20000})").body, ::testing::HasSubstr(xid));
  ASSERT_TRUE(eventually([&] { return !is_open(session); }, std::chrono::milliseconds(50)));

  EXPECT_THAT(post(service_, open_session() + "/poll", R"({"wait_ms":20000})").body,
              ::testing::HasSubstr(xid));
}

TEST_F(PollDisconnect, KeepsTheSessionIfThePollAnnouncedTheClose) {
  const std::string session = open_session();
  ASSERT_EQ(poll_once(session, "Connection: close\r\n").status, 200);

  await_disconnects();
  EXPECT_TRUE(is_open(session));
}

TEST_F(PollDisconnect, KeepsTheSessionIfALaterPollUsesAnotherConnection) {
  const std::string session = open_session();
  const std::string poll =
      http::request_text("POST", session + "/poll", R"({"wait_ms":0})", authorization(service_));
  http::RawClient later(http_port(), *tls_of(service_));
  {
    http::RawClient earlier(http_port(), *tls_of(service_));
    earlier.send(poll);
    ASSERT_EQ(earlier.read().status, 200);
    later.send(poll);
    ASSERT_EQ(later.read().status, 200);
  }

  await_disconnects();
  EXPECT_TRUE(is_open(session));
}

TEST_F(PollDisconnect, KeepsTheSessionIfAnotherRequestHasUsedTheConnection) {
  const std::string session = open_session();
  {
    http::RawClient proxy(http_port(), *tls_of(service_));
    proxy.send(http::request_text("POST", session + "/poll", R"({"wait_ms":0})", authorization(service_)));
    ASSERT_EQ(proxy.read().status, 200);
    proxy.send(http::request_text("GET", "/v1/caller", "", authorization(admin_)));
    ASSERT_EQ(proxy.read().status, 200);
  }

  await_disconnects();
  EXPECT_TRUE(is_open(session));
}

}  // namespace
}  // namespace vow::api
