// Keys of the rows that a branch modifies, including through triggers and foreign key actions. If an update
// changes a row's key, both keys are recorded.
#pragma once

#include <exception>
#include <map>
#include <set>
#include <string>

#include "participant-sdk/cpp/databases/sqlite/api.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"

namespace vow::sqlite {

class WriteSet {
 public:
  // Encoded keys per table. Ordered, so that the encoding is deterministic.
  using Keys = std::map<std::string, std::set<std::string>>;

  explicit WriteSet(const Tables& schema) : tables_(schema) {}

  // Records a change; called by the preupdate hook. Exceptions must not pass through SQLite, so
  // recorded_keys() rethrows them.
  void record_change(sqlite3* database, int operation, const char* db_name, const char* name,
                     sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) noexcept;
  [[nodiscard]] const Keys& recorded_keys() const;

 private:
  const Tables& tables_;
  Keys keys_;
  std::exception_ptr error_;
};

}  // namespace vow::sqlite
