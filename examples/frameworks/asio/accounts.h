// The bank's database. Every function blocks, and works in the given transaction.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <vow/client.h>

namespace bank {

struct Credit {
  std::string transfer;
  std::int64_t account = 0;
  std::int64_t amount_cents = 0;
};

class Accounts {
 public:
  virtual ~Accounts() = default;

  // Raises a balance. Returns false if the account does not exist.
  virtual bool deposit(vow::tx& tx, const Credit& credit) = 0;
  // Creates an account with the amount as its balance.
  virtual void open(vow::tx& tx, const Credit& credit) = 0;
  // Returns the balance in cents, or nullopt if the account does not exist.
  virtual std::optional<std::int64_t> balance(vow::tx& tx, std::int64_t account) = 0;
};

// Connects to a postgresql:// or mysql:// URL, and registers the database as the resource `name`.
std::unique_ptr<Accounts> connect(vow::client& client, const std::string& name, const std::string& url);

}  // namespace bank
