// Two ways to charge an account within a transaction.
//
//   xa             a prepared database transaction: the account stays locked until the transaction finishes
//   reservations   try-confirm-cancel: the amount is reserved immediately, then captured or released, so
//                  other transactions can charge the account in the meantime
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <vow/client.h>

#include "database/database.h"

namespace shop {

// The topic of the message that each charge publishes: {"owner": "ada", "amount": 6}, with the owner as its key.
inline constexpr const char* payment_topic = "payment-received";

class Charger {
 public:
  virtual ~Charger() = default;
  // Throws vow::poco::http_error if the balance is insufficient.
  virtual void charge(vow::tx& tx, const std::string& owner, std::int64_t amount) = 0;
};

[[nodiscard]] std::unique_ptr<Charger> make_charger(const std::string& mode, Database& accounts);

}  // namespace shop
