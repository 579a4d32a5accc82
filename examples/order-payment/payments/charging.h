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

class Charging {
 public:
  virtual ~Charging() = default;
  // Throws vow::poco::refusal if the balance is insufficient.
  virtual void charge(vow::tx& tx, const std::string& owner, std::int64_t coins) = 0;
};

[[nodiscard]] std::unique_ptr<Charging> charging_by(const std::string& mode, Database& accounts);

}  // namespace shop
