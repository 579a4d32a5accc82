// The keys of the rows that a branch has touched. They are collected while its statements run, with their
// triggers and foreign key actions. If an update changes the key of a row, both keys are noted.
#pragma once

#include <exception>
#include <map>
#include <set>
#include <string>

#include "participant-sdk/databases/sqlite/api.h"
#include "participant-sdk/databases/sqlite/tables.h"

namespace vow::sqlite {

class touched {
 public:
  // The encoded keys of each table. They are ordered, so that equal work is encoded equally.
  using keys = std::map<std::string, std::set<std::string>>;

  explicit touched(const tables& of) : tables_(of) {}

  // Called by the preupdate hook. An exception is kept for taken(), since none may pass through SQLite.
  void note(sqlite3* database, int operation, const char* in, const char* name, sqlite3_int64 old_rowid,
            sqlite3_int64 new_rowid) noexcept;
  [[nodiscard]] const keys& taken() const;

 private:
  const tables& tables_;
  keys keys_;
  std::exception_ptr failed_;
};

}  // namespace vow::sqlite
