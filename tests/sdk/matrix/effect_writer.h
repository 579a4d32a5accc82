// Writes a transaction's effect to each kind of database in each branch mode.
#pragma once

#include <filesystem>
#include <fstream>
#include <memory>
#include <stdexcept>
#include <string>

#include "tests/support/service_user.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::sdk {

struct WriterOptions {
  std::string database;   // "postgres", "mysql" or "sqlite"
  std::string mode;       // "xa", "tcc" or "hooks"
  std::string address;    // connection string, socket path or file path
  std::string schema;     // MariaDB database name
  std::string directory;  // holds the effects of the hooks mode
  std::string resource;
};

class EffectWriter {
 public:
  virtual ~EffectWriter() = default;
  // Writes the effect with the given number as part of `txn`.
  virtual void write(tx& txn, int number) = 0;
};

// Returns a hooks action that uses files as its external effect. Each hook is idempotent.
inline action file_action(resource& target, const std::string& directory) {
  const auto file = [directory](const std::string& number, const char* state) {
    return std::filesystem::path(directory) / (number + state);
  };
  const auto prepare = [file](const branch_info&, std::string& number) {
    std::ofstream(file(number, ".tried"));
  };
  const auto commit = [file](const branch_info&, std::string& number) {
    if (std::filesystem::exists(file(number, ".tried")))
      std::filesystem::rename(file(number, ".tried"), file(number, ".done"));
  };
  const auto rollback = [file](const branch_info&, std::string& number) {
    std::filesystem::remove(file(number, ".tried"));
  };
  return target.hooks("effect", prepare, commit, rollback);
}

// `Resource` is an adapter's resource type. `Run` executes a statement on the handle that enlist() returns
// and actions receive.
template <class Resource, class Run>
class DatabaseWriter final : public EffectWriter {
 public:
  DatabaseWriter(std::unique_ptr<Resource> target, const WriterOptions& config, Run run)
      : target_(std::move(target)), run_(run), is_xa_(config.mode == "xa") {
    const auto statement = [run](const std::string& prefix, const std::string& suffix) {
      return [=](auto&& db, const branch_info&, std::string& number) { run(db, prefix + number + suffix); };
    };
    if (config.mode == "tcc") {
      action_ = std::make_unique<action>(
          target_->tcc("effect", statement("INSERT INTO effect (number, state) VALUES (", ", 'tried')"),
                       statement("UPDATE effect SET state = 'done' WHERE number = ", ""),
                       statement("DELETE FROM effect WHERE number = ", "")));
    } else if (config.mode == "hooks") {
      action_ = std::make_unique<action>(file_action(*target_, config.directory));
    }
  }
  void write(tx& txn, int number) override {
    const std::string text = std::to_string(number);
    if (is_xa_) {
      run_(target_->enlist(txn), "INSERT INTO effect (number, state) VALUES (" + text + ", 'done')");
    } else {
      (*action_)(txn, text);
    }
  }

 private:
  const std::unique_ptr<Resource> target_;
  const Run run_;
  const bool is_xa_;
  std::unique_ptr<action> action_;
};

inline std::unique_ptr<EffectWriter> open_writer(client& owner, const WriterOptions& config) {
  const auto make = [&]<class Resource, class Run>(std::unique_ptr<Resource> target, Run run) {
    return std::make_unique<DatabaseWriter<Resource, Run>>(std::move(target), config, run);
  };
  if (config.database == "postgres") {
    const auto connect = [dsn = config.address] { return std::make_unique<pqxx::connection>(dsn); };
    postgres::options options;
    options.allow_non_durable = true;  // these tests do not simulate power loss
    return make(std::make_unique<postgres::resource>(owner, config.resource, connect, options),
                [](pqxx::transaction_base& db, const std::string& sql) { db.exec(sql); });
  }
  if (config.database == "mysql") {
    mysql::parameters params;
    params.socket = config.address;
    params.user = testing::service_user;
    params.database = config.schema;
    return make(std::make_unique<mysql::resource>(owner, config.resource, mysql::connect_to(params)),
                [](MYSQL* db, const std::string& sql) { mysql::run(db, sql); });
  }
  return make(std::make_unique<sqlite::resource>(owner, config.resource, config.address),
              [](sqlite3* db, const std::string& sql) { sqlite::run(db, sql); });
}

}  // namespace vow::sdk
