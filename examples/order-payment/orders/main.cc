// The orders service. Placing an order deducts stock, charges the customer and records the order, atomically.
//
//   POST /orders  {"id": "o-17", "customer": "ada", "item": "tea", "quantity": 2, "deliver_to": "Oslo"}
//     201       the order was placed
//     200       the order already exists (the request is idempotent)
//     402, 409  insufficient funds, or out of stock; nothing changed
//     503       temporarily unavailable; nothing changed
//     202       the outcome is not known yet: poll GET /orders/o-17, or retry
//   GET /orders/o-17
//
// An order with `deliver_to` is also delivered. Delivery takes too long for a transaction, so it is a saga
// that starts when the order commits: reserve a courier, record the courier in the order, and email the
// customer. If the courier cannot be recorded, the reservation is cancelled.
//
// Environment: LISTEN, DATABASE, INVENTORY, PAYMENTS, COURIERS, ORDER_TIMEOUT_S, VOW_ENDPOINTS, VOW_PROCESS.
#include <optional>

#include <Poco/Net/HTTPClientSession.h>
#include <Poco/URI.h>
#include <vow/client.h>
#include <vow/poco.h>

#include "client.h"
#include "database/database.h"
#include "http/server.h"
#include "settings.h"

namespace {

using Poco::Net::HTTPRequest;
using Poco::Net::HTTPResponse;

constexpr const char* tables =
    "CREATE TABLE IF NOT EXISTS purchase(id VARCHAR(64) PRIMARY KEY, customer VARCHAR(64) NOT NULL, "
    "item VARCHAR(64) NOT NULL, quantity BIGINT NOT NULL, amount BIGINT NOT NULL, courier VARCHAR(64))";

// Returns the definition of the delivery saga. `couriers` is the base URL of the couriers service.
std::string delivery_by(const std::string& couriers) {
  return R"({"name": "delivery", "steps": [
    {"name": "courier", "call": "POST )" +
         couriers + R"(/reservations", "compensate": "POST )" + couriers +
         R"(/cancellations", "input": "$.input"},
    {"name": "assign", "call": "orders-db/assign-courier",
     "input": ["$.input.order", "$.input.to", "$.steps.courier.courier"], "pivot": true},
    {"name": "mail", "call": "POST )" +
         couriers + R"(/mails",
     "input": {"order": "$.input.order", "to": "$.input.customer", "courier": "$.steps.courier.courier"}}]})";
}

// HTTP client for another service of the shop.
class Service {
 public:
  explicit Service(const std::string& url) : url_(url) {}

  // Calls the service within `tx`. On failure, throws an exception from which client::run() decides whether
  // to retry.
  Poco::JSON::Object::Ptr post(vow::tx& tx, const std::string& path, const Poco::JSON::Object& body) const {
    Poco::Net::HTTPClientSession session(url_.getHost(), url_.getPort());
    session.setTimeout(Poco::Timespan(5, 0));
    const HTTPRequest request(HTTPRequest::HTTP_POST, path, HTTPRequest::HTTP_1_1);
    const auto answer = vow::poco::send(tx, session, request, shop::text_of(body));
    return Poco::JSON::Parser().parse(answer.body).extract<Poco::JSON::Object::Ptr>();
  }

 private:
  const Poco::URI url_;
};

struct Order {
  std::string id;
  std::string customer;
  std::string item;
  std::int64_t pieces = 0;
  std::int64_t coins = 0;
  bool is_new = true;
  std::string deliver_to{};  // empty if the customer picks the order up
  std::string courier{};     // set by the delivery saga

  [[nodiscard]] static Order of(const shop::Body& body) {
    return {.id = body.text("id"),
            .customer = body.text("customer"),
            .item = body.text("item"),
            .pieces = body.count("quantity"),
            .deliver_to = body.json().optValue<std::string>("deliver_to", "")};
  }
  [[nodiscard]] Poco::JSON::Object json() const {
    Poco::JSON::Object body;
    body.set("id", id);
    body.set("customer", customer);
    body.set("item", item);
    body.set("quantity", pieces);
    body.set("amount", coins);
    if (!courier.empty()) body.set("courier", courier);
    return body;
  }
};

class Orders {
 public:
  Orders(vow::client& client, shop::Database& purchases, Service inventory, Service payments,
         std::string delivery, vow::run_options how)
      : client_(client),
        purchases_(purchases),
        inventory_(std::move(inventory)),
        payments_(std::move(payments)),
        delivery_(std::move(delivery)),
        how_(std::move(how)) {
    purchases_.saga_step("assign-courier", &Orders::note_delivery, &Orders::forget_delivery);
  }

