// An outbox in each supported database, and a sink whose behaviour a test scripts.
#pragma once

#include <atomic>
#include <cstdio>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "relay/outbox/adapters.h"
#include "tests/support/eventually.h"
#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres.h"
#include "vow/relay.h"
#include "vow/sqlite.h"
#include "vow/testing.h"

namespace vow::relay_test {

using ::testing::HasSubstr;

// Records the payloads that it accepts. The hooks must be set before the relay starts.
class ScriptedSink final : public sink {
 public:
  [[nodiscard]] std::string name() const override { return "billing"; }
  void open(const message_source& /*source*/, const std::stop_token& /*stop*/) override {
    ++opened;
    wants_reopening = false;
    if (on_open) on_open();
  }
  [[nodiscard]] bool needs_reopening() const override { return wants_reopening; }

  [[nodiscard]] std::vector<delivery> send(std::span<const message> batch,
                                           const std::stop_token& stop) override {
    if (on_send) on_send(batch, stop);

    std::vector<delivery> results;
    std::set<std::string> stopped_keys;
    for (const message& item : batch) {
      const std::string key = item.topic + '/' + item.key;
      results.push_back(stopped_keys.contains(key) ? delivery() : accept(item));
      if (results.back().outcome != delivery::result::delivered) stopped_keys.insert(key);
    }
    return results;
  }

  [[nodiscard]] std::vector<message> messages() const {
    const std::lock_guard guard(mutex_);
    return messages_;
  }
  // Returns the payloads, separated by spaces.
  [[nodiscard]] std::string received() const {
    std::string payloads;
    for (const message& item : messages()) payloads += (payloads.empty() ? "" : " ") + item.payload;
    return payloads;
  }

  std::function<void()> on_open;
  std::function<void(std::span<const message>, const std::stop_token&)> on_send;
  std::function<delivery(const message&)> respond;
  std::atomic<int> opened{0};
  std::atomic<bool> wants_reopening{false};

 private:
  delivery accept(const message& item) {
    delivery result = respond ? respond(item) : delivery{delivery::result::delivered};
    const std::lock_guard guard(mutex_);
    if (result.outcome == delivery::result::delivered) messages_.push_back(item);
    return result;
  }

  mutable std::mutex mutex_;
  std::vector<message> messages_;
};

enum class Product : std::uint8_t { postgres, mariadb, sqlite };

inline std::string product_name(const ::testing::TestParamInfo<Product>& info) {
  if (info.param == Product::postgres) return "Postgres";
  return info.param == Product::mariadb ? "Mariadb" : "Sqlite";
}

inline testing::PostgresServer& postgres_server() {
  static testing::PostgresServer instance({.fsync = false});
  return instance;
}
inline testing::MysqlServer& mysql_server() {
  static testing::MysqlServer instance;
  return instance;
}

// Runs a statement on one connection, and returns the last value of its result.
using SqlSession = std::function<std::string(const std::string& statement)>;

class RelayFixture : public ::testing::TestWithParam<Product> {
 protected:
  RelayFixture() {
    if (GetParam() == Product::postgres) {
      const std::string dsn = postgres_server().dsn(postgres_server().new_service_database());
      location_ = testing::PostgresServer::as_service(dsn);
    }
    if (GetParam() == Product::mariadb) location_ = mysql_server().new_database();
    orders_ = std::make_unique<resource>(client_, "orders", open_database(location_));
    query_ = session();
  }
  // Stops the relay while the members of derived fixtures exist.
  void TearDown() override { relay_.reset(); }

  [[nodiscard]] client_options options(const std::string& process) const {
    client_options chosen = cluster_.options(process);
    chosen.lease_ttl = std::chrono::minutes(10);
    chosen.log = [](log_level level, std::string_view text) {
      if (level >= log_level::warning) std::printf("%s\n", std::string(text).c_str());
    };
    return chosen;
  }

  [[nodiscard]] static sql::connect_function connect_to(const std::string& location,
                                                        const char* mysql_user = testing::service_user) {
    if (GetParam() == Product::postgres) {
      return postgres::adapt([location] { return std::make_unique<pqxx::connection>(location); });
    }
    return mysql::adapt(mysql::connect_to(
        {.socket = mysql_server().socket(), .user = mysql_user, .password = {}, .database = location}));
  }
  [[nodiscard]] static std::unique_ptr<database> open_database(const std::string& location) {
    if (GetParam() == Product::sqlite) return sqlite::open(sqlite::linked, location, {});
    if (GetParam() == Product::mariadb) return mysql::open(connect_to(location), {});
    return postgres::open(connect_to(location), {.allow_non_durable = true});
  }

