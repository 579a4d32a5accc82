// Keys of the rows that a branch modifies, including through triggers and foreign key actions. If an update
// changes a row's key, both keys are recorded.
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
  // Encoded keys per table. Ordered, so that the encoding is deterministic.
  using keys = std::map<std::string, std::set<std::string>>;

  explicit touched(const tables& of) : tables_(of) {}

  // Records a change; called by the preupdate hook. Exceptions must not pass through SQLite, so
  // recorded_keys() rethrows them.
  void note(sqlite3* database, int operation, const char* in, const char* name, sqlite3_int64 old_rowid,
            sqlite3_int64 new_rowid) noexcept;
  [[nodiscard]] const keys& taken() const;

 private:
  const tables& tables_;
  keys keys_;
  std::exception_ptr failed_;
};

}  // namespace vow::sqlite
