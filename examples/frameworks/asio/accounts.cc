#include "accounts.h"

#include <Poco/Environment.h>
#include <Poco/URI.h>
#include <vow/mysql.h>
#include <vow/postgres.h>

namespace bank {
namespace {

std::chrono::seconds retention() {
  return std::chrono::seconds(std::stoi(Poco::Environment::get("RETENTION_SECONDS", "3600")));
}

class PostgresAccounts final : public Accounts {
 public:
  PostgresAccounts(vow::client& client, const std::string& name, const std::string& url)
      : resource_(client, name, [url] { return std::make_unique<pqxx::connection>(url); },
                  {.retention = retention()}) {}

  bool deposit(vow::tx& tx, const Credit& credit) override {
    const pqxx::result updated =
        execute(tx, "UPDATE account SET balance_cents = balance_cents + $1 WHERE id = $2",
                credit.amount_cents, credit.account);
    if (updated.affected_rows() == 0) return false;

    insert_entry(tx, credit);
    return true;
  }

  void open(vow::tx& tx, const Credit& credit) override {
    execute(tx, "INSERT INTO account (id, balance_cents) VALUES ($1, $2)", credit.account,
            credit.amount_cents);
    insert_entry(tx, credit);
  }

  std::optional<std::int64_t> balance(vow::tx& tx, std::int64_t account) override {
    const pqxx::result rows = execute(tx, "SELECT balance_cents FROM account WHERE id = $1", account);
    if (rows.empty()) return std::nullopt;
    return rows[0][0].as<std::int64_t>();
  }

 private:
  void insert_entry(vow::tx& tx, const Credit& credit) {
    execute(tx, "INSERT INTO entry (transfer, account_id, amount_cents) VALUES ($1, $2, $3)", credit.transfer,
            credit.account, credit.amount_cents);
  }

  template <class... Arguments>
  pqxx::result execute(vow::tx& tx, const std::string& sql, const Arguments&... arguments) {
#if PQXX_VERSION_MAJOR * 100 + PQXX_VERSION_MINOR < 710
    return resource_.enlist(tx).exec_params(sql, arguments...);
#else
    return resource_.enlist(tx).exec(sql, pqxx::params(arguments...));
#endif
  }

  vow::postgres::resource resource_;
};

class MysqlAccounts final : public Accounts {
 public:
  MysqlAccounts(vow::client& client, const std::string& name, const vow::mysql::parameters& parameters)
      : resource_(client, name, vow::mysql::connect_to(parameters), {.retention = retention()}) {}

  bool deposit(vow::tx& tx, const Credit& credit) override {
    const auto updated = vow::mysql::execute(
        resource_.enlist(tx), "UPDATE account SET balance_cents = balance_cents + ? WHERE id = ?",
        credit.amount_cents, credit.account);
    // MySQL counts only the rows that have changed, so a deposit of 0 affects none.
    if (updated.affected_rows == 0 && !balance(tx, credit.account)) return false;

    insert_entry(tx, credit);
    return true;
  }

  void open(vow::tx& tx, const Credit& credit) override {
    vow::mysql::execute(resource_.enlist(tx), "INSERT INTO account (id, balance_cents) VALUES (?, ?)",
                        credit.account, credit.amount_cents);
    insert_entry(tx, credit);
  }

  std::optional<std::int64_t> balance(vow::tx& tx, std::int64_t account) override {
    const auto result =
        vow::mysql::execute(resource_.enlist(tx), "SELECT balance_cents FROM account WHERE id = ?", account);
    if (result.rows.empty()) return std::nullopt;
    return std::stoll(result.rows[0][0].value());
  }

 private:
  void insert_entry(vow::tx& tx, const Credit& credit) {
    vow::mysql::execute(resource_.enlist(tx),
                        "INSERT INTO entry (transfer, account_id, amount_cents) VALUES (?, ?, ?)",
                        credit.transfer, credit.account, credit.amount_cents);
  }

  vow::mysql::resource resource_;
};

vow::mysql::parameters mysql_parameters(const Poco::URI& url) {
  const std::string& login = url.getUserInfo();
  const std::size_t colon = login.find(':');

  vow::mysql::parameters parameters;
  parameters.host = url.getHost();
  if (url.getPort() != 0) parameters.port = url.getPort();
  parameters.user = login.substr(0, colon);
  if (colon != std::string::npos) parameters.password = login.substr(colon + 1);
  parameters.database = url.getPath().substr(1);
  return parameters;
}

}  // namespace

std::unique_ptr<Accounts> connect(vow::client& client, const std::string& name, const std::string& url) {
  if (!url.starts_with("mysql://")) return std::make_unique<PostgresAccounts>(client, name, url);
  return std::make_unique<MysqlAccounts>(client, name, mysql_parameters(Poco::URI(url)));
}

}  // namespace bank
