#include <pqxx/pqxx>
#include <vow/postgres.h>

#include "database/database.h"

namespace shop {
namespace {

class PostgresConnection final : public Connection {
 public:
  explicit PostgresConnection(pqxx::transaction_base& transaction) : transaction_(transaction) {}

  std::size_t execute(const std::string& sql, const Values& values) override {
    return static_cast<std::size_t>(run(sql, values).affected_rows());
  }
  Rows query(const std::string& sql, const Values& values) override {
    Rows rows;
    for (const auto& row : run(sql, values)) {
      auto& fields = rows.emplace_back();
      for (const auto& field : row) fields.emplace_back(field.is_null() ? "" : field.c_str());
    }
    return rows;
  }

 private:
  // libpqxx 6 cannot bind a variable number of parameters, so the values are quoted and interpolated.
  pqxx::result run(const std::string& sql, const Values& values) {
    std::string text;
    std::size_t next = 0;
    for (const char c : sql) {
      if (c == '?') {
        text += std::visit([&](const auto& value) { return transaction_.quote(value); }, values.at(next));
        ++next;
      } else {
        text += c;
      }
    }
    return transaction_.exec(text);
  }

  pqxx::transaction_base& transaction_;
};

class PostgresDatabase final : public Database {
 public:
  PostgresDatabase(vow::client& client, const std::string& name, const std::string& url)
      : resource_(client, name, [url] { return std::make_unique<pqxx::connection>(url); }) {}

  std::unique_ptr<Connection> enlist(vow::tx& tx) override {
    return std::make_unique<PostgresConnection>(resource_.enlist(tx));
  }
  void fence(vow::tx& tx, const vow::lock& lock) override { resource_.fence(tx, lock); }
  vow::action tcc(const std::string& name, Step try_step, Step confirm, Step cancel) override {
    return resource_.tcc(name, adapt(std::move(try_step)), adapt(std::move(confirm)),
                         adapt(std::move(cancel)));
  }
  void saga_step(const std::string& name, Step work, Step compensate) override {
    resource_.saga_step(name, adapt(std::move(work)), adapt(std::move(compensate)));
  }

 private:
  static vow::postgres::resource::step adapt(Step step) {
    return [step = std::move(step)](pqxx::dbtransaction& db, const vow::branch_info& branch,
                                    std::string& payload) {
      PostgresConnection connection(db);
      step(connection, branch, payload);
    };
  }

  vow::postgres::resource resource_;
};

}  // namespace

std::unique_ptr<Database> open_postgres(vow::client& client, const std::string& name, const std::string& url,
                                        const std::string& schema) {
  {
    pqxx::connection connection(url);
    pqxx::nontransaction(connection).exec(schema);
  }
  return std::make_unique<PostgresDatabase>(client, name, url);
}

}  // namespace shop
