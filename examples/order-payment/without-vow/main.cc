// The three services without Vow, for comparison. Each commits its own part immediately, on SQLite. They
// compensate where they can: if the charge is declined, the stock is returned. But when a response is lost or
// a process crashes, the caller cannot know what happened, and stock or money goes missing.
//
// Usage: shop-without-vow inventory|payments|orders (same routes and environment as the real services)
#include <functional>
#include <memory>
#include <mutex>
#include <stdexcept>

#include <Poco/JSON/Parser.h>
#include <Poco/Net/HTTPClientSession.h>
#include <Poco/Net/HTTPRequest.h>
#include <Poco/StreamCopier.h>
#include <Poco/URI.h>
#include <sqlite3.h>

#include "http/server.h"
#include "settings.h"

namespace {

using Poco::Net::HTTPRequest;
using Poco::Net::HTTPResponse;

// A SQLite database in autocommit mode. Thread-safe.
class SqliteFile {
 public:
  SqliteFile(const std::string& url, const char* schema) {
    if (sqlite3_open(url.substr(url.find(':') + 1).c_str(), &connection_) != SQLITE_OK) fail();
    sqlite3_busy_timeout(connection_, 10'000);
    run("PRAGMA journal_mode = WAL");
    run("PRAGMA synchronous = FULL");
    run(schema);
  }
  ~SqliteFile() { sqlite3_close(connection_); }
  SqliteFile(const SqliteFile&) = delete;
  SqliteFile& operator=(const SqliteFile&) = delete;

  // Binds `params` to ?1, ?2, ... and returns the number of affected rows.
  int execute(const std::string& sql, const std::vector<std::string>& params) {
    const std::lock_guard lock(mutex_);
    (void)query_locked(sql, params);
    return sqlite3_changes(connection_);
  }
  // Returns the first column of the first row, or an empty string if there are no rows.
  std::string query(const std::string& sql, const std::vector<std::string>& params) {
    const std::lock_guard lock(mutex_);
    return query_locked(sql, params);
  }

 private:
  void run(const char* sql) {
    if (sqlite3_exec(connection_, sql, nullptr, nullptr, nullptr) != SQLITE_OK) fail();
  }
  [[noreturn]] void fail() const { throw std::runtime_error(sqlite3_errmsg(connection_)); }
  std::string query_locked(const std::string& sql, const std::vector<std::string>& params) {
    sqlite3_stmt* compiled = nullptr;
    if (sqlite3_prepare_v2(connection_, sql.c_str(), -1, &compiled, nullptr) != SQLITE_OK) fail();
    const std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)> statement(compiled, sqlite3_finalize);
    for (std::size_t i = 0; i < params.size(); ++i) {
      sqlite3_bind_text(compiled, static_cast<int>(i) + 1, params[i].c_str(), -1, SQLITE_TRANSIENT);
    }

    const int result = sqlite3_step(compiled);
    if (result == SQLITE_DONE) return {};
    if (result != SQLITE_ROW) fail();
    return reinterpret_cast<const char*>(sqlite3_column_text(compiled, 0));
  }

