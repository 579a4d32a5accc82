// A payment service. POST /pay with an order number debits 10 from the account and returns a receipt.
#pragma once

#include <atomic>
#include <functional>
#include <istream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "tests/sdk/propagation/http/payments_db.h"
#include "tests/support/http_service.h"

#include "vow/poco.h"

namespace vow::poco {

class Payments {
 public:
  // Callbacks that run before and after each charge. `index` counts executed requests from 0.
  struct Hooks {
    std::function<void(int index)> before = [](int) {};
    std::function<void(tx&)> after = [](tx&) {};
  };

  Payments(const client_options& options, const DbLocation& location, Hooks hooks)
      : hooks_(std::move(hooks)), client_(options), db_(open_payments_db(client_, location)) {}
  Payments(const client_options& options, const DbLocation& location)
      : Payments(options, location, Hooks()) {}

  [[nodiscard]] std::uint16_t port() const { return service_.port(); }
  [[nodiscard]] int requests() const { return requests_; }
  [[nodiscard]] int charges() const { return charges_; }

 private:
  void handle(testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
    ++requests_;
    const std::string order_no(std::istreambuf_iterator<char>(request.stream()),
                               std::istreambuf_iterator<char>());
    serve(client_, "pay", request, response, [&](tx& txn) {
      hooks_.before(charges_++);
      db_->charge(txn, order_no);
      hooks_.after(txn);
      return "receipt for " + order_no;
    });
  }

  const Hooks hooks_;
  client client_;
  const std::unique_ptr<PaymentsDb> db_;
  std::atomic<int> requests_{0};
  std::atomic<int> charges_{0};
  testing::HttpService service_{[this](auto& request, auto& response) { handle(request, response); }};
};

}  // namespace vow::poco
