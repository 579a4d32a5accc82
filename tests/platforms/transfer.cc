// Exercises the parts of vow/postgres.h that depend on the version of libpqxx. Commits exactly one transfer between two
// databases, and prints its xid.
//
//   transfer EAST_URL WEST_URL     the coordinator's address comes from the environment
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include <vow/client.h>
#include <vow/postgres.h>

namespace {

void expect(bool condition, const std::string& description) {
  if (condition) return;
  std::fprintf(stderr, "transfer: assertion failed: %s\n", description.c_str());
  std::exit(1);
}

template <class Exception>
bool throws(auto function) {
  try {
    function();
    return false;
  } catch (const Exception&) {
    return true;
  }
}

void deposit(pqxx::dbtransaction& db, int amount) {
  db.exec("update account set balance = balance + " + db.quote(amount));
}

std::string raise_error(const std::string& sqlstate) {
  return "do $$ begin raise sqlstate '" + sqlstate + "'; end $$";
}

// The SDK classifies errors by their SQLSTATE, which libpqxx omits from some exceptions.
void check_errors(const std::string& url) {
  const auto driver = std::make_shared<pqxx::connection>(url);
  const vow::postgres::connection adapter(driver);
  const auto error_of = [&](const std::string& statement) {
    try {
      pqxx::nontransaction(*driver).exec(statement);
      return vow::sql::error_info{};
    } catch (const std::exception& thrown) {
      return adapter.describe_error(thrown);
    }
  };

  for (const std::string sqlstate : {"0A000", "23505", "40000", "40001", "40003", "40P01", "42501", "42704",
                                     "53000", "53100", "53200", "55P03"})
    expect(error_of(raise_error(sqlstate)).sqlstate == sqlstate, "the adapter reports SQLSTATE " + sqlstate);
  expect(error_of("select pg_terminate_backend(pg_backend_pid())").connection_lost,
         "the adapter reports a lost connection");
}

}  // namespace

int main(int, char** arguments) {
  check_errors(arguments[1]);

  vow::client client;
  vow::postgres::resource east(client, "east",
                               [=] { return std::make_unique<pqxx::connection>(arguments[1]); });
  vow::postgres::resource west(client, "west",
                               [=] { return std::make_unique<pqxx::connection>(arguments[2]); });
  const auto transfer = [&](vow::tx& tx, int amount) {
    deposit(west.enlist(tx), amount);
    deposit(east.enlist(tx), -amount);
  };

  // These transactions must leave no trace.
  const auto overdraw = [&](vow::tx& tx) { transfer(tx, 1000); };
  const auto commit_early = [&](vow::tx& tx) {
    transfer(tx, 1);
    west.enlist(tx).commit();
  };
  expect(throws<pqxx::check_violation>([&] { client.run("overdraw", overdraw); }), "an overdraft fails");
  expect(throws<pqxx::usage_error>([&] { client.run("commit-early", commit_early); }),
         "a branch cannot commit itself");

  // This one commits at its second attempt, without the work of its subtransaction.
  int attempts = 0;
  const std::string xid = client.run("transfer", [&](vow::tx& tx) {
    transfer(tx, 30);
    if (++attempts == 1) east.enlist(tx).exec(raise_error("40001"));
    pqxx::subtransaction abandoned(west.enlist(tx));
    deposit(abandoned, 5);
    return tx.xid();
  });
  expect(client.wait_for_outcome(xid, std::chrono::seconds(30)) == vow::outcome::committed,
         "the transfer is committed");
  std::puts(xid.c_str());
}
