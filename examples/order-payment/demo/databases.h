// Creates the shop's databases and reads them with plain SQL, bypassing the services.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace vow::demo {

struct Sums {
  static constexpr const char* stock_sql = "SELECT COALESCE(SUM(quantity), 0) FROM item";
  static constexpr const char* balance_sql = "SELECT COALESCE(SUM(balance + reserved), 0) FROM account";
  static constexpr const char* sold_sql = "SELECT COALESCE(SUM(quantity), 0) FROM purchase";
  static constexpr const char* revenue_sql = "SELECT COALESCE(SUM(amount), 0) FROM purchase";

  std::int64_t stock = 0;    // units in the inventory
  std::int64_t balance = 0;  // sum of all accounts, in cents
  std::int64_t sold = 0;     // units in all orders
  std::int64_t revenue = 0;
};

struct Totals : Sums {
  std::int64_t invoiced = 0;       // sum of all invoices, in cents
  std::int64_t points = 0;         // sum of all rewards
  std::set<std::string> orders;    // order ids
  std::set<std::string> invoices;  // their order ids
};

class Databases {
 public:
  virtual ~Databases() = default;

  // Return URLs as the services and `vow audit` accept them.
  [[nodiscard]] const std::string& inventory() const { return urls_.at(0); }
  [[nodiscard]] const std::string& payments() const { return urls_.at(1); }
  [[nodiscard]] const std::string& orders() const { return urls_.at(2); }
  [[nodiscard]] const std::string& loyalty() const { return urls_.at(3); }  // only together with billing
  [[nodiscard]] const std::vector<std::string>& urls() const { return urls_; }
  // Returns the URL of the billing database, or an empty string. It has none of Vow's tables, so urls() omits it.
  [[nodiscard]] const std::string& billing() const { return billing_; }

  // Both read one database after the other, so their results are exact only while no order is running.
  [[nodiscard]] Sums sums() const;
  [[nodiscard]] Totals totals() const;
  [[nodiscard]] std::int64_t settled_amount() const;
  // Returns the number of messages in the outbox of the payments service.
  [[nodiscard]] std::int64_t undelivered_messages() const;
  // Returns whether a transaction locks the row of an existing account, which must be on PostgreSQL or MySQL.
  [[nodiscard]] bool is_account_locked(const std::string& owner) const;
  // Returns the number of prepared transactions on the PostgreSQL server.
  [[nodiscard]] std::int64_t prepared_on_postgres() const;
  // Returns the xids for which Seata's client has undo records in the billing database.
  [[nodiscard]] std::vector<std::string> xids_in_undo_log() const;

 protected:
  std::vector<std::string> urls_;
  std::string billing_;
};

// Creates databases of `kind`: "sqlite", "postgres", "mariadb", "mysql", or "mixed" for one each of the first
// three. Billing and loyalty always use PostgreSQL. The returned object owns any servers that it starts.
[[nodiscard]] std::unique_ptr<Databases> make_databases(const std::string& kind, const std::string& dir,
                                                        bool with_billing);

// Returns the shell command that runs `sql` with the database's own client.
[[nodiscard]] std::string shell_command(const std::string& url, const std::string& sql);

}  // namespace vow::demo
