// The HTTP sink against a real server: requests that outlast send(), rejections and outages.
#include <chrono>
#include <future>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sinks/sinks.h"
#include "tests/support/rest_service.h"

namespace vow::agent {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using vow::testing::RestService;

class HttpMessages : public ::testing::Test {
 protected:
  ~HttpMessages() override { release(); }

  static std::shared_ptr<sink> open_sink(const server::ServiceConfig& settings) {
    const auto service = std::make_shared<server::NamedService>("billing", settings);
    EXPECT_TRUE(service->reload().ok());
    const std::shared_ptr<sink> opened = make_http_sink(service, "/events");
    opened->open({.cluster_id = 1, .resource = "orders-db"}, {});
    return opened;
  }

  // Offers the batch as the relay does, until at most `remaining` messages are neither delivered nor rejected.
  // Returns the reasons of the rejections.
  static std::string offer(sink& target, std::vector<message>& batch, std::size_t remaining) {
    std::string reasons;
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (batch.size() > remaining && std::chrono::steady_clock::now() < deadline) {
      const std::vector<delivery> results = target.send(batch, {});
      std::vector<message> deferred;
      for (std::size_t i = 0; i < batch.size(); ++i) {
        if (results.at(i).outcome == delivery::result::deferred) deferred.push_back(batch[i]);
        reasons += results[i].reason;
      }
      batch = std::move(deferred);
    }
    return reasons;
  }

  [[nodiscard]] std::vector<std::string> arrivals(const std::string& key) const {
    std::vector<std::string> ids;
    for (const RestService::Request& request : billing_.requests()) {
      if (request.header("ce-subject") == key) ids.push_back(request.header("ce-id"));
    }
    return ids;
  }

  void release() {
    if (!std::exchange(is_released_, true)) release_.set_value();
  }

  RestService::Response respond(const RestService::Request& request) const {
    if (request.body == "hang") released_.wait();
    if (request.body != "reject") return {};
    return {.status = 422, .body = "no such order; you sent " + request.header("authorization")};
  }

  bool is_released_ = false;
  std::promise<void> release_;
  const std::shared_future<void> released_ = release_.get_future().share();
  RestService billing_{{.requires_secret = true, .deduplicates = false},
                       [this](const RestService::Request& request) { return respond(request); }};
};

TEST_F(HttpMessages, HangingRequestHoldsOnlyItsKeyAndIsNotRepeated) {
  const auto target = open_sink(billing_.config());
  std::vector<message> batch{
      {"a1", "t", "a", "hang"}, {"a2", "t", "a", "{}"}, {"b1", "t", "b", "{}"}, {"b2", "t", "b", "{}"}};
  offer(*target, batch, 2);
  EXPECT_THAT(arrivals("b"), ElementsAre("b1", "b2"));

  // The key stays busy even if an operator drops the message.
  (void)target->send(std::span(batch).subspan(1), {});
  EXPECT_THAT(arrivals("a"), Not(::testing::Contains("a2")));

  release();
  offer(*target, batch, 0);
  EXPECT_THAT(arrivals("a"), ElementsAre("a1", "a2"));
}

TEST_F(HttpMessages, RejectionDefersTheRestOfItsKeyAndQuotesNoSecret) {
  const auto target = open_sink(billing_.config());
  std::vector<message> batch{{"a1", "t", "a", "reject"}, {"a2", "t", "a", "{}"}};
  EXPECT_THAT(offer(*target, batch, 1), AllOf(HasSubstr("billing responded with 422: no such order"),
                                              Not(HasSubstr(RestService::secret))));
  EXPECT_THAT(arrivals("a"), ElementsAre("a1"));
}

TEST_F(HttpMessages, SendsOnlyAllowedHeaders) {
  server::ServiceConfig settings = billing_.config();
  settings.allowed_headers = "x-tenant";
  std::vector<message> batch{{"a1", "t", "a", "{}", {{"x-tenant", "7"}, {"x-forwarded-user", "root"}}}};
  offer(*open_sink(settings), batch, 0);

  const RestService::Request request = billing_.requests().at(0);
  EXPECT_EQ(request.header("x-tenant"), "7");
  EXPECT_EQ(request.header("x-forwarded-user"), "");
}

TEST_F(HttpMessages, FailureToConnectIsAnOutage) {
  std::vector<message> batch{{"a1", "t", "a", "{}"}};
  EXPECT_THROW(offer(*open_sink({.url = "http://127.0.0.1:1"}), batch, 0), std::runtime_error);
}

}  // namespace
}  // namespace vow::agent
