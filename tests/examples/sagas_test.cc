// Runs examples/sagas as definitions and as code, on three `vow serve` processes, against an HTTPS service that requires a
// secret header and echoes it in some responses. Both forms must send the same requests.
#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <regex>
#include <sstream>
#include <utility>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "examples/order-payment/demo/cluster.h"
#include "examples/order-payment/demo/http.h"
#include "tests/support/eventually.h"
#include "tests/support/rest_service.h"
#include "tests/support/temporary_directory.h"

namespace vow::demo {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using vow::testing::RestService;

// All five services of the examples.
class Backend {
 public:
  [[nodiscard]] std::vector<std::string> node_flags() const {
    std::vector<std::string> flags;
    for (const char* name : {"hotels", "flights", "inventory", "payments", "mail"})
      for (const std::string& flag : service_.flags(name)) flags.push_back(flag);
    return flags;
  }
  // Returns the requests that were executed since the last call, without duplicates. "ID" replaces the saga's id.
  std::vector<std::string> take_requests() {
    const std::lock_guard lock(mutex_);
    return std::exchange(executed_, {});
  }

 private:
  static std::string echo(const RestService::Request& request) {
    return fmt::format(R"({{"received": "{}"}})", request.header("authorization"));
  }

  RestService::Response execute(const RestService::Request& request) {
    std::string body = request.body;
    std::erase_if(body, [](char c) { return c == ' ' || c == '\n'; });
    const std::string line = request.method + " " + request.target + (body.empty() ? "" : " " + body);
    const auto has = [&](const char* text) { return line.find(text) != std::string::npos; };
    std::unique_lock lock(mutex_);
    executed_.push_back(std::regex_replace(line, saga_id_, "ID"));
    if (has("DELETE /tickets") && is_ticket_pending_) {
      is_ticket_pending_ = false;
      ticket_cancelled_.notify_all();
      return {404};
    }
    if (has("POST /tickets") && has("Atlantis")) {
      is_ticket_pending_ = true;
      ticket_cancelled_.wait_for(lock, 30s, [&] { return !is_ticket_pending_; });
      return {422};
    }
    if (has("DELETE ")) return {200};
    if (has("/accounts/broke/")) return {402, echo(request)};
    if (has("/bookings")) return {201, R"({"id":"h-1","price_cents":12000})"};
    if (has("/tickets")) return {201, R"({"id":"f-1","price_cents":9000})"};
    if (has("/reservations")) return {200, has("unicorn") ? R"({"reserved":false})" : R"({"reserved":true})"};
    if (has("/authorizations")) return {201, R"({"id":"a-1"})"};
    if (has("/charges") || has("/captures")) return {201, R"({"payment":"p-1"})"};
    return {200, echo(request)};
  }

  const std::regex saga_id_{"[0-9a-v]{40}"};
  std::atomic<bool> has_failed_{false};
  std::mutex mutex_;  // guards the members below
  std::condition_variable ticket_cancelled_;
  bool is_ticket_pending_ = false;
  std::vector<std::string> executed_;
  // The first request fails, so that an error reaches the views and the history.
  RestService service_{{.uses_tls = true,
                        .requires_secret = true,
                        .intercept =
                            [this](const RestService::Request& request, const RestService::Handler& next) {
                              return has_failed_.exchange(true) ? next(request)
                                                                : RestService::Response{503, echo(request)};
                            }},
                       [this](const RestService::Request& request) { return execute(request); }};
};

// The parameter is the form: "definition" or "code".
class SagaExamples : public ::testing::TestWithParam<std::string> {
 protected:
  void SetUp() override { restart_worker(); }

  // Checks that the secret appears in no response, metric, log, snapshot or other file of a node.
  void TearDown() override {
    const std::string secret =
        std::filesystem::path(RestService::secret).filename();  // also matches escaped forms
    start_and_await_signal("in-the-snapshot");
    std::filesystem::create_directory(directory_.path() + "/backups");
    EXPECT_EQ(cli({"backup", "save", directory_.path() + "/backups"}).exit_code, 0);
    EXPECT_THAT(read_files(directory_.path() + "/backups"), HasSubstr("in-the-snapshot"));
    for (std::size_t node = 0; node < Cluster::size; ++node) {
      for (const char* path :
           {"/metrics", "/v1/status", "/v1/sagas", "/v1/history", "/v1/history?text=received"}) {
        const http::Response response = http::get(cluster_.http_port(node), path);
        EXPECT_EQ(response.status, 200) << path;
        responses_ += response.body;
      }
    }
    EXPECT_THAT(responses_, AllOf(HasSubstr("[redacted]"), Not(HasSubstr(secret))));
    for (std::size_t node = 0; node < Cluster::size; ++node) cluster_.kill(node);
    EXPECT_EQ(read_files(directory_.path()).find(secret), std::string::npos);
  }

  static std::string read_files(const std::string& directory) {
    std::ostringstream contents;
    for (const auto& file : std::filesystem::recursive_directory_iterator(directory))
      if (file.is_regular_file() && file.file_size() > 0) contents << std::ifstream(file.path()).rdbuf();
    return contents.str();
  }

