// An application that links the SDK: commits a purchase across two databases, and catches the library's exceptions.
//
//   shop DIRECTORY     the coordinator's address comes from the environment
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <typeinfo>

#include <sqlite3.h>
#include <vow/client.h>
#include <vow/sqlite.h>

void use_own_libraries();  // in own_libraries/

namespace {

void expect(bool condition, const char* description) {
  if (condition) return;
  std::fprintf(stderr, "shop: assertion failed: %s\n", description);
  std::exit(1);
}

void execute(sqlite3* db, const std::string& statement) {
  char* message = nullptr;
  if (sqlite3_exec(db, statement.c_str(), nullptr, nullptr, &message) == SQLITE_OK) return;
  std::fprintf(stderr, "shop: %s: %s\n", statement.c_str(), message);
  std::exit(1);
}

// A database with one row, which is read through a plain SQLite connection.
class StockDatabase {
 public:
  explicit StockDatabase(std::string path) : path_(std::move(path)) {
    execute_directly(
        "CREATE TABLE stock(item TEXT PRIMARY KEY, quantity INTEGER); INSERT INTO stock VALUES('tea', 10)");
  }
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] int quantity() const {
    sqlite3* db = open();
    sqlite3_stmt* query = nullptr;
    expect(sqlite3_prepare_v2(db, "SELECT quantity FROM stock", -1, &query, nullptr) == SQLITE_OK,
           "the query is valid");
    expect(sqlite3_step(query) == SQLITE_ROW, "the row exists");
    const int quantity = sqlite3_column_int(query, 0);
    sqlite3_finalize(query);
    sqlite3_close(db);
    return quantity;
  }

 private:
  [[nodiscard]] sqlite3* open() const {
    sqlite3* db = nullptr;
    expect(sqlite3_open(path_.c_str(), &db) == SQLITE_OK, "the database opens");
    return db;
  }
  void execute_directly(const std::string& statement) const {
    sqlite3* db = open();
    execute(db, statement);
    sqlite3_close(db);
  }

  std::string path_;
};

void buy(vow::tx& tx, vow::sqlite::resource& from, int count) {
  execute(from.enlist(tx), "UPDATE stock SET quantity = quantity - " + std::to_string(count));
}

// An exception must have the same dynamic type inside and outside the library.
void check_exception_types(vow::client& client, const std::string& path) {
  try {
    const vow::sqlite::resource nameless(client, "", path);
    expect(false, "a resource without a name is rejected");
  } catch (const std::exception& exception) {
    expect(typeid(exception) == typeid(vow::misuse), "the exception is a vow::misuse");
    const auto* const error = dynamic_cast<const vow::error*>(&exception);
    expect(error != nullptr && error->code().starts_with("VOW-"), "the exception has a code");
  }
}

}  // namespace

int main(int, char** arguments) {
  const std::string directory = arguments[1];
  const StockDatabase east_db(directory + "/east.db");
  const StockDatabase west_db(directory + "/west.db");
  vow::client client;
  vow::sqlite::resource east(client, "east", east_db.path());
  vow::sqlite::resource west(client, "west", west_db.path());

  const auto xid = client.run("buy", [&](vow::tx& tx) {
    buy(tx, east, 1);
    buy(tx, west, 2);
    return tx.xid();
  });
  expect(client.wait_for_outcome(xid, std::chrono::seconds(10)) == vow::outcome::committed,
         "the purchase is committed");
  expect(east_db.quantity() == 9 && west_db.quantity() == 8, "both databases are updated");

#ifdef SHOP_HAS_OWN_LIBRARIES
  use_own_libraries();
#endif

  // The application's exceptions pass through the library unchanged.
  const auto result = client.try_run("cancelled purchase", {.retry = vow::retry::never()}, [&](vow::tx& tx) {
    buy(tx, east, 5);
    throw vow::rolled_back({.code = "SHOP-1", .message = "too expensive", .remedy = "", .xid = tx.xid()});
  });
  expect(!result && result.error().code() == "SHOP-1", "try_run returns the body's exception");
  expect(east_db.quantity() == 9, "the purchase is rolled back");

  check_exception_types(client, east_db.path());
  std::puts("shop: ok");
}
