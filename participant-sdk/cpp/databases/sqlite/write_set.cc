#include "participant-sdk/cpp/databases/sqlite/write_set.h"

#include <stdexcept>
#include <string_view>

#include "participant-sdk/cpp/databases/sqlite/encoding.h"

namespace vow::sqlite {

namespace {

using read_function = int (*)(sqlite3*, int, sqlite3_value**);

std::string key(sqlite3* database, const table& target, sqlite3_int64 rowid, read_function read) {
  if (target.has_rowid()) return encoded({value{.type = SQLITE_INTEGER, .integer = rowid}});
  row values;
  for (const int column : target.key_columns) {
    sqlite3_value* cell = nullptr;
    const int result = read(database, column, &cell);
    if (result != SQLITE_OK) throw std::runtime_error("cannot read a key of " + target.name);
    values.push_back(value::from_sqlite(cell));
  }
  return encoded(values);
}

}  // namespace

void write_set::record_change(sqlite3* database, int operation, const char* db_name, const char* name,
                              sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) noexcept {
  try {
    if (std::string_view(db_name) != "main" || is_vow_object(name) || is_sqlite_object(name)) return;
    const table* target = tables_.find(name);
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

const write_set::keys& write_set::recorded_keys() const {
  if (error_) std::rethrow_exception(error_);
  return keys_;
}

}  // namespace vow::sqlite