  CommandResult cli(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), VOW_BINARY);
    arguments.insert(arguments.end(), {"--endpoints", cluster_.http_addresses()});
    CommandResult result = run(arguments);
    responses_ += result.output;
    return result;
  }
  // Starts the saga, or finds it by its key, and returns its report after at most `wait`.
  std::string start(const std::string& name, const std::string& key, const std::string& input,
                    const std::string& wait = "30s") {
    const std::string saga = GetParam() == "code" ? name : "examples/sagas/" + name + ".json";
    return cli({"saga", "start", saga, "--key", key, "--input", input, "--wait", wait}).output;
  }
  void start_and_await_signal(const std::string& key) {
    start("approval", key, piano, "1ms");
    const auto is_waiting = [&] {
      return cli({"saga", "list", "--key", key}).output.find("awaiting_signal") != std::string::npos;
    };
    ASSERT_TRUE(eventually(is_waiting, 20ms));
  }
  int decide(const std::string& key, const std::string& body) {
    return cli({"saga", "signal", "approval", "decision", "--key", key, "--body", body}).exit_code;
  }
  // Kills the process that runs the sagas as code, and starts another one.
  void restart_worker() {
    if (GetParam() == "code") worker_.start();
  }

  static constexpr const char* piano = R"({"customer": "ada", "item": "piano", "total_cents": 450000})";
  const vow::testing::TemporaryDirectory directory_;
  Backend backend_;
  Cluster cluster_{directory_.path(), backend_.node_flags()};
  Process worker_{{.args = {VOW_SAGA_WORKER},
                   .environment = {{"VOW_ENDPOINTS", cluster_.addresses()}},
                   .log = directory_.path() + "/worker.log"}};
  std::string responses_;
};

TEST_P(SagaExamples, Trip) {
  EXPECT_THAT(start("trip", "t-1", R"({"customer": "ada/1", "city": "Oslo"})"),
              AllOf(HasSubstr("State: completed"), HasSubstr(R"(Result: {"hotel":"h-1","flight":"f-1"})")));
  EXPECT_THAT(backend_.take_requests(),
              ElementsAre(R"(POST /bookings {"city":"Oslo"})", R"(POST /tickets {"to":"Oslo"})",
                          R"(POST /accounts/ada%2F1/charges {"hotel_cents":12000,"flight_cents":9000})"));

  // The flight times out, and its compensation overtakes it.
  EXPECT_THAT(start("trip", "t-2", R"({"customer": "ada", "city": "Atlantis"})"),
              HasSubstr("State: compensated"));
  EXPECT_THAT(backend_.take_requests(),
              ElementsAre(R"(POST /bookings {"city":"Atlantis"})", R"(POST /tickets {"to":"Atlantis"})",
                          "DELETE /tickets/by-key/ID%2Fflight", "DELETE /bookings/h-1"));

  EXPECT_THAT(start("trip", "t-3", R"({"customer": "broke", "city": "Oslo"})"),
              AllOf(HasSubstr("State: compensated"), HasSubstr("step pay refused")));
  EXPECT_THAT(backend_.take_requests(),
              ElementsAre(HasSubstr("/bookings"), HasSubstr("/tickets"), HasSubstr("/charges"),
                          "DELETE /tickets/by-key/ID%2Fflight", "DELETE /bookings/h-1"));
}

TEST_P(SagaExamples, Order) {
  const std::string authorize = R"(POST /accounts/ada/authorizations {"amount_cents":300})";
  const std::string tea = R"({"customer": "ada", "item": "tea", "total_cents": 300})";
  EXPECT_THAT(start("order", "o-1", tea), HasSubstr(R"(Result: {"payment":"p-1"})"));
  EXPECT_THAT(start("order", "o-1", tea),
              AllOf(HasSubstr("already started"), HasSubstr(R"({"payment":"p-1"})")));
  EXPECT_THAT(backend_.take_requests(), ElementsAre(authorize, R"(POST /reservations {"item":"tea"})",
                                                    R"(POST /captures {"authorization":"a-1"})",
                                                    R"(POST /confirmations {"to":"ada"})"));

  EXPECT_THAT(start("order", "o-2", R"({"customer": "ada", "item": "unicorn", "total_cents": 300})"),
              AllOf(HasSubstr("State: compensated"), HasSubstr("step reserve refused")));
  EXPECT_THAT(backend_.take_requests(), ElementsAre(authorize, R"(POST /reservations {"item":"unicorn"})",
                                                    "DELETE /authorizations/a-1"));
}

TEST_P(SagaExamples, Approval) {
  EXPECT_THAT(start("approval", "small", R"({"customer": "ada", "item": "tea", "total_cents": 300})"),
              HasSubstr("State: completed"));
  EXPECT_THAT(backend_.take_requests(), ElementsAre(R"(POST /reservations {"item":"tea"})",
                                                    R"(POST /accounts/ada/charges {"amount_cents":300})"));

  const std::string reserve = R"(POST /reservations {"item":"piano"})";
  const std::string ask = R"(POST /approval-requests {"saga":"ID"})";
  start_and_await_signal("approved");
  EXPECT_THAT(backend_.take_requests(), ElementsAre(reserve, ask));
  restart_worker();
  EXPECT_EQ(decide("approved", R"({"approved": true})"), 0);
  EXPECT_THAT(start("approval", "approved", piano),
              AllOf(HasSubstr(R"(Result: {"payment":"p-1"})"), ContainsRegex("decision +completed")));
  EXPECT_THAT(backend_.take_requests(), ElementsAre(R"(POST /accounts/ada/charges {"amount_cents":450000})"));
  EXPECT_EQ(decide("approved", R"({"approved": false})"), 2);

  start_and_await_signal("declined");
  EXPECT_EQ(decide("declined", R"({"approved": false})"), 0);
  EXPECT_THAT(start("approval", "declined", piano), HasSubstr("State: compensated"));
  EXPECT_THAT(backend_.take_requests(),
              ElementsAre(reserve, ask, "DELETE /reservations/by-key/ID%2Freserve"));
}

INSTANTIATE_TEST_SUITE_P(Forms, SagaExamples,
                         ::testing::Values(std::string("definition"), std::string("code")),
                         [](const auto& form) { return form.param; });

}  // namespace
}  // namespace vow::demo
