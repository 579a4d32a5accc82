// Tests of requests to named services, against real HTTP and HTTPS servers.
#include "common/process/named_service.h"

#include <cstdlib>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/server/http_step_sender.h"
#include "tests/support/rest_service.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::server {
namespace {

using ::testing::HasSubstr;
using vow::testing::RestService;

class NamedServiceTest : public ::testing::Test {
 protected:
  NamedServiceTest() { loop_.start(); }

  // Makes the service known as "pay", and returns the error of loading it.
  std::string configure(const ServiceConfig& config) {
    service_ = std::make_shared<NamedService>("pay", config);
    sender_ = std::make_unique<HttpStepSender>(
        HttpStepSender::Options{
            .hosts = {"127.0.0.1"}, .allowed_headers = "x-region", .named_services = {{"pay", service_}}},
        loop_);
    const auto loaded = service_->reload();
    return loaded ? "" : loaded.error();
  }
  services::StepResponse send(const std::string& url, NamedService::Credentials::Headers headers = {},
                              const std::string& body = "7") {
    headers.emplace_back("idempotency-key", std::to_string(++keys_));
    const auto promise = std::make_shared<std::promise<services::StepResponse>>();
    sender_->call({.call = "POST " + url, .headers = std::move(headers), .body = body},
                  [promise](services::StepResponse response) { promise->set_value(std::move(response)); });
    return promise->get_future().get();
  }
  static RestService::Response echo_body(const RestService::Request& request) { return {200, request.body}; }

