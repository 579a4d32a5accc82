/// @file
/// Consistent reads across databases; see client::snapshot().
///
/// @code
/// vow::postgres::reader orders{"orders-db", connect_orders};
/// vow::mysql::reader payments{"payments-db", connect_payments};
/// const bool is_balanced = client.snapshot({orders, payments}, [&](vow::snapshot& view) {
///   return total_billed(orders.read(view)) == total_paid(payments.read(view));
/// });
/// @endcode
///
/// A snapshot contains all or none of a transaction's enlisted branches in these databases, and those of every
/// transaction that committed before the call. Actions, sagas and Seata's AT branches can be seen half done.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "vow/export.h"

namespace vow {

/// Options for one snapshot.
struct snapshot_options {
  /// The time limit for opening the snapshot, including all attempts. It does not apply to the function.
  std::chrono::milliseconds timeout{30'000};
  /// The maximum time for which one attempt pauses commits, from 1 to 1,500 ms. All databases must open their
  /// snapshots within this time.
  std::chrono::milliseconds pause_limit{500};
  /// Accepts a resource that the cluster does not know, such as that of a stopped service. A misspelled name
  /// then goes unnoticed, and the snapshot may be inconsistent.
  bool allow_unknown = false;
  /// Stops the attempts to open the snapshot. It does not interrupt the function.
  std::stop_token stop{};
};

/// An XA branch of a Seata client.
struct seata_branch {
  std::string xid;        ///< The ID of its transaction.
  std::string branch_id;  ///< In decimal.

  /// Compares both fields.
  bool operator==(const seata_branch&) const = default;
};

/// One database's part of one attempt to open a snapshot. Implemented by database adapters. The client calls
/// the functions in the order below, possibly on different threads. The destructor ends the transaction.
///
/// If a function before begin_work() throws a vow::error that is not retryable, the snapshot fails with that
/// error. After any other exception, the client starts a new attempt.
class VOW_EXPORT read_transaction {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  read_transaction() = default;
  read_transaction(const read_transaction&) = delete;
  read_transaction& operator=(const read_transaction&) = delete;
  virtual ~read_transaction() = default;

  /// Returns the xid of a recent commit for each scope in vow_xa that has one, without opening the snapshot.
  /// Returns nothing if the user cannot read that table. Called before commits are paused.
  [[nodiscard]] virtual std::map<std::int64_t, std::string> recent_writers(time_point /*deadline*/) {
    return {};
  }
  /// Returns the XA branches of Seata's clients that are prepared, without opening the snapshot. Called while
  /// commits are paused, and only if the coordinator cannot confirm such a branch.
  [[nodiscard]] virtual std::vector<seata_branch> prepared_seata_branches(time_point deadline) = 0;
  /// Opens the database's snapshot, or throws at `deadline`. Called while commits are paused.
  virtual void open(time_point deadline) = 0;
  /// Returns a pointer to the driver object that the application uses. Called once, if the attempt has
  /// succeeded.
  [[nodiscard]] virtual void* begin_work() = 0;
  /// Rolls back the transaction after the application's function has returned. Throws if it is no longer the
  /// transaction of open().
  virtual void finish() = 0;
};

/// Function that connects to a database and begins a transaction that has no snapshot yet. Called before
/// commits are paused, once for each attempt. Must be thread-safe. Its exceptions are treated like those of
/// read_transaction::open().
using read_function = std::function<std::unique_ptr<read_transaction>(read_transaction::time_point deadline)>;

/// The names of all resources that write one database: `"orders-db"`, or `{"orders-db", "billing-db"}`.
struct resource_names : std::vector<std::string> {
  /// Constructs a list of one name.
  resource_names(const char* only) { emplace_back(only); }
  /// Constructs a list of one name.
  resource_names(std::string only) { push_back(std::move(only)); }
  /// Constructs a list of several names.
  resource_names(std::initializer_list<std::string> all) : vector(all) {}
  /// Constructs a list of several names.
  resource_names(std::vector<std::string> all) : vector(std::move(all)) {}
};

/// A database that snapshots read. Unlike a resource, it is not announced to the coordinator, creates no
/// table, and needs only the right to read. Thread-safe.
///
/// A reader keeps no connection: each attempt connects, on another thread. A connection from the application's
/// pool is returned intact only if the snapshot succeeds, and is otherwise closed.
class VOW_EXPORT reader {
 public:
  /// Constructs a reader from an adapter's function, such as postgres::open_reader(). Does not connect.
  reader(resource_names resources, read_function begin_reading)
      : names_(std::move(resources)), begin_(std::move(begin_reading)) {}
  virtual ~reader() = default;
  reader(const reader&) = delete;
  reader& operator=(const reader&) = delete;

  /// Returns the names of the database's resources.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }
  /// @private
  [[nodiscard]] std::unique_ptr<read_transaction> begin(read_transaction::time_point deadline) const {
    return begin_(deadline);
  }

 private:
  const resource_names names_;
  const read_function begin_;
};

/// The readers of one snapshot, such as `{orders, payments}`.
using reader_list = std::vector<std::reference_wrapper<const reader>>;

/// An open snapshot, which client::snapshot() passes to its function. It is valid until that function returns.
class VOW_EXPORT snapshot {
 public:
  /// @private
  snapshot(std::map<const reader*, void*> handles, std::chrono::milliseconds pause)
      : handles_(std::move(handles)), paused_(pause) {}
  snapshot(const snapshot&) = delete;
  snapshot& operator=(const snapshot&) = delete;

  /// Returns the time for which the successful attempt has paused commits.
  [[nodiscard]] std::chrono::milliseconds paused() const { return paused_; }
  /// Returns the result of read_transaction::begin_work(). Throws misuse if `source` is not one of the
  /// snapshot's readers. Applications call basic_reader::read() instead.
  [[nodiscard]] void* handle(const reader& source) const;

 private:
  const std::map<const reader*, void*> handles_;
  const std::chrono::milliseconds paused_;
};

/// A reader that exposes its driver's native `Handle`: pqxx::dbtransaction&, MYSQL* or sqlite3*.
template <class Handle>
class basic_reader : public reader {
 public:
  using reader::reader;

  /// Returns the handle of the database's read-only transaction, which is valid until the snapshot's function
  /// returns. Do not commit or roll back that transaction. A handle is not thread-safe, but different
  /// databases may be read in parallel.
  ///
  /// @code
  /// const vow::postgres::reader billing{"orders-db", connect_orders};
  /// const int count = client.snapshot({billing}, [&](vow::snapshot& view) {
  ///   return billing.read(view).exec1("select count(*) from orders")[0].as<int>();
  /// });
  /// @endcode
  [[nodiscard]] Handle read(const snapshot& view) const {
    if constexpr (std::is_reference_v<Handle>) {
      return *static_cast<std::remove_reference_t<Handle>*>(view.handle(*this));
    } else {
      return static_cast<Handle>(view.handle(*this));
    }
  }
};

}  // namespace vow
