// The health checks and metrics of the agent.
#include "agent/monitor.h"

#include <iterator>

#include <Poco/Net/HTTPClientSession.h>
#include <Poco/Net/HTTPRequest.h>
#include <Poco/Net/HTTPResponse.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/agent.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"

namespace vow::agent {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class AgentMonitor : public ::testing::Test {
 protected:
  // Returns the response's status, a space and its body.
  [[nodiscard]] std::string get(const std::string& path) const {
    Poco::Net::HTTPClientSession http(address_.host, address_.port);
    Poco::Net::HTTPRequest request("GET", path);
    http.sendRequest(request);

    Poco::Net::HTTPResponse response;
    std::istream& stream = http.receiveResponse(response);
    const std::string body(std::istreambuf_iterator<char>(stream), {});
    return std::to_string(static_cast<int>(response.getStatus())) + " " + body;
  }

  const Endpoint address_{"127.0.0.1", vow::testing::free_port()};
};

TEST_F(AgentMonitor, IsReadyIfEveryResourceIsServedAndEveryRelayWorks) {
  AgentStatus current;
  current.served["orders-db"] = {};
  current.relays["orders-db"] = {};

  const Monitor monitor(address_, [&current] { return current; });
  EXPECT_EQ(get("/readyz"), "200 ok\n");
}

TEST_F(AgentMonitor, ReportsEachResourceByItself) {
  AgentStatus current;
  current.served["orders-db"] = {.commits = 3, .rollbacks = 2, .failures = 1};
  current.served["stock-db"] = {.error = "no privilege"};
  current.relays["billing-db"] = {.error = "no lock"};

  const Monitor monitor(address_, [&current] { return current; });
  EXPECT_EQ(get("/livez"), "200 ok\n");
  EXPECT_EQ(get("/readyz"), "503 stock-db: no privilege\nbilling-db: no lock\n");
  EXPECT_THAT(get("/metrics"), AllOf(HasSubstr("vow_agent_serving{resource=\"orders-db\"} 1"),
                                     HasSubstr("vow_agent_serving{resource=\"stock-db\"} 0"),
                                     HasSubstr("vow_agent_commits_total{resource=\"orders-db\"} 3"),
                                     HasSubstr("vow_agent_rollbacks_total{resource=\"orders-db\"} 2"),
                                     HasSubstr("vow_agent_failures_total{resource=\"orders-db\"} 1"),
                                     HasSubstr("vow_relay_active{resource=\"billing-db\"} 0"),
                                     Not(HasSubstr("vow_agent_serving{resource=\"billing-db\"}"))));
}

TEST_F(AgentMonitor, AgentStartsWithoutDatabaseAndClusterAndNamesTheDatabase) {
  const std::string closed = "127.0.0.1:" + std::to_string(vow::testing::free_port());
  AgentConfig settings;
  settings.listen = address_;
  settings.databases["orders-db"] = *parse_database_url("postgresql://orders:s3cret@" + closed + "/orders");
  settings.served["orders-db"] = {};

  client_options options;
  options.endpoints = {closed};
  const Agent running(settings, options);

  EXPECT_TRUE(eventually([&] { return get("/readyz").find("VOW-5230") != std::string::npos; }));
  EXPECT_THAT(get("/readyz"),
              AllOf(StartsWith("503 orders-db: "), HasSubstr(closed + "/orders"), Not(HasSubstr("s3cret"))));
  EXPECT_THAT(get("/metrics"), Not(HasSubstr("vow_relay_"))) << "there are no routes";
}

}  // namespace
}  // namespace vow::agent