  [[nodiscard]] SqlSession session() const {
    if (GetParam() == Product::sqlite) return sqlite_session();

    // The tests' own statements run as the superuser.
    const bool is_postgres = GetParam() == Product::postgres;
    const std::string location =
        is_postgres ? location_ + " user=" + testing::PostgresServer::user : location_;
    const std::shared_ptr<sql::connection> conn = connect_to(location, "root")();
    return [conn](const std::string& statement) {
      const sql::query_result result = conn->run(statement);
      return result.rows.empty() ? std::string() : sql::text(result.rows.back().back());
    };
  }

  void create_tables() const {
    if (GetParam() == Product::sqlite) return;
    for (const sql::TableSchema* schema : {&sql::outbox_schema, &sql::fence_schema}) {
      query_(std::string(GetParam() == Product::postgres ? schema->postgres : schema->mysql));
    }
  }

  // Returns a statement that inserts a row as plain SQL would. The payload is also its ID.
  [[nodiscard]] static std::string insert(const std::string& key, const std::string& payload,
                                          const std::string& topic = "orders") {
    return fmt::format(
        "insert into vow_outbox (id, topic, message_key, payload, created_at) "
        "values ('{0}', '{1}', '{2}', '{0}', 1)",
        payload, topic, key);
  }
  // Inserts a copy of each row, `times` times.
  void double_rows(int times) const {
    for (int i = 0; i < times; ++i) {
      query_(
          "insert into vow_outbox (id, topic, message_key, payload, created_at) "
          "select id, topic, message_key, payload, created_at from vow_outbox");
    }
  }
  [[nodiscard]] std::string rows() const { return query_("select count(*) from vow_outbox"); }
  [[nodiscard]] std::string error_of(const std::string& id) const {
    return query_("select coalesce(max(error), '') from vow_outbox where id = '" + id + "'");
  }

  void start() { start({{.topics = "*", .sink = sink_}}); }
  void start(std::vector<route> routes) { relay_.emplace(*orders_, std::move(routes)); }

  // These wait for a state, and report the last one if it is not reached.
  [[nodiscard]] static ::testing::AssertionResult becomes(const std::function<std::string()>& read,
                                                          const ::testing::Matcher<std::string>& expected) {
    std::string last;
    const auto matches = [&] {
      last = read();
      return expected.Matches(last);
    };
    if (eventually(matches, std::chrono::milliseconds(2))) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << "the last value was \"" << last << '"';
  }
  [[nodiscard]] ::testing::AssertionResult receives(const std::string& payloads) const {
    return becomes([&] { return sink_->received(); }, payloads);
  }
  [[nodiscard]] ::testing::AssertionResult drains() const {
    return becomes([&] { return rows(); }, "0");
  }
  [[nodiscard]] ::testing::AssertionResult is_blocked(const std::string& id,
                                                      const std::string& reason) const {
    return becomes([&] { return error_of(id); }, HasSubstr(reason));
  }
  [[nodiscard]] ::testing::AssertionResult fails_with(const std::string& reason) const {
    return becomes([&] { return relay_->status().error; }, HasSubstr(reason));
  }

  testing::cluster cluster_;
  const testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  std::string location_ = directory_.path() + "/orders.db";
  client client_{options("shop")};
  std::unique_ptr<resource> orders_;
  SqlSession query_;  // for the test's thread
  const std::shared_ptr<ScriptedSink> sink_ = std::make_shared<ScriptedSink>();
  std::optional<relay> relay_;

 private:
  [[nodiscard]] SqlSession sqlite_session() const {
    sqlite3* opened = nullptr;
    sqlite3_open(location_.c_str(), &opened);
    sqlite3_busy_timeout(opened, 30'000);
    const std::shared_ptr<sqlite3> conn(opened, sqlite3_close);

    return [conn](const std::string& statement) {
      std::string last;
      const auto keep = [](void* output, int count, char** values, char**) {
        *static_cast<std::string*>(output) = values[count - 1] == nullptr ? "" : values[count - 1];
        return 0;
      };
      if (sqlite3_exec(conn.get(), statement.c_str(), keep, &last, nullptr) != SQLITE_OK) {
        throw std::runtime_error(sqlite3_errmsg(conn.get()));
      }
      return last;
    };
  }
};

}  // namespace vow::relay_test
