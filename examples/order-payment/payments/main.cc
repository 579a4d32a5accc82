// The payments service: the account balance of each customer, in cents.
//
//   PUT /accounts/ada  {"balance": 100}                creates or replaces an account
//   GET /accounts/ada                                  returns the account
//   POST /charges      {"owner": "ada", "amount": 6}   charges the account in the caller's transaction
//
// Each charge also publishes a message, which `vow agent` delivers. With SQLite, this process delivers it.
//
// Environment: LISTEN, DATABASE, EVENTS, VOW_ENDPOINTS, VOW_PROCESS, CHARGES (see charger.h).
#include <chrono>
#include <optional>

#include <Poco/Net/HTTPClientSession.h>
#include <Poco/URI.h>
#include <vow/client.h>
#include <vow/poco.h>
#include <vow/relay.h>

#include "client.h"
#include "database/database.h"
#include "http/server.h"
#include "payments/charger.h"
#include "settings.h"

namespace {

using Poco::Net::HTTPResponse;

constexpr const char* schema =
    "CREATE TABLE IF NOT EXISTS account(owner VARCHAR(64) PRIMARY KEY, balance BIGINT NOT NULL, "
    "reserved BIGINT NOT NULL)";

class Payments {
 public:
  Payments(vow::client& client, shop::Database& accounts, shop::Charger& charger)
      : client_(client), accounts_(accounts), charger_(charger) {}

  void put(shop::Request& request, shop::Response& response, const std::string& owner) {
    const shop::Body body(request);
    const std::int64_t balance = body.get_unsigned("balance");
    client_.run("put-account", {.retry = shop::retries}, [&](vow::tx& tx) {
      const auto db = accounts_.enlist(tx);
      db->execute("DELETE FROM account WHERE owner = ?", {owner});
      db->execute("INSERT INTO account(owner, balance, reserved) VALUES (?, ?, 0)", {owner, balance});
    });
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  }

  void get(shop::Request&, shop::Response& response, const std::string& owner) {
    const auto rows = client_.run("get-account", {.retry = shop::retries}, [&](vow::tx& tx) {
      return accounts_.enlist(tx)->query("SELECT balance, reserved FROM account WHERE owner = ?", {owner});
    });
    if (rows.empty()) {
      shop::respond(response, HTTPResponse::HTTP_NOT_FOUND);
      return;
    }

    Poco::JSON::Object body;
    body.set("balance", std::stoll(rows[0][0]));
    body.set("reserved", std::stoll(rows[0][1]));
    shop::respond(response, HTTPResponse::HTTP_OK, body);
  }

  void charge(shop::Request& request, shop::Response& response, const std::string&) {
    const shop::Body body(request);
    const std::string owner = body.get_string("owner");
    const std::int64_t amount = body.get_unsigned("amount");
    response.setContentType("application/json");
    vow::poco::serve(client_, "charge", request, response, [&](vow::tx& tx) {
      charger_.charge(tx, owner, amount);
      return shop::to_json(body.json());
    });
  }

 private:
  vow::client& client_;
  shop::Database& accounts_;
  shop::Charger& charger_;
};

// Posts a message as a CloudEvent, with only the attributes that are required. Throws unless it is accepted.
void post_event(const Poco::URI& url, const vow::message& message) {
  Poco::Net::HTTPRequest request("POST", url.getPath(), Poco::Net::HTTPRequest::HTTP_1_1);
  request.set("ce-specversion", "1.0");
  request.set("ce-id", message.id);
  request.set("ce-type", message.topic);
  request.set("ce-source", "/vow/payments-db");
  request.setContentType("application/json");
  request.setContentLength64(std::ssize(message.payload));

  Poco::Net::HTTPClientSession session(url.getHost(), url.getPort());
  session.setTimeout(Poco::Timespan(5, 0));
  session.sendRequest(request) << message.payload;

  HTTPResponse response;
  session.receiveResponse(response);
  if (response.getStatus() / 100 != 2) throw std::runtime_error("the response was " + response.getReason());
}

std::vector<vow::route> event_routes() {
  const Poco::URI url(shop::setting("EVENTS", "http://127.0.0.1:7503/events"));
  return {
      {.topics = shop::payment_topic, .sink = vow::make_sink("couriers", std::bind_front(post_event, url))}};
}

}  // namespace

int main() {
  return shop::run_service([] {
    vow::client_options options = shop::client_options();
    options.lease_ttl = std::chrono::seconds(3);  // after a crash, the relay waits this long for its old lock
    vow::client client(options);

    const std::string url = shop::setting("DATABASE", "sqlite:payments.db");
    const auto accounts = shop::open_database(client, "payments-db", url, schema);
    const auto charger = shop::make_charger(shop::setting("CHARGES", "xa"), *accounts);
    Payments payments(client, *accounts, *charger);

    // No other process may write to an SQLite database, so `vow agent` cannot serve it.
    std::optional<vow::relay> relay;
    if (url.starts_with("sqlite:")) relay.emplace(accounts->resource(), event_routes());

    shop::Routes routes;
    routes.add("PUT", "/accounts/", std::bind_front(&Payments::put, &payments));
    routes.add("GET", "/accounts/", std::bind_front(&Payments::get, &payments));
    routes.add("POST", "/charges", std::bind_front(&Payments::charge, &payments));
    shop::serve_until_stopped("payments", shop::setting("LISTEN", "127.0.0.1:7502"), routes);
  });
}
