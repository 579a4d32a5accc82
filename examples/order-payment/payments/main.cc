// The payments service: the account balance of each customer, in cents.
//
//   PUT /accounts/ada  {"balance": 100}                creates or replaces an account
//   GET /accounts/ada                                  returns the account
//   POST /charges      {"owner": "ada", "amount": 6}   charges the account in the caller's transaction
//
// Environment: LISTEN, DATABASE, VOW_ENDPOINTS, VOW_PROCESS, CHARGES (see charger.h).
#include <vow/client.h>
#include <vow/poco.h>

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
    client_.run("put-account", [&](vow::tx& tx) {
      const auto db = accounts_.enlist(tx);
      db->execute("DELETE FROM account WHERE owner = ?", {owner});
      db->execute("INSERT INTO account(owner, balance, reserved) VALUES (?, ?, 0)", {owner, balance});
    });
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  }

  void get(shop::Request&, shop::Response& response, const std::string& owner) {
    const auto rows = client_.run("get-account", [&](vow::tx& tx) {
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

}  // namespace

int main() {
  return shop::run_service([] {
    vow::client client(shop::client_options());
    const auto accounts =
        shop::open_database(client, "payments-db", shop::setting("DATABASE", "sqlite:payments.db"), schema);
    const auto charger = shop::make_charger(shop::setting("CHARGES", "xa"), *accounts);
    Payments payments(client, *accounts, *charger);

    shop::Routes routes;
    routes.add("PUT", "/accounts/", std::bind_front(&Payments::put, &payments));
    routes.add("GET", "/accounts/", std::bind_front(&Payments::get, &payments));
    routes.add("POST", "/charges", std::bind_front(&Payments::charge, &payments));
    shop::serve_until_stopped("payments", shop::setting("LISTEN", "127.0.0.1:7502"), routes);
  });
}
