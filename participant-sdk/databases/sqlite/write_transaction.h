// A write transaction of SQLite in which a program's statements run: that of a branch until prepare(), or the
// local transaction of an action's step.
//
// It begins once no prepared branch holds the database. It uses BEGIN IMMEDIATE, since a transaction that
// begins to write only later fails if another one has written in between.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "participant-sdk/databases/sqlite/database.h"

namespace vow::sqlite {

class writing {
 public:
  using clock = database::clock;
  // The first thing that is done in the transaction. Returns who holds the database: the transaction must
  // then wait and begin again. Returns an empty string if nobody does.
  using look = std::function<std::string(engine& on)>;

  // Waits for the connection, and for the branch that holds the database, as long as `options` allow and
  // never past `until`, and not after `stop` is requested. Touched keys are noted in `noting`, unless it is null.
  writing(database& in, clock::time_point until, const std::string& xid, const look& first, touched* noting,
          const std::stop_token& stop = {});
  // What was not committed is undone.
  ~writing();
  writing(const writing&) = delete;
  writing& operator=(const writing&) = delete;

  [[nodiscard]] sqlite3* connection() const { return turn_->connection(); }
  [[nodiscard]] engine& on() const { return turn_->on(); }
  // Ends the program's statements. Throws if they have left nothing that could be committed.
  void finish_work(const std::string& xid) const;
  // Returns none if the transaction is committed, and SQLite's message if the outcome is unknown. Throws engine_error if it
  // is certainly not committed.
  [[nodiscard]] std::optional<std::string> commit() const;

 private:
  // Returns who holds the database; empty if the transaction has begun.
  [[nodiscard]] std::string try_to_begin(clock::time_point until, const look& first);
  void undo() noexcept;

  database& in_;
  std::unique_ptr<database::turn> turn_;
};

}  // namespace vow::sqlite
