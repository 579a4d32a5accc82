// The inventory service: the stock level and unit price of each item.
//
//   PUT /items/tea     {"quantity": 10, "price_cents": 3}   creates or replaces an item
//   GET /items/tea                                          returns the item
//   POST /allocations  {"item": "tea", "quantity": 2}       deducts stock in the caller's transaction
//
// Environment: LISTEN, DATABASE, VOW_ENDPOINTS, VOW_PROCESS.
#include <vow/client.h>
#include <vow/poco.h>

#include "client.h"
#include "database/database.h"
#include "http/server.h"
#include "settings.h"

namespace {

using Poco::Net::HTTPResponse;

constexpr const char* schema =
    "CREATE TABLE IF NOT EXISTS item(name VARCHAR(64) PRIMARY KEY, quantity BIGINT NOT NULL, "
    "price_cents BIGINT NOT NULL)";

class Inventory {
 public:
  Inventory(vow::client& client, shop::Database& items) : client_(client), items_(items) {}

  void put(shop::Request& request, shop::Response& response, const std::string& name) {
    const shop::Body body(request);
    const std::int64_t quantity = body.get_unsigned("quantity");
    const std::int64_t price_cents = body.get_unsigned("price_cents");

    client_.run("put-item", {.retry = shop::retries}, [&](vow::tx& tx) {
      const auto db = items_.enlist(tx);
      db->execute("DELETE FROM item WHERE name = ?", {name});
      db->execute("INSERT INTO item(name, quantity, price_cents) VALUES (?, ?, ?)",
                  {name, quantity, price_cents});
    });
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  }

  void get(shop::Request&, shop::Response& response, const std::string& name) {
    const auto rows = client_.run("get-item", {.retry = shop::retries}, [&](vow::tx& tx) {
      return items_.enlist(tx)->query("SELECT quantity, price_cents FROM item WHERE name = ?", {name});
    });
    if (rows.empty()) {
      shop::respond(response, HTTPResponse::HTTP_NOT_FOUND);
      return;
    }

    Poco::JSON::Object body;
    body.set("quantity", std::stoll(rows[0][0]));
    body.set("price_cents", std::stoll(rows[0][1]));
    shop::respond(response, HTTPResponse::HTTP_OK, body);
  }

  void allocate(shop::Request& request, shop::Response& response, const std::string&) {
    const shop::Body body(request);
    const std::string item = body.get_string("item");
    const std::int64_t quantity = body.get_unsigned("quantity");

    response.setContentType("application/json");
    vow::poco::serve(client_, "allocate-stock", request, response, [&](vow::tx& tx) {
      const auto db = items_.enlist(tx);
      const std::size_t updated =
          db->execute("UPDATE item SET quantity = quantity - ? WHERE name = ? AND quantity >= ?",
                      {quantity, item, quantity});
      if (updated == 0) throw vow::poco::http_error(HTTPResponse::HTTP_CONFLICT, item + " is out of stock");

      const auto rows = db->query("SELECT price_cents FROM item WHERE name = ?", {item});
      Poco::JSON::Object result;
      result.set("amount", quantity * std::stoll(rows.at(0).at(0)));
      return shop::to_json(result);
    });
  }

 private:
  vow::client& client_;
  shop::Database& items_;
};

}  // namespace

int main() {
  return shop::run_service([] {
    vow::client client(shop::client_options());
    const auto items =
        shop::open_database(client, "inventory-db", shop::setting("DATABASE", "sqlite:inventory.db"), schema);
    Inventory inventory(client, *items);

    shop::Routes routes;
    routes.add("PUT", "/items/", std::bind_front(&Inventory::put, &inventory));
    routes.add("GET", "/items/", std::bind_front(&Inventory::get, &inventory));
    routes.add("POST", "/allocations", std::bind_front(&Inventory::allocate, &inventory));
    shop::serve_until_stopped("inventory", shop::setting("LISTEN", "127.0.0.1:7501"), routes);
  });
}
