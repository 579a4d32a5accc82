// Writes a transaction's effect to each kind of database in each branch mode.
#pragma once

#include <filesystem>
#include <fstream>
#include <memory>
#include <stdexcept>
#include <string>

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::sdk {

struct PlaceOptions {
  std::string database;   // "postgres", "mysql" or "sqlite"
  std::string mode;       // "xa", "tcc" or "hooks"
  std::string address;    // connection string, socket path or file path
  std::string schema;     // MariaDB database name
  std::string directory;  // holds the effects of the hooks mode
  std::string resource;
};

class Place {
 public:
  virtual ~Place() = default;
  // Writes the effect with the given number as part of `txn`.
  virtual void leave(tx& in, int number) = 0;
};

// Returns a hooks action that uses files as its external effect. Each hook is idempotent.
inline action effect_outside(resource& on, const std::string& directory) {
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
  return on.hooks("effect", prepare, commit, rollback);
}

// `Resource` is an adapter's resource type. `Run` executes a statement on the handle that enlist() returns
// and actions receive.
template <class Resource, class Run>
class PlaceIn final : public Place {
 public:
  PlaceIn(std::unique_ptr<Resource> on, const PlaceOptions& how, Run run)
      : on_(std::move(on)), run_(run), is_xa_(how.mode == "xa") {
    const auto saying = [run](const std::string& before, const std::string& after) {
      return [=](auto&& db, const branch_info&, std::string& number) { run(db, before + number + after); };
    };
    if (how.mode == "tcc") {
      action_ = std::make_unique<action>(
          on_->tcc("effect", saying("INSERT INTO effect (number, state) VALUES (", ", 'tried')"),
                   saying("UPDATE effect SET state = 'done' WHERE number = ", ""),
                   saying("DELETE FROM effect WHERE number = ", "")));
    } else if (how.mode == "hooks") {
      action_ = std::make_unique<action>(effect_outside(*on_, how.directory));
    }
  }
  void leave(tx& in, int number) override {
    const std::string text = std::to_string(number);
    if (is_xa_) {
      run_(on_->enlist(in), "INSERT INTO effect (number, state) VALUES (" + text + ", 'done')");
    } else {
      (*action_)(in, text);
    }
  }

 private:
  const std::unique_ptr<Resource> on_;
  const Run run_;
  const bool is_xa_;
  std::unique_ptr<action> action_;
};

inline std::unique_ptr<Place> open_place(client& of, const PlaceOptions& how) {
  const auto make = [&]<class Resource, class Run>(std::unique_ptr<Resource> on, Run run) {
    return std::make_unique<PlaceIn<Resource, Run>>(std::move(on), how, run);
  };
  if (how.database == "postgres") {
    const auto connect = [dsn = how.address] { return std::make_unique<pqxx::connection>(dsn); };
    postgres::options options;
    options.allow_forgetful_server = true;  // these tests do not simulate power loss
    return make(std::make_unique<postgres::resource>(of, how.resource, connect, options),
                [](pqxx::transaction_base& db, const std::string& sql) { db.exec(sql); });
  }
  if (how.database == "mysql") {
    mysql::parameters where;
    where.socket = how.address;
    where.user = "root";
    where.database = how.schema;
    return make(std::make_unique<mysql::resource>(of, how.resource, mysql::connect_to(where)),
                [](MYSQL* db, const std::string& sql) { mysql::run(db, sql); });
  }
  return make(std::make_unique<sqlite::resource>(of, how.resource, how.address),
              [](sqlite3* db, const std::string& sql) { sqlite::run(db, sql); });
}

}  // namespace vow::sdk
