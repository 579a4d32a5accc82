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
// customer. If the courier cannot be recorded, the reservation is cancelled. With `"needs_approval": true`,
// the saga is a function that also waits for a person:
// `vow saga signal SAGA approval --body '{"approved": true}'`.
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

constexpr const char* schema =
    "CREATE TABLE IF NOT EXISTS purchase(id VARCHAR(64) PRIMARY KEY, customer VARCHAR(64) NOT NULL, "
    "item VARCHAR(64) NOT NULL, quantity BIGINT NOT NULL, amount BIGINT NOT NULL, "
    "deliver_to TEXT NOT NULL, courier VARCHAR(64))";

// Returns the definition of the delivery saga. `couriers` is the base URL of the couriers service.
std::string delivery_saga(const std::string& couriers) {
  return R"({"name": "delivery", "steps": [
    {"name": "courier", "call": "POST )" +
         couriers + R"(/reservations", "compensate": "POST )" + couriers +
         R"(/cancellations", "input": "$.input"},
    {"name": "assign", "call": "orders-db/assign-courier",
     "input": {"order": "$.input.order", "to": "$.input.to", "courier": "$.steps.courier.courier"}, "pivot": true},
    {"name": "mail", "call": "POST )" +
         couriers + R"(/mails",
     "input": {"order": "$.input.order", "to": "$.input.customer", "courier": "$.steps.courier.courier"}}]})";
}

// Returns the same saga as code, with a wait for approval. Any instance of this service can resume it.
vow::saga_function approved_delivery_saga(const std::string& couriers) {
  return [couriers](vow::saga& s, const std::string& input) {
    const auto parse = [](const std::string& json) {
      return Poco::JSON::Parser().parse(json).extract<Poco::JSON::Object::Ptr>();
    };

    std::string reservation = s.step("courier", {.call = "POST " + couriers + "/reservations",
                                                 .input = input,
                                                 .compensate = "POST " + couriers + "/cancellations"});

    const auto approval = parse(s.wait_for("approval"));
    if (!approval->get("approved").extract<bool>()) throw vow::refused("the delivery was declined");

    auto delivery = parse(input);
    delivery->set("courier", parse(reservation)->get("courier"));
    s.step("assign", {.call = "orders-db/assign-courier", .input = shop::to_json(*delivery), .pivot = true});
    delivery->set("to", delivery->get("customer"));
    s.step("mail", {.call = "POST " + couriers + "/mails", .input = shop::to_json(*delivery)});
    return reservation;
  };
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
    HTTPRequest request(HTTPRequest::HTTP_POST, path, HTTPRequest::HTTP_1_1);
    request.setContentType("application/json");
    const auto response = vow::poco::send(tx, session, request, shop::to_json(body));
    return Poco::JSON::Parser().parse(response.body).extract<Poco::JSON::Object::Ptr>();
  }

 private:
  const Poco::URI url_;
};

struct Order {
  std::string id;
  std::string customer;
  std::string item;
  std::int64_t quantity = 0;
  std::int64_t amount = 0;
  bool is_new = true;
  std::string deliver_to{};  // empty if the customer picks the order up
  std::string courier{};     // set by the delivery saga
  bool needs_approval = false;

  [[nodiscard]] static Order from_json(const shop::Body& body) {
    return {.id = body.get_string("id"),
            .customer = body.get_string("customer"),
            .item = body.get_string("item"),
            .quantity = body.get_unsigned("quantity"),
            .deliver_to = body.json().optValue<std::string>("deliver_to", ""),
            .needs_approval = body.json().optValue("needs_approval", false)};
  }
  [[nodiscard]] Poco::JSON::Object json() const {
    Poco::JSON::Object body;
    body.set("id", id);
    body.set("customer", customer);
    body.set("item", item);
    body.set("quantity", quantity);
    body.set("amount", amount);
    if (!courier.empty()) body.set("courier", courier);
    return body;
  }
};

class Orders {
 public:
  Orders(vow::client& client, shop::Database& purchases, Service inventory, Service payments,
         std::string delivery, vow::run_options options)
      : client_(client),
        purchases_(purchases),
        inventory_(std::move(inventory)),
        payments_(std::move(payments)),
        delivery_(std::move(delivery)),
        options_(std::move(options)) {
    purchases_.saga_step("assign-courier", &Orders::assign_courier, &Orders::unassign_courier);
  }

  void post(shop::Request& request, shop::Response& response, const std::string&) {
    const Order order = Order::from_json(shop::Body(request));
    try {
      const Order placed =
          client_.run("place-order", options_, [&](vow::tx& tx) { return place(tx, order); });
      shop::respond(response, placed.is_new ? HTTPResponse::HTTP_CREATED : HTTPResponse::HTTP_OK,
                    placed.json());
    } catch (const vow::poco::bad_status& error) {
      const bool is_rejected = error.status() == HTTPResponse::HTTP_PAYMENT_REQUIRED ||
                               (error.status() == HTTPResponse::HTTP_CONFLICT && !error.retryable());
      const shop::Status status = is_rejected ? error.status() : HTTPResponse::HTTP_SERVICE_UNAVAILABLE;
      respond_error(response, status, error,
                    vow::poco::parse_error_response(error.response().head, error.response().body).message);
    } catch (const vow::outcome_unknown& error) {
      respond_error(response, HTTPResponse::HTTP_ACCEPTED, error, error.what());
    } catch (const vow::error& error) {
      respond_error(response, HTTPResponse::HTTP_SERVICE_UNAVAILABLE, error, error.what());
    }
  }

