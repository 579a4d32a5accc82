#include <stdexcept>

#include <vow/sqlite.h>

#include "database/database.h"

namespace shop {
namespace {

void create_tables(const std::string& path, const std::string& schema) {
  sqlite3* file = nullptr;
  int result = sqlite3_open(path.c_str(), &file);
  if (result == SQLITE_OK) result = sqlite3_busy_timeout(file, 10'000);
  if (result == SQLITE_OK) result = sqlite3_exec(file, schema.c_str(), nullptr, nullptr, nullptr);

  const std::string error = sqlite3_errmsg(file);
  sqlite3_close(file);
  if (result != SQLITE_OK) throw std::runtime_error(path + ": " + error);
}

class SqliteConnection final : public Connection {
 public:
  explicit SqliteConnection(sqlite3* connection) : connection_(connection) {}

  std::size_t execute(const std::string& sql, const Values& values) override {
    return vow::sqlite::execute(connection_, sql, to_parameters(values)).affected_rows;
  }
  Rows query(const std::string& sql, const Values& values) override {
    return to_rows(vow::sqlite::execute(connection_, sql, to_parameters(values)));
  }

 private:
  sqlite3* connection_;
};

class SqliteDatabase final : public Database {
 public:
  SqliteDatabase(vow::client& client, const std::string& name, const std::string& path)
      : resource_(client, name, path) {}

  std::unique_ptr<Connection> enlist(vow::tx& tx) override {
    return std::make_unique<SqliteConnection>(resource_.enlist(tx));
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
  static vow::sqlite::resource::step adapt(Step step) {
    return [step = std::move(step)](sqlite3* db, const vow::branch_info& branch, std::string& payload) {
      SqliteConnection connection(db);
      step(connection, branch, payload);
    };
  }

  vow::sqlite::resource resource_;
};

}  // namespace

// Creates the tables first: a branch cannot execute DDL, and afterwards the resource must be this process's
// only connection to the file.
std::unique_ptr<Database> open_sqlite(vow::client& client, const std::string& name, const std::string& path,
                                      const std::string& schema) {
  create_tables(path, schema);
  return std::make_unique<SqliteDatabase>(client, name, path);
}

}  // namespace shop