  void post(shop::Request& request, shop::Response& response, const std::string&) {
    const Order wanted = Order::of(shop::Body(request));
    try {
      const Order booked = client_.run("place-order", how_, [&](vow::tx& tx) { return place(tx, wanted); });
      shop::answer(response, booked.is_new ? HTTPResponse::HTTP_CREATED : HTTPResponse::HTTP_OK,
                   booked.json());
    } catch (const vow::poco::bad_status& why) {
      const bool is_refused = why.status() == HTTPResponse::HTTP_PAYMENT_REQUIRED ||
                              (why.status() == HTTPResponse::HTTP_CONFLICT && !why.retryable());
      const shop::Status status = is_refused ? why.status() : HTTPResponse::HTTP_SERVICE_UNAVAILABLE;
      answer_not_done(response, status, why, vow::poco::statement_in(why.got().response, why.got().body).why);
    } catch (const vow::outcome_unknown& why) {
      answer_not_done(response, HTTPResponse::HTTP_ACCEPTED, why, why.what());
    } catch (const vow::error& why) {
      answer_not_done(response, HTTPResponse::HTTP_SERVICE_UNAVAILABLE, why, why.what());
    }
  }

  void get(shop::Request&, shop::Response& response, const std::string& id) {
    const auto found = client_.run("get-order", [&](vow::tx& tx) { return find(*purchases_.in(tx), id); });
    if (!found) return shop::answer(response, HTTPResponse::HTTP_NOT_FOUND);
    shop::answer(response, HTTPResponse::HTTP_OK, found->json());
  }

 private:
  // Calls the other services before writing, so that a rejection leaves nothing to roll back here.
  Order place(vow::tx& tx, Order order) {
    if (const auto before = find(*purchases_.in(tx), order.id)) return *before;
    Poco::JSON::Object taking;
    taking.set("item", order.item);
    taking.set("quantity", order.pieces);
    order.coins = inventory_.post(tx, "/allocations", taking)->getValue<std::int64_t>("amount");
    Poco::JSON::Object charge;
    charge.set("owner", order.customer);
    charge.set("amount", order.coins);
    (void)payments_.post(tx, "/charges", charge);
    purchases_.in(tx)->change(
        "INSERT INTO purchase(id, customer, item, quantity, amount) VALUES (?, ?, ?, ?, ?)",
        {order.id, order.customer, order.item, order.pieces, order.coins});
    if (!order.deliver_to.empty()) {
      Poco::JSON::Object delivery;
      delivery.set("order", order.id);
      delivery.set("to", order.deliver_to);
      delivery.set("customer", order.customer);
      tx.then(delivery_, shop::text_of(delivery));
    }
    return order;
  }

  static void note_delivery(shop::Statements& db, const vow::branch_info& about, std::string&) {
    const auto input = Poco::JSON::Parser().parse(about.input).extract<Poco::JSON::Array::Ptr>();
    if (input->getElement<std::string>(1) == "nowhere") throw vow::refused("invalid delivery address");
    const std::string id = input->getElement<std::string>(0);
    if (db.change("UPDATE purchase SET courier = ? WHERE id = ?", {input->getElement<std::string>(2), id}) ==
        0)
      throw std::runtime_error("unknown order " + id);
  }
  static void forget_delivery(shop::Statements& db, const vow::branch_info& about, std::string&) {
    const auto input = Poco::JSON::Parser().parse(about.input).extract<Poco::JSON::Array::Ptr>();
    db.change("UPDATE purchase SET courier = NULL WHERE id = ?", {input->getElement<std::string>(0)});
  }

  [[nodiscard]] static std::optional<Order> find(shop::Statements& in, const std::string& id) {
    const auto rows = in.ask(
        "SELECT customer, item, quantity, amount, COALESCE(courier, '') FROM purchase WHERE id = ?", {id});
    if (rows.empty()) return std::nullopt;
    return Order{id,    rows[0][0], rows[0][1], std::stoll(rows[0][2]), std::stoll(rows[0][3]),
                 false, "",         rows[0][4]};
  }

  static void answer_not_done(shop::Response& response, shop::Status status, const vow::error& why,
                              const std::string& detail) {
    Poco::JSON::Object problem;
    problem.set("code", why.code());
    problem.set("detail", detail);
    problem.set("xid", why.xid());
    shop::answer(response, status, problem);
  }

  vow::client& client_;
  shop::Database& purchases_;
  const Service inventory_;
  const Service payments_;
  const std::string delivery_;  // saga definition
  const vow::run_options how_;
};

}  // namespace

int main() {
  return shop::run_service([] {
    vow::client client(shop::client_options());
    const auto purchases =
        shop::open_database(client, "orders-db", shop::setting("DATABASE", "sqlite:orders.db"), tables);
    const auto timeout = std::chrono::seconds(std::stoi(shop::setting("ORDER_TIMEOUT_S", "10")));
    Orders orders(client, *purchases, Service(shop::setting("INVENTORY", "http://127.0.0.1:7501")),
                  Service(shop::setting("PAYMENTS", "http://127.0.0.1:7502")),
                  delivery_by(shop::setting("COURIERS", "http://127.0.0.1:7503")), {.timeout = timeout});
    shop::Routes routes;
    routes.add("POST", "/orders", std::bind_front(&Orders::post, &orders));
    routes.add("GET", "/orders/", std::bind_front(&Orders::get, &orders));
    shop::serve_until_stopped("orders", shop::setting("LISTEN", "127.0.0.1:7500"), routes);
  });
}