  void get(shop::Request&, shop::Response& response, const std::string& id) {
    const auto found = client_.run("get-order", {.retry = shop::retries},
                                   [&](vow::tx& tx) { return find(*purchases_.enlist(tx), id); });
    if (!found) {
      shop::respond(response, HTTPResponse::HTTP_NOT_FOUND);
      return;
    }
    shop::respond(response, HTTPResponse::HTTP_OK, found->json());
  }

 private:
  // Calls the other services before writing, so that a rejection leaves nothing to roll back here.
  Order place(vow::tx& tx, Order order) {
    if (const auto existing = find(*purchases_.enlist(tx), order.id)) return *existing;

    Poco::JSON::Object allocation;
    allocation.set("item", order.item);
    allocation.set("quantity", order.quantity);
    order.amount = inventory_.post(tx, "/allocations", allocation)->getValue<std::int64_t>("amount");

    Poco::JSON::Object charge;
    charge.set("owner", order.customer);
    charge.set("amount", order.amount);
    (void)payments_.post(tx, "/charges", charge);

    // The address shows which orders need a delivery, in case a restore of the cluster loses their sagas.
    purchases_.enlist(tx)->execute(
        "INSERT INTO purchase(id, customer, item, quantity, amount, deliver_to) VALUES (?, ?, ?, ?, ?, ?)",
        {order.id, order.customer, order.item, order.quantity, order.amount, order.deliver_to});

    if (!order.deliver_to.empty()) {
      Poco::JSON::Object delivery;
      delivery.set("order", order.id);
      delivery.set("to", order.deliver_to);
      delivery.set("customer", order.customer);
      tx.start_saga(order.needs_approval ? "approved-delivery" : delivery_, shop::to_json(delivery),
                    {.labels = {{"order", order.id}}});
    }
    return order;
  }

  static void assign_courier(shop::Connection& db, const vow::branch_info& step, std::string&) {
    const auto input = Poco::JSON::Parser().parse(step.input).extract<Poco::JSON::Object::Ptr>();
    if (input->getValue<std::string>("to") == "nowhere") throw vow::refused("invalid delivery address");

    const std::string id = input->getValue<std::string>("order");
    const std::size_t updated = db.execute("UPDATE purchase SET courier = ? WHERE id = ?",
                                           {input->getValue<std::string>("courier"), id});
    if (updated == 0) throw std::runtime_error("unknown order " + id);
  }
  static void unassign_courier(shop::Connection& db, const vow::branch_info& step, std::string&) {
    const auto input = Poco::JSON::Parser().parse(step.input).extract<Poco::JSON::Object::Ptr>();
    db.execute("UPDATE purchase SET courier = NULL WHERE id = ?", {input->getValue<std::string>("order")});
  }

  [[nodiscard]] static std::optional<Order> find(shop::Connection& db, const std::string& id) {
    const auto rows = db.query(
        "SELECT customer, item, quantity, amount, COALESCE(courier, '') FROM purchase WHERE id = ?", {id});
    if (rows.empty()) return std::nullopt;

    const auto& row = rows[0];
    return Order{.id = id,
                 .customer = row[0],
                 .item = row[1],
                 .quantity = std::stoll(row[2]),
                 .amount = std::stoll(row[3]),
                 .is_new = false,
                 .courier = row[4]};
  }

  static void respond_error(shop::Response& response, shop::Status status, const vow::error& error,
                            const std::string& detail) {
    Poco::JSON::Object body;
    body.set("code", error.code());
    body.set("detail", detail);
    body.set("xid", error.xid());
    shop::respond(response, status, body);
  }

  vow::client& client_;
  shop::Database& purchases_;
  const Service inventory_;
  const Service payments_;
  const std::string delivery_;  // saga definition
  const vow::run_options options_;
};

}  // namespace

int main() {
  return shop::run_service([] {
    vow::client client(shop::client_options());
    const auto purchases =
        shop::open_database(client, "orders-db", shop::setting("DATABASE", "sqlite:orders.db"), schema);

    const auto timeout = std::chrono::seconds(std::stoi(shop::setting("ORDER_TIMEOUT_S", "10")));
    const std::string couriers = shop::setting("COURIERS", "http://127.0.0.1:7503");
    const auto approved_delivery = client.define_saga("approved-delivery", approved_delivery_saga(couriers));
    Orders orders(client, *purchases, Service(shop::setting("INVENTORY", "http://127.0.0.1:7501")),
                  Service(shop::setting("PAYMENTS", "http://127.0.0.1:7502")), delivery_saga(couriers),
                  {.timeout = timeout, .retry = shop::retries});

    shop::Routes routes;
    routes.add("POST", "/orders", std::bind_front(&Orders::post, &orders));
    routes.add("GET", "/orders/", std::bind_front(&Orders::get, &orders));
    shop::serve_until_stopped("orders", shop::setting("LISTEN", "127.0.0.1:7500"), routes);
  });
}
