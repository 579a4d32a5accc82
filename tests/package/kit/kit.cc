// Uses the test kit: a service crashes after preparing a branch, and its successor recovers the branch.
//
//   kit DIRECTORY
#include <cstdio>
#include <string>

#include <sqlite3.h>
#include <vow/client.h>
#include <vow/sqlite.h>
#include <vow/testing.h>

namespace {

void execute(sqlite3* db, const char* statement) { sqlite3_exec(db, statement, nullptr, nullptr, nullptr); }

void create_database(const std::string& path) {
  sqlite3* db = nullptr;
  sqlite3_open(path.c_str(), &db);
  execute(db, "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
  sqlite3_close(db);
}

bool crashes_after_prepare(vow::testing::cluster& cluster, const std::string& accounts_path,
                           const std::string& savings_path) {
  vow::client client(cluster.options("bank"));
  vow::sqlite::resource accounts(client, "accounts", accounts_path);
  vow::sqlite::resource savings(client, "savings", savings_path);
  cluster.crash_after(vow::testing::step::prepare);
  try {
    client.run("open", [&](vow::tx& tx) {
      execute(accounts.enlist(tx), "INSERT INTO account VALUES(1, 10)");
      execute(savings.enlist(tx), "INSERT INTO account VALUES(1, 10)");
    });
  } catch (const vow::testing::crashed& crash) {
    return crash.at == vow::testing::step::prepare;
  }
  return false;
}

}  // namespace

int main(int, char** arguments) {
  const std::string accounts_path = std::string(arguments[1]) + "/accounts.db";
  const std::string savings_path = std::string(arguments[1]) + "/savings.db";
  create_database(accounts_path);
  create_database(savings_path);
  vow::testing::cluster cluster;
  if (!crashes_after_prepare(cluster, accounts_path, savings_path)) return 1;
  vow::client successor(cluster.options("bank"));
  vow::sqlite::resource accounts(successor, "accounts", accounts_path);
  vow::sqlite::resource savings(successor, "savings", savings_path);
  cluster.settle();
  std::puts("kit: ok");
}
