#include "examples/order-payment/demo/live_totals.h"

#include <algorithm>

#include <Poco/URI.h>

#include "common/base/strings.h"

#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/sqlite.h"

namespace vow::demo {
namespace {

std::int64_t select_sum(pqxx::dbtransaction& db, const std::string& sql) {
  return db.exec(sql).at(0).at(0).as<std::int64_t>();
}
std::int64_t select_sum(MYSQL* db, const std::string& sql) {
  return std::stoll(mysql::run(db, sql).at(0).at(0));
}
std::int64_t select_sum(sqlite3* db, const std::string& sql) {
  return std::stoll(sqlite::execute(db, sql).rows.at(0).at(0).value());
}

client_options reader_client_options(const std::string& coordinators) {
  client_options options{.process = "live-totals"};
  for (const std::string_view address : split_at(coordinators, ',')) options.endpoints.emplace_back(address);
  return options;
}

}  // namespace

LiveTotals::LiveTotals(const std::string& coordinators, const Databases& databases, const Expected& expected)
    : databases_(databases), expected_(expected), client_(reader_client_options(coordinators)) {}

LiveTotals::Stats LiveTotals::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

LiveTotals::Source LiveTotals::open_source(const std::string& name, const std::string& url) {
  const auto make_source = [](const auto& opened) -> Source {
    return {opened, [opened](vow::snapshot& view, const std::string& sql) {
              return select_sum(opened->read(view), sql);
            }};
  };

  if (url.starts_with("sqlite:")) return make_source(std::make_shared<sqlite::reader>(name, url.substr(7)));
  if (url.starts_with("postgresql:")) {
    const auto connect = [url] { return std::make_shared<pqxx::connection>(url); };
    return make_source(std::make_shared<postgres::reader>(name, connect));
  }

  const Poco::URI uri(url);
  mysql::parameters server;
  server.port = uri.getPort();
  server.user = uri.getUserInfo();
  server.database = uri.getPath().substr(1);
  return make_source(std::make_shared<mysql::reader>(name, mysql::connect_to(server)));
}

void LiveTotals::check_until(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    try {
      check_snapshot(stop);
      check_plain_read();
    } catch (const std::exception& cause) {
      // No snapshot opens while a killed service leaves a commit unfinished, or the cluster has no leader.
      const std::lock_guard lock(mutex_);
      stats_.error = cause.what();
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

void LiveTotals::check_snapshot(const std::stop_token& stop) {
  reader_list readers{*inventory_.reader, *orders_.reader};
  if (expected_.cents) readers.emplace_back(*payments_.reader);

  // The cluster may not know the resource of a service that has been killed.
  const snapshot_options options{.timeout = std::chrono::seconds(2), .allow_unknown = true, .stop = stop};
  std::chrono::milliseconds paused{0};
  const Sums sums = client_.snapshot(readers, options, [&](vow::snapshot& view) {
    paused = view.paused();
    return Sums{.stock = inventory_.query(view, Sums::stock_sql),
                .balance = expected_.cents ? payments_.query(view, Sums::balance_sql) : 0,
                .sold = orders_.query(view, Sums::sold_sql),
                .revenue = orders_.query(view, Sums::revenue_sql)};
  });

  const std::lock_guard lock(mutex_);
  ++stats_.snapshots;
  if (!expected_.matches(sums)) ++stats_.wrong_snapshots;
  stats_.longest_pause = std::max(stats_.longest_pause, paused);
  stats_.latest = sums;
  stats_.error.clear();
}

void LiveTotals::check_plain_read() {
  const Sums sums = databases_.sums();

  const std::lock_guard lock(mutex_);
  ++stats_.plain_reads;
  if (!expected_.matches(sums)) ++stats_.wrong_plain_reads;
}

}  // namespace vow::demo
