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

constexpr const char* tables =
    "CREATE TABLE IF NOT EXISTS settlement(amount BIGINT NOT NULL, token BIGINT NOT NULL)";

void say(const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }

std::int64_t coins_in(shop::Statements& db, const std::string& table) {
  return std::stoll(db.ask("SELECT COALESCE(SUM(amount), 0) FROM " + table, {})[0][0]);
}

// Runs until vow::lock_lost is thrown. The settled total is cached, which is correct only while no other
// process settles; the fence guarantees that.
void settle_nightly(vow::client& client, shop::Database& orders, const vow::lock& held, milliseconds night) {
  std::int64_t settled = client.run("read-settled", [&](vow::tx& tx) {
    orders.fence(tx, held);
    return coins_in(*orders.in(tx), "settlement");
  });
  while (true) {
    const std::int64_t due = client.run("settle", [&](vow::tx& tx) {
      orders.fence(tx, held);
      const auto db = orders.in(tx);
      const std::int64_t coins = coins_in(*db, "purchase") - settled;
      db->change("INSERT INTO settlement(amount, token) VALUES (?, ?)",
                 {coins, static_cast<std::int64_t>(held.token())});
      return coins;
    });
    settled += due;
    say("settled " + std::to_string(due) + " cents");
    std::mutex mutex;
    std::unique_lock asleep(mutex);
    std::condition_variable_any().wait_for(asleep, held.lost(), night, [] { return false; });
  }
}

}  // namespace

int main() try {
  vow::client_options options = shop::client_options();
  options.lease = milliseconds(std::stoll(shop::setting("LEASE_MS", "10000")));
  const milliseconds night(std::stoll(shop::setting("INTERVAL_MS", "86400000")));
  vow::client client(options);
  const auto orders =
      shop::open_database(client, "orders-db", shop::setting("DATABASE", "sqlite:orders.db"), tables);
  while (true) {
    try {
      say("waiting for the lock");
      settle_nightly(client, *orders, client.lock("settlement", {.wait = milliseconds::max()}), night);
    } catch (const vow::lock_lost& why) {
      say(why.what());
    }
  }
} catch (const std::exception& why) {
  say(why.what());
  return 1;
}
