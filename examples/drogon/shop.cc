// A shop on Drogon with one event loop. POST /orders begins a transaction and calls POST /payments, which joins it.
//
//   shop ORDERS_DB ACCOUNTS_DB PORT
#include <iostream>

#include <drogon/drogon.h>
#include <vow/service.h>
#include <vow/sqlite.h>

#include "awaiters.h"

namespace shop {
namespace {

using drogon::HttpRequestPtr;
using drogon::HttpResponsePtr;

HttpResponsePtr make_response(int status, const std::string& text) {
  const HttpResponsePtr response = drogon::HttpResponse::newHttpResponse();
  response->setStatusCode(static_cast<drogon::HttpStatusCode>(status));
  response->setContentTypeCode(drogon::CT_TEXT_PLAIN);
  response->setBody(text);
  return response;
}

class Shop {
 public:
  Shop(const std::string& orders_path, const std::string& accounts_path, const std::string& payments_url)
      : orders_(client_, "orders", orders_path),
        accounts_(client_, "accounts", accounts_path),
        payments_(drogon::HttpClient::newHttpClient(payments_url)) {}

  drogon::Task<HttpResponsePtr> place_order(HttpRequestPtr request) {
    const int price_cents = std::stoi(request->getParameter("price_cents"));
    const auto work = [&](vow::tx& tx) {
      const auto inserted = vow::sqlite::execute(orders_.enlist(tx),
                                                 "INSERT INTO orders (price_cents) VALUES (?)", price_cents);
      call_payments(tx, price_cents);
      return inserted.last_insert_id;
    };

    const std::uint64_t id = co_await async_run(client_, "place-order", options_, work);
    co_return make_response(201, "order " + std::to_string(id) + "\n");
  }

  drogon::Task<HttpResponsePtr> pay(HttpRequestPtr request) {
    const int price_cents = std::stoi(request->getParameter("price_cents"));
    const vow::headers context(request->headers().begin(), request->headers().end());
    const auto work = [&](vow::tx& tx) {
      const auto updated = vow::sqlite::execute(
          accounts_.enlist(tx),
          "UPDATE account SET balance_cents = balance_cents - ?1 WHERE balance_cents >= ?1", price_cents);
      if (updated.affected_rows == 0) throw vow::service::http_error(402, "insufficient funds");
    };

    const vow::reply reply = co_await async_serve(client_, "pay", context, options_, work);
    const HttpResponsePtr response = make_response(200, reply.body);
    for (const auto& [name, value] : reply.headers) response->addHeader(name, value);
    co_return response;
  }

 private:
  // Runs on a thread of Vow's client, so it may wait for the event loop to send the request.
  void call_payments(vow::tx& tx, int price_cents) {
    vow::call call = tx.call("payments");
    const HttpRequestPtr request = drogon::HttpRequest::newHttpRequest();
    request->setMethod(drogon::Post);
    request->setPath("/payments");
    request->setParameter("price_cents", std::to_string(price_cents));
    for (const auto& [name, value] : call.headers()) request->addHeader(name, value);

    const auto [result, response] = payments_->sendRequest(request, /*timeout=*/30);
    if (result != drogon::ReqResult::Ok) throw vow::service::http_error(502, "payments did not respond");
    if (response->statusCode() != drogon::k200OK) {
      throw vow::service::http_error(response->statusCode(), std::string(response->body()));
    }
    call.complete(vow::headers(response->headers().begin(), response->headers().end()));
  }

  const vow::run_options options_{.timeout = std::chrono::seconds(30)};
  vow::client client_;
  vow::sqlite::resource orders_;
  vow::sqlite::resource accounts_;
  const drogon::HttpClientPtr payments_;
};

// Responds to the exception of a handler.
void respond_to_failure(const std::exception& failure, const HttpRequestPtr&,
                        std::function<void(const HttpResponsePtr&)>&& respond) {
  if (const auto* rejection = dynamic_cast<const vow::service::http_error*>(&failure)) {
    respond(make_response(rejection->status(), rejection->what()));
  } else if (const auto* error = dynamic_cast<const vow::error*>(&failure)) {
    respond(make_response(vow::service::http_status(*error), error->what()));
  } else {
    LOG_ERROR << failure.what();
    respond(make_response(500, "the request failed"));
  }
}

}  // namespace
}  // namespace shop

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: shop ORDERS_DB ACCOUNTS_DB PORT\n";
    return 2;
  }
  const std::string port = argv[3];
  shop::Shop shop(argv[1], argv[2], "http://127.0.0.1:" + port);

  // Drogon's own signal handlers would destroy the event loop while transactions still await it.
  drogon::app()
      .disableSigtermHandling()
      .setThreadNum(1)
      .addListener("127.0.0.1", static_cast<std::uint16_t>(std::stoi(port)))
      .setExceptionHandler(shop::respond_to_failure)
      .registerHandler("/orders", [&](drogon::HttpRequestPtr request) { return shop.place_order(request); },
                       {drogon::Post})
      .registerHandler("/payments", [&](drogon::HttpRequestPtr request) { return shop.pay(request); },
                       {drogon::Post})
      .run();
}
