// The connection of a snapshot to a database server (docs/internals/participant-snapshots.md).
//
// A reader keeps no connection. Each attempt opens its own, so it finds the current primary, and no session
// state passes from one snapshot to the next. A failed attempt rolls back by closing that connection.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/databases/sql/session.h"

#include "vow/database.h"
#include "vow/snapshot.h"
#include "vow/sql.h"

namespace vow::sql {

// The state that the transactions of one reader share. Thread-safe.
struct ReaderState {
  explicit ReaderState(connect_function function) : connect(std::move(function)) {}

  const connect_function connect;
  Watchdog watchdog;  // Last, because its destructor waits for the calls of `connect`.
};

// The base of the adapters' read transactions.
class ReadTransaction : public read_transaction {
 public:
  std::map<std::int64_t, std::string> recent_writers(Instant deadline) final;
  std::vector<seata_branch> prepared_seata_branches(Instant deadline) final;
  void open(Instant deadline) final;
  void* begin_work() final;
  void finish() final;

 protected:
  // Connects, and runs `begin_sql`. Never throws a vow::error, so the client retries after every failure.
  ReadTransaction(std::shared_ptr<ReaderState> state, const std::string& begin_sql, Instant deadline);

 private:
  // Implements recent_writers(), and leaves the session as `begin_sql` did.
  [[nodiscard]] virtual std::map<std::int64_t, std::string> list_writers(Session& session) = 0;
  // Lists Seata's prepared branches, and leaves the session as `begin_sql` did.
  [[nodiscard]] virtual std::vector<database::prepared_branch> list_seata_xa(Session& session) = 0;
  // Takes the snapshot. Throws misuse if the server is not a primary.
  virtual void take_snapshot(Session& session) = 0;
  // Returns true if the server's commits must wait for a synchronous standby, and none is connected.
  [[nodiscard]] virtual bool lacks_standby(Session& session) = 0;
  // Rolls back. Throws if the transaction is not the one of take_snapshot().
  virtual void verify_and_roll_back(Session& session) = 0;

  const std::shared_ptr<ReaderState> state_;  // must outlive the session
  Session session_;
};

// Returns the read_function of an adapter whose `Transaction` derives from ReadTransaction.
template <class Transaction>
[[nodiscard]] read_function make_read_function(connect_function connect) {
  return [state = std::make_shared<ReaderState>(std::move(connect))](Instant deadline) {
    return std::make_unique<Transaction>(state, deadline);
  };
}

}  // namespace vow::sql
