// A minimal SQL interface over SQLite, PostgreSQL and MariaDB, selected by URL. Statements use ? as the
// parameter placeholder.
//
// This layer exists only so that the example runs on every supported database. A real service would use the
// connection returned by vow::postgres::resource::enlist() or its equivalent directly.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <vow/action.h>
#include <vow/client.h>
#include <vow/resource.h>
#include <vow/sql.h>

namespace shop {

using Value = std::variant<std::int64_t, std::string>;
using Values = std::vector<Value>;
using Rows = std::vector<std::vector<std::string>>;

// A connection bound to one transaction. Valid only until the transaction's function returns.
class Connection {
 public:
  virtual ~Connection() = default;
  // Returns the number of affected rows.
  virtual std::size_t execute(const std::string& sql, const Values& values) = 0;
  virtual Rows query(const std::string& sql, const Values& values) = 0;
};

// Thread-safe.
class Database {
 public:
  virtual ~Database() = default;

  // Enlists this database in `tx`. The statements commit or roll back with the transaction.
  [[nodiscard]] virtual std::unique_ptr<Connection> enlist(vow::tx& tx) = 0;
  // Returns the resource, for the calls that are the same on every database, such as fence() and publish().
  [[nodiscard]] virtual vow::resource& resource() = 0;

  // Registers a try-confirm-cancel action, which holds no row locks for the duration of the transaction:
  // `try_step` commits immediately, and `confirm` or `cancel` runs once the outcome is known. Both receive
  // the `payload` left by `try_step`.
  using Step = std::function<void(Connection& db, const vow::branch_info& branch, std::string& payload)>;
  [[nodiscard]] virtual vow::action tcc(const std::string& name, Step try_step, Step confirm,
                                        Step cancel) = 0;
  // Registers a saga step, which saga definitions refer to as "<database name>/<name>".
  virtual void saga_step(const std::string& name, Step work, Step compensate) = 0;
};

// Opens a database, registers it as the resource `name`, and executes `schema`. Example URLs:
//
//   sqlite:/var/lib/shop/orders.db
//   postgresql://user:password@host:5432/orders
//   mysql://user:password@host:3306/orders
[[nodiscard]] std::unique_ptr<Database> open_database(vow::client& client, const std::string& name,
                                                      const std::string& url, const std::string& schema);

// Conversions for vow::mysql::execute() and vow::sqlite::execute(). NULL becomes an empty string.
[[nodiscard]] std::vector<vow::sql::parameter> to_parameters(const Values& values);
[[nodiscard]] Rows to_rows(const vow::sql::query_result& result);

// The backends of open_database().
[[nodiscard]] std::unique_ptr<Database> open_sqlite(vow::client& client, const std::string& name,
                                                    const std::string& path, const std::string& schema);
[[nodiscard]] std::unique_ptr<Database> open_postgres(vow::client& client, const std::string& name,
                                                      const std::string& url, const std::string& schema);
[[nodiscard]] std::unique_ptr<Database> open_mysql(vow::client& client, const std::string& name,
                                                   const std::string& url, const std::string& schema);

}  // namespace shop
