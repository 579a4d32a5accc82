#include "participant-sdk/cpp/databases/sqlite/write_set.h"

#include <stdexcept>
#include <string_view>

#include "participant-sdk/cpp/databases/sqlite/encoding.h"

namespace vow::sqlite {

namespace {

using ReadFunction = int (*)(sqlite3*, int, sqlite3_value**);

std::string key(sqlite3* database, const Table& target, sqlite3_int64 rowid, ReadFunction read) {
  if (target.has_rowid()) return encoded({Value{.type = SQLITE_INTEGER, .integer = rowid}});

  Row values;
  for (const int column : target.key_columns) {
    sqlite3_value* cell = nullptr;
    const int result = read(database, column, &cell);
    if (result != SQLITE_OK) throw std::runtime_error("cannot read a key of " + target.name);
    values.push_back(Value::from_sqlite(cell));
  }
  return encoded(values);
}

}  // namespace

void WriteSet::record_change(sqlite3* database, int operation, const char* db_name, const char* name,
                             sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) noexcept {
  try {
    if (std::string_view(db_name) != "main" || is_vow_object(name) || is_sqlite_object(name)) return;
    const Table* target = tables_.find(name);
    if (target == nullptr) throw std::runtime_error("the table " + std::string(name) + " is unknown");

    std::set<std::string>& table_keys = keys_[name];
    if (operation != SQLITE_INSERT) {
      table_keys.insert(key(database, *target, old_rowid, api->preupdate_old));
    }
    if (operation != SQLITE_DELETE) {
      table_keys.insert(key(database, *target, new_rowid, api->preupdate_new));
    }
  } catch (...) {
    if (!error_) error_ = std::current_exception();
  }
}

const WriteSet::Keys& WriteSet::recorded_keys() const {
  if (error_) std::rethrow_exception(error_);
  return keys_;
}

}  // namespace vow::sqlite