  vow::testing::ScriptedCoordinator coordinator_;
  vow::testing::ThreadLoop loop_{coordinator_};
  std::shared_ptr<NamedService> service_;
  std::unique_ptr<HttpStepSender> sender_;
  int keys_ = 0;
};

TEST_F(NamedServiceTest, NeedsTheAuthorityTheCertificateAndTheSecret) {
  const RestService rest({.uses_tls = true, .requires_secret = true, .requires_certificate = true},
                         echo_body);
  ASSERT_EQ(configure(rest.config()), "");
  EXPECT_EQ(send("service://pay/a").status, 200);
  EXPECT_EQ(send(rest.url() + "/a").status, 0) << "the short form must not reuse the service's connection";
  const auto status_without = [&](const auto& remove) {
    ServiceConfig config = rest.config();
    remove(config);
    EXPECT_EQ(configure(config), "");
    return send("service://pay/a").status;
  };
  EXPECT_EQ(status_without([](ServiceConfig& config) { config.ca_file = ""; }), 0);
  EXPECT_EQ(status_without([](ServiceConfig& config) { config.cert_file = config.key_file = ""; }), 0);
  EXPECT_EQ(status_without([](ServiceConfig& config) { config.header_files.clear(); }), 401);
}

TEST_F(NamedServiceTest, StepCannotOverrideHeaders) {
  const RestService rest({}, echo_body);
  ::setenv("NAMED_SERVICE_TEST_KEY", "0123456789", 1);
  ASSERT_EQ(configure({.url = rest.url(),
                       .header_env = {{"x-api-key", "NAMED_SERVICE_TEST_KEY"}},
                       .headers = {{"x-tenant", "shop"}},
                       .allowed_headers = "x-api-key,x_tenant,x-note"}),
            "");
  (void)send("service://pay/a", {{"x-api-key", "a"}, {"x_tenant", "b"}, {"x-note", "e"}});
  const RestService::Request received = rest.requests().at(0);
  EXPECT_EQ(received.header("x-api-key"), "0123456789");
  EXPECT_EQ(received.header("x-tenant") + received.header("x_tenant"), "shop");
  EXPECT_EQ(received.header("x-note"), "e");
}

TEST_F(NamedServiceTest, SendsOnlyTheHeadersThatTheDestinationAllows) {
  const RestService rest({}, echo_body);
  ASSERT_EQ(configure({.url = rest.url(), .allowed_headers = "x-note, X-Tenant"}), "");
  const auto to_service = [&](const char* header) { return send("service://pay/a", {{header, "1"}}); };
  const auto to_host = [&](const char* header) { return send(rest.url() + "/a", {{header, "1"}}); };

  for (const char* header : {"x-original-url", "x-original-uri", "x-http-method-override", "x-forwarded-user",
                             "host", "x_tenant"}) {
    EXPECT_THAT(to_service(header).body, HasSubstr(header));
    EXPECT_THAT(to_host(header).body, HasSubstr(header));
  }
  EXPECT_THAT(to_service("x-region").body, HasSubstr("add it to services.pay.allowed_headers"));
  EXPECT_THAT(to_host("x-tenant").body, HasSubstr("add it to sagas.allowed_headers"));
  EXPECT_THAT(rest.requests(), ::testing::SizeIs(0));

  EXPECT_EQ(to_service("x-tenant").status, 200);
  EXPECT_EQ(to_service("accept").status, 200);
  EXPECT_EQ(to_host("x-region").status, 200);
}

TEST_F(NamedServiceTest, SecretReachesNoOtherHost) {
  const RestService other({}, echo_body);
  const RestService rest({.requires_secret = true}, [&](const RestService::Request&) {
    return RestService::Response{307, "", {{"location", other.url()}}};
  });
  ASSERT_EQ(configure(rest.config()), "");
  EXPECT_EQ(send("service://pay/a").status, 307);
  EXPECT_THAT(other.requests(), ::testing::SizeIs(0));
  EXPECT_EQ(send(other.url() + "/a").status, 200);
  EXPECT_EQ(other.requests().at(0).header("authorization"), "");
}

TEST_F(NamedServiceTest, RedactsEchoedSecrets) {
  const RestService rest({.requires_secret = true}, echo_body);
  ASSERT_EQ(configure(rest.config()), "");
  const std::string tail = std::string(RestService::secret).substr(8);
  for (const std::string start : {"sk_test/", "sk_test\\/", "sk_test%2f", "\\u0073k_test\\u002F"})
    EXPECT_EQ(send("service://pay/a", {}, fmt::format("a {0}{1}{0}{1}!", start, tail)).body,
              "a [redacted][redacted]!");
  EXPECT_EQ(send("service://pay/a", {}, "sk_test/ 100% \\").body, "sk_test/ 100% \\");
}

TEST_F(NamedServiceTest, PathStaysBelowTheBaseUrl) {
  const RestService rest({}, echo_body);
  ASSERT_EQ(configure({.url = rest.url() + "/v1/"}), "");
  for (const std::string path :
       {"/..", "/a/../../b", "/%2e%2E/b", "/..%2Fb", "/%252e%252e/b", "/..;x/b", "/a\\..\\b", "#a"})
    EXPECT_THAT(send("service://pay" + path).body, HasSubstr("leaves the base URL")) << path;
  EXPECT_THAT(send("service://pay@127.0.0.1/a").body, HasSubstr("unknown service"));
  EXPECT_EQ(send("service://pay/keys/a%2Fb..c?range=../x").status, 200);
  ASSERT_EQ(rest.requests().size(), 1u);
  EXPECT_EQ(rest.requests()[0].target, "/v1/keys/a%2Fb..c?range=../x");
}

TEST_F(NamedServiceTest, ReloadsSecretsAndKeepsThemAfterErrors) {
  const RestService rest({}, echo_body);
  const vow::testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/key";
  EXPECT_THAT(configure({.url = rest.url(), .max_concurrent_requests = 5, .header_files = {{"x-key", path}}}),
              HasSubstr("services.pay.header_files.x-key"));
  EXPECT_THAT(sender_->check_destination("POST service://pay/a").value_or(""),
              HasSubstr("cannot load the secrets"));
  EXPECT_EQ(sender_->max_requests_for("POST service://pay/a"), 5u);
  for (const char* secret : {"first-secret", "second-secret\r\n"}) {
    vow::testing::Authority::write(path, secret);
    EXPECT_TRUE(*service_->reload());
    EXPECT_FALSE(*service_->reload());
  }
  for (const char* invalid : {"short", "two\r\nlines: of a secret"}) {
    vow::testing::Authority::write(path, invalid);
    EXPECT_THAT(service_->reload().error(), HasSubstr("must be one line"));
  }
  EXPECT_EQ(send("service://pay/a", {}, "first-secret second-secret").body, "[redacted] [redacted]");
  EXPECT_EQ(rest.requests().at(0).header("x-key"), "second-secret");
}

TEST_F(NamedServiceTest, SendsEachAttemptOnce) {
  const RestService rest({}, [](const RestService::Request& request) {
    return RestService::Response{request.target == "/drop" ? 0 : 200};
  });
  ASSERT_EQ(configure(rest.config()), "");
  EXPECT_EQ(send("service://pay/a").status, 200);  // leaves a connection to reuse
  EXPECT_THAT(send("service://pay/drop").body, HasSubstr("closed without a response"));
  EXPECT_EQ(rest.requests().size(), 2u);
}

TEST_F(NamedServiceTest, ReadsRetryAfter) {
  const RestService rest({}, [](const RestService::Request& request) {
    return RestService::Response{503, "", {{request.body.empty() ? "x-none" : "retry-after", request.body}}};
  });
  ASSERT_EQ(configure(rest.config()), "");
  for (const auto& [value, ms] : {std::pair("7", 7'000u), std::pair("", 0u), std::pair("soon", 0u),
                                  std::pair("Wed, 21 Oct 2015 07:28:00 GMT", 0u),
                                  std::pair("Fri, 31 Dec 2100 23:59:59 GMT", 6 * 3'600'000u)})
    EXPECT_EQ(send("service://pay/a", {}, value).retry_after_ms, ms) << value;
}

}  // namespace
}  // namespace vow::server