  sqlite3* connection_ = nullptr;
  std::mutex mutex_;  // guards the connection
};

Poco::JSON::Object json_object(const std::string& key, std::int64_t value) {
  Poco::JSON::Object body;
  body.set(key, value);
  return body;
}

void run_inventory(const std::string& database, const std::string& listen) {
  SqliteFile items(database,
                   "CREATE TABLE IF NOT EXISTS item(name TEXT PRIMARY KEY, quantity INTEGER NOT NULL, "
                   "price_cents INTEGER NOT NULL)");

  shop::Routes routes;
  routes.add("PUT", "/items/", [&](auto& request, auto& response, const std::string& name) {
    const shop::Body body(request);
    items.execute("INSERT OR REPLACE INTO item VALUES (?1, CAST(?2 AS INTEGER), CAST(?3 AS INTEGER))",
                  {name, std::to_string(body.get_unsigned("quantity")),
                   std::to_string(body.get_unsigned("price_cents"))});
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  });

  routes.add("POST", "/allocations", [&](auto& request, auto& response, const std::string&) {
    const shop::Body body(request);
    const std::string quantity = std::to_string(body.get_unsigned("quantity"));
    const int updated = items.execute(
        "UPDATE item SET quantity = quantity - ?1 WHERE name = ?2 AND quantity >= CAST(?1 AS INTEGER)",
        {quantity, body.get_string("item")});
    if (updated == 0) {
      shop::respond(response, HTTPResponse::HTTP_CONFLICT);
      return;
    }

    const std::string amount =
        items.query("SELECT price_cents * ?1 FROM item WHERE name = ?2", {quantity, body.get_string("item")});
    shop::respond(response, HTTPResponse::HTTP_OK, json_object("amount", std::stoll(amount)));
  });

  routes.add("POST", "/returns", [&](auto& request, auto& response, const std::string&) {
    const shop::Body body(request);
    items.execute("UPDATE item SET quantity = quantity + ?1 WHERE name = ?2",
                  {std::to_string(body.get_unsigned("quantity")), body.get_string("item")});
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  });

  shop::serve_until_stopped("inventory", listen, routes);
}

void run_payments(const std::string& database, const std::string& listen) {
  SqliteFile accounts(
      database,
      "CREATE TABLE IF NOT EXISTS account(owner TEXT PRIMARY KEY, balance INTEGER NOT NULL, reserved INTEGER "
      "NOT NULL)");

  shop::Routes routes;
  routes.add("PUT", "/accounts/", [&](auto& request, auto& response, const std::string& owner) {
    const shop::Body body(request);
    accounts.execute("INSERT OR REPLACE INTO account VALUES (?1, CAST(?2 AS INTEGER), 0)",
                     {owner, std::to_string(body.get_unsigned("balance"))});
    shop::respond(response, HTTPResponse::HTTP_OK, body.json());
  });

  routes.add("GET", "/accounts/", [&](auto&, auto& response, const std::string& owner) {
    const std::string balance = accounts.query("SELECT balance FROM account WHERE owner = ?1", {owner});
    shop::respond(response, HTTPResponse::HTTP_OK, json_object("balance", std::stoll(balance)));
  });

  routes.add("POST", "/charges", [&](auto& request, auto& response, const std::string&) {
    const shop::Body body(request);
    const int updated = accounts.execute(
        "UPDATE account SET balance = balance - ?1 WHERE owner = ?2 AND balance >= CAST(?1 AS INTEGER)",
        {std::to_string(body.get_unsigned("amount")), body.get_string("owner")});
    shop::respond(response, updated > 0 ? HTTPResponse::HTTP_OK : HTTPResponse::HTTP_PAYMENT_REQUIRED,
                  body.json());
  });

  shop::serve_until_stopped("payments", listen, routes);
}

struct Reply {
  shop::Status status;
  std::string body;
};

Reply post(const std::string& url, const std::string& path, const Poco::JSON::Object& body) {
  const Poco::URI uri(url);
  Poco::Net::HTTPClientSession session(uri.getHost(), uri.getPort());
  session.setTimeout(Poco::Timespan(3, 0));
  HTTPRequest request(HTTPRequest::HTTP_POST, path, HTTPRequest::HTTP_1_1);
  const std::string text = shop::to_json(body);
  request.setContentLength(static_cast<std::streamsize>(text.size()));
  session.sendRequest(request) << text;

  HTTPResponse response;
  Reply reply{};
  Poco::StreamCopier::copyToString(session.receiveResponse(response), reply.body);
  reply.status = response.getStatus();
  return reply;
}

void run_orders(const std::string& database, const std::string& listen) {
  const std::string inventory = shop::setting("INVENTORY", "http://127.0.0.1:7501");
  const std::string payments = shop::setting("PAYMENTS", "http://127.0.0.1:7502");
  SqliteFile purchases(
      database,
      "CREATE TABLE IF NOT EXISTS purchase(id TEXT PRIMARY KEY, customer TEXT NOT NULL, item TEXT NOT NULL, "
      "quantity INTEGER NOT NULL, amount INTEGER NOT NULL)");

  shop::Routes routes;
  routes.add("POST", "/orders", [&](auto& request, auto& response, const std::string&) {
    const shop::Body body(request);
    const std::string id = body.get_string("id");
    const bool exists = !purchases.query("SELECT id FROM purchase WHERE id = ?1", {id}).empty();
    if (exists) {
      shop::respond(response, HTTPResponse::HTTP_OK, body.json());
      return;
    }

    const Reply allocated = post(inventory, "/allocations", body.json());
    if (allocated.status != HTTPResponse::HTTP_OK) {
      shop::respond(response, allocated.status);
      return;
    }

    auto charge = *Poco::JSON::Parser().parse(allocated.body).template extract<Poco::JSON::Object::Ptr>();
    charge.set("owner", body.get_string("customer"));
    const Reply charged = post(payments, "/charges", charge);
    if (charged.status != HTTPResponse::HTTP_OK) {
      (void)post(inventory, "/returns", body.json());
      shop::respond(response, charged.status);
      return;
    }

    // If this process dies here, the stock and the money are gone without an order.
    purchases.execute("INSERT INTO purchase VALUES (?1, ?2, ?3, CAST(?4 AS INTEGER), CAST(?5 AS INTEGER))",
                      {id, body.get_string("customer"), body.get_string("item"),
                       std::to_string(body.get_unsigned("quantity")), charge.get("amount").toString()});
    shop::respond(response, HTTPResponse::HTTP_CREATED, body.json());
  });

  shop::serve_until_stopped("orders", listen, routes);
}

}  // namespace

int main(int argc, char** argv) {
  const std::string role = argc > 1 ? argv[1] : "";
  return shop::run_service([&] {
    const std::string database = shop::setting("DATABASE", "sqlite:" + role + ".db");
    const std::string listen = shop::setting("LISTEN", "127.0.0.1:0");

    if (role == "inventory") {
      run_inventory(database, listen);
    } else if (role == "payments") {
      run_payments(database, listen);
    } else if (role == "orders") {
      run_orders(database, listen);
    } else {
      throw std::invalid_argument("usage: shop-without-vow inventory|payments|orders");
    }
  });
}
