#include "participant-sdk/databases/sqlite/write_set.h"

#include <stdexcept>
#include <string_view>

#include "participant-sdk/databases/sqlite/encoding.h"

namespace vow::sqlite {

namespace {

using read_function = int (*)(sqlite3*, int, sqlite3_value**);

std::string key(sqlite3* database, const table& of, sqlite3_int64 rowid, read_function read) {
  if (of.has_rowid()) return encoded({value{.type = SQLITE_INTEGER, .integer = rowid}});
  row values;
  for (const int column : of.key_columns) {
    sqlite3_value* is = nullptr;
    const int result = read(database, column, &is);
    if (result != SQLITE_OK) throw std::runtime_error("cannot read a key of " + of.name);
    values.push_back(value::of(is));
  }
  return encoded(values);
}

}  // namespace

void touched::note(sqlite3* database, int operation, const char* in, const char* name,
                   sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) noexcept {
  try {
    if (std::string_view(in) != "main" || is_ours(name) || is_of_sqlite(name)) return;
    const table* of = tables_.find(name);
    if (of == nullptr) throw std::runtime_error("the table " + std::string(name) + " is unknown");
    std::set<std::string>& into = keys_[name];
    if (operation != SQLITE_INSERT) {
      into.insert(key(database, *of, old_rowid, api->preupdate_old));
    }
    if (operation != SQLITE_DELETE) {
      into.insert(key(database, *of, new_rowid, api->preupdate_new));
    }
  } catch (...) {
    if (!failed_) failed_ = std::current_exception();
  }
}

const touched::keys& touched::taken() const {
  if (failed_) std::rethrow_exception(failed_);
  return keys_;
}

}  // namespace vow::sqlite
