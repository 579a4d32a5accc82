// The nightly settlement job: records the revenue since the previous settlement. Run two instances for
// availability. The one that holds the lock "settlement" is active, and the other is a standby.
//
// Environment: DATABASE (the orders database), INTERVAL_MS, LEASE_MS, VOW_ENDPOINTS, VOW_PROCESS.
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <string>

#include <vow/client.h>

#include "client.h"
#include "database/database.h"
#include "settings.h"

namespace {

using std::chrono::milliseconds;

constexpr const char* schema =
    "CREATE TABLE IF NOT EXISTS settlement(amount BIGINT NOT NULL, token BIGINT NOT NULL)";

void log_line(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }

std::int64_t query_integer(shop::Connection& db, const std::string& sql) {
  return std::stoll(db.query(sql, {})[0][0]);
}

// Runs until vow::lock_lost is thrown. The settled total is cached, which is correct only while no other
// process settles; the fence guarantees that.
void settle_nightly(vow::client& client, shop::Database& orders, const vow::lock& lock,
                    milliseconds interval) {
  std::int64_t settled = client.run("read-settled", {.retry = shop::retries}, [&](vow::tx& tx) {
    orders.resource().fence(tx, lock);
    return query_integer(*orders.enlist(tx), "SELECT COALESCE(SUM(amount), 0) FROM settlement");
  });

  while (true) {
    const std::int64_t due = client.run("settle", {.retry = shop::retries}, [&](vow::tx& tx) {
      orders.resource().fence(tx, lock);
      const auto db = orders.enlist(tx);
      const std::int64_t amount =
          query_integer(*db, "SELECT COALESCE(SUM(amount), 0) FROM purchase") - settled;
      db->execute("INSERT INTO settlement(amount, token) VALUES (?, ?)",
                  {amount, static_cast<std::int64_t>(lock.token())});
      return amount;
    });
    settled += due;
    log_line("settled " + std::to_string(due) + " cents");

    // Sleep until the next settlement, or until the lock is lost.
    std::mutex mutex;
    std::unique_lock guard(mutex);
    std::condition_variable_any().wait_for(guard, lock.lost(), interval, [] { return false; });
  }
}

}  // namespace

int main() try {
  vow::client_options options = shop::client_options();
  options.lease_ttl = milliseconds(std::stoll(shop::setting("LEASE_MS", "10000")));
  const milliseconds interval(std::stoll(shop::setting("INTERVAL_MS", "86400000")));

  vow::client client(options);
  const auto orders =
      shop::open_database(client, "orders-db", shop::setting("DATABASE", "sqlite:orders.db"), schema);

  while (true) {
    try {
      log_line("waiting for the lock");
      settle_nightly(client, *orders, client.lock("settlement", {.wait = milliseconds::max()}), interval);
    } catch (const vow::lock_lost& error) {
      log_line(error.what());
    }
  }
} catch (const std::exception& error) {
  log_line(error.what());
  return 1;
}
