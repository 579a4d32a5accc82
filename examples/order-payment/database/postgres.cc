#include <pqxx/pqxx>
#include <vow/postgres.h>

#include "database/database.h"

namespace shop {
namespace {

// Replaces the placeholders ? with $1, $2 and so on.
std::string number_placeholders(const std::string& sql) {
  std::string text;
  int count = 0;
  for (const char c : sql) {
    if (c == '?') {
      ++count;
      text += '$' + std::to_string(count);
    } else {
      text += c;
    }
  }
  return text;
}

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
  pqxx::result run(const std::string& sql, const Values& values) {
    std::vector<std::string> texts;
    for (const Value& value : values) {
      const auto* const number = std::get_if<std::int64_t>(&value);
      texts.push_back(number != nullptr ? std::to_string(*number) : std::get<std::string>(value));
    }

#if PQXX_VERSION_MAJOR * 100 + PQXX_VERSION_MINOR < 710
    return transaction_.exec_params(number_placeholders(sql), pqxx::prepare::make_dynamic_params(texts));
#else
    pqxx::params parameters;
    for (const std::string& text : texts) parameters.append(text);
    return transaction_.exec(number_placeholders(sql), parameters);
#endif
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
  vow::resource& resource() override { return resource_; }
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
