// Creates the shop's three databases and reads them with plain SQL, bypassing the services.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace vow::demo {

struct Totals {
  std::int64_t stock = 0;    // units in the inventory
  std::int64_t balance = 0;  // sum of all accounts, in cents
  std::int64_t sold = 0;     // units in all orders
  std::int64_t revenue = 0;
  std::set<std::string> orders;  // order ids
};

class Databases {
 public:
  virtual ~Databases() = default;

  // Return URLs as the services and `vow audit` accept them.
  [[nodiscard]] const std::string& inventory() const { return urls_.at(0); }
  [[nodiscard]] const std::string& payments() const { return urls_.at(1); }
  [[nodiscard]] const std::string& orders() const { return urls_.at(2); }
  [[nodiscard]] const std::vector<std::string>& urls() const { return urls_; }

  [[nodiscard]] Totals totals() const;
  [[nodiscard]] std::int64_t settled_amount() const;

 protected:
  std::vector<std::string> urls_;
};

// Creates databases of `kind`: "sqlite", "postgres", "mariadb", "mysql", or "mixed" for one each of the first
// three. The returned object owns any servers that it starts.
[[nodiscard]] std::unique_ptr<Databases> make_databases(const std::string& kind, const std::string& dir);

// Returns the shell command that runs `sql` with the database's own client.
[[nodiscard]] std::string shell_command(const std::string& url, const std::string& sql);

}  // namespace vow::demo
