// Tests the forwarding of shared calls between two instances of a service on PostgreSQL.
#include <atomic>
#include <functional>
#include <string>

#include <Poco/StreamCopier.h>
#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/http_service.h"

#include "vow/poco.h"

namespace vow::poco {
namespace {

// Responds with its name, and the path and body of the request.
class EchoInstance {
 public:
  EchoInstance(const client_options& options, const sdk::InPostgres& in)
      : name_(options.process), client_(options), prices_(in.serve(client_)) {}

  [[nodiscard]] std::uint16_t port() const { return service_.port(); }

 private:
  void handle(testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
    std::string body;
    if (request.getURI() == "/read-early") Poco::StreamCopier::copyToString(request.stream(), body);
    if (request.getURI() == "/forward-first" && poco::forward(client_, request, response)) return;

    serve(client_, "echo", request, response, [&](tx& txn) {
      (void)prices_->enlist(txn);
      Poco::StreamCopier::copyToString(request.stream(), body);
      return name_ + " " + request.getURI() + " " + body;
    });
  }

  const std::string name_;
  client client_;
  const std::unique_ptr<postgres::resource> prices_;
  testing::HttpService service_{std::bind_front(&EchoInstance::handle, this)};
};

class ForwardTest : public sdk::ClusterFixture {
 protected:
  ForwardTest() { (void)post(holder_, "/first"); }
  ~ForwardTest() override { shop_.rollback(txn_); }

  static HTTPRequest make_request(const std::string& path) {
    HTTPRequest request(HTTPRequest::HTTP_POST, path, HTTPRequest::HTTP_1_1);
    request.setHost("prices.internal");
    return request;
  }
  std::string post(const EchoInstance& instance, const std::string& path) {
    HTTPClientSession session("127.0.0.1", instance.port());
    return send(txn_, session, make_request(path), "tea").body;
  }

  sdk::InPostgres in_;
  EchoInstance holder_{options("holder"), in_};
  EchoInstance other_{options("other"), in_};
  client shop_{options("shop")};
  tx txn_ = shop_.begin("order", {.calls = call_mode::shared});
};

TEST_F(ForwardTest, PathCannotChangeTheAddress) {
  const testing::HttpService decoy([](auto&, auto& response) { response.send() << "decoy"; });
  const std::string address = "127.0.0.1:" + std::to_string(decoy.port());

  for (const std::string& path :
       {std::string("/a%2Fb?c=%20"), "//" + address + "/", "@" + address + "/", "http://" + address + "/"}) {
    EXPECT_EQ(post(other_, path), "holder " + path + " tea");
  }
}

TEST_F(ForwardTest, EncodedLineBreakCannotAddAHeader) {
  HTTPRequest request = make_request("/");
  request.set("X-Note", "=?UTF-8?Q?a=0D=0AX-User:_admin?=");

  HTTPClientSession session("127.0.0.1", other_.port());
  const bad_status failure = error_of<bad_status>([&] { (void)send(txn_, session, request, "tea"); });
  EXPECT_THAT(failure.what(), ::testing::HasSubstr("a header contains a line break"));
}

TEST_F(ForwardTest, BodyThatWasAlreadyReadIsNotForwarded) {
  const bad_status failure = error_of<bad_status>([&] { (void)post(other_, "/read-early"); });
  EXPECT_THAT(failure.what(), ::testing::AllOf(::testing::HasSubstr("VOW-2109"),
                                               ::testing::HasSubstr("vow::poco::forward()")));
}

TEST_F(ForwardTest, ForwardsAChunkedBodyBeforeServe) {
  HTTPRequest request = make_request("/forward-first");
  request.setChunkedTransferEncoding(true);
  for (const auto& [name, value] : txn_.call().headers()) request.set(name, value);

  HTTPClientSession session("127.0.0.1", other_.port());
  session.sendRequest(request) << "tea";

  HTTPResponse head;
  std::string body;
  Poco::StreamCopier::copyToString(session.receiveResponse(head), body);
  EXPECT_EQ(body, "holder /forward-first tea");
}

}  // namespace
}  // namespace vow::poco
