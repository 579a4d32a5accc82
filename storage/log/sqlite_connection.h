// RAII wrappers for the parts of SQLite's C API that storage uses, with errors mapped to storage::Error.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <sqlite3.h>

#include "storage/error.h"

namespace vow::storage {

// Maps an SQLite result code, and the underlying errno or 0, to a Fault:
//   disk full, out of file descriptors     -> no_space
//   corrupt, not a database, SQL error     -> corrupt (the SQL is constant, so the file must be at fault)
//   anything else                          -> failed
[[nodiscard]] Fault fault_of_sqlite(int code, int system_error = 0);

class Statement {
 public:
  explicit Statement(sqlite3_stmt* statement) : statement_(statement) {}

  // Bound bytes must remain valid until the statement has been stepped.
  void bind(int parameter, std::string_view bytes);
  void bind(int parameter, std::uint64_t number);

  // Returns true if a row is available. A statement that has finished or failed is reset automatically.
  [[nodiscard]] Result<bool> step();
  // Executes a statement that returns no rows.
  [[nodiscard]] Result<void> run();
  // Resets the statement, discarding its remaining rows.
  void reset();

  [[nodiscard]] std::uint64_t number(int column) const;
  // The result is valid until the next step().
  [[nodiscard]] std::string_view bytes(int column) const;

 private:
  struct Finalize {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
  };
  std::unique_ptr<sqlite3_stmt, Finalize> statement_;
};

class Connection {
 public:
  // Passes `flags` to sqlite3_open_v2(). A null `vfs` selects the default.
  [[nodiscard]] static Result<std::unique_ptr<Connection>> open(const std::string& path, int flags,
                                                                const char* vfs);

  [[nodiscard]] Result<Statement> prepare(std::string_view sql);
  // Executes one or more statements without parameters and ignores their rows.
  [[nodiscard]] Result<void> run(const char* sql);
  // Returns the first column of the first row as text, or an empty string if there are no rows.
  [[nodiscard]] Result<std::string> text(std::string_view sql);

  [[nodiscard]] sqlite3* handle() { return handle_.get(); }
  // Returns the main database file, for reads that bypass SQLite's pager.
  [[nodiscard]] sqlite3_file& main_file();

 private:
  struct Close {
    void operator()(sqlite3* handle) const { sqlite3_close_v2(handle); }
  };
  explicit Connection(sqlite3* handle) : handle_(handle) {}

  std::unique_ptr<sqlite3, Close> handle_;
};

// Returns the connection's last error. `operation` completes the phrase "cannot ...".
[[nodiscard]] Failure<Error> sqlite_failure(sqlite3* handle, int code, std::string_view operation);

// A guard that resets a statement on scope exit.
class StatementScope {
 public:
  explicit StatementScope(Statement& statement) : statement_(statement) {}
  ~StatementScope() { statement_.reset(); }
  StatementScope(const StatementScope&) = delete;
  StatementScope& operator=(const StatementScope&) = delete;

 private:
  Statement& statement_;
};

}  // namespace vow::storage
