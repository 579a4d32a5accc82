#include "participant-sdk/cpp/databases/sqlite/authorizer.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace vow::sqlite {

namespace {

bool is_one_of(std::string_view name, const auto& names) {
  return std::any_of(names.begin(), names.end(),
                     [&](const char* item) { return api->stricmp(std::string(name).c_str(), item) == 0; });
}

// Allows read-only pragmas, and defer_foreign_keys, whose effect ends with the transaction.
bool is_allowed_pragma(const char* pragma, const char* argument) {
  constexpr std::array always{"table_info",    "table_xinfo",     "table_list",       "index_list",
                              "index_info",    "index_xinfo",     "foreign_key_list", "foreign_key_check",
                              "quick_check",   "integrity_check", "function_list",    "collation_list",
                              "database_list", "compile_options", "pragma_list",      "defer_foreign_keys",
                              "module_list"};
  constexpr std::array without_argument{"foreign_keys",   "user_version", "schema_version",
                                        "application_id", "page_count",   "page_size",
                                        "journal_mode",   "synchronous",  "freelist_count",
                                        "encoding",       "data_version", "recursive_triggers"};
  return is_one_of(pragma, always) || (argument == nullptr && is_one_of(pragma, without_argument));
}

std::string write_rejection_reason(const Tables& schema, const std::string& name, const char* db_name) {
  if (name == "sqlite_master" || name == "sqlite_temp_master") return "it changes the schema";
  if (db_name != nullptr && std::string_view(db_name) != "main") {
    return "it writes to " + std::string(db_name) + "." + name + ": only the main database is supported";
  }
  if (is_vow_object(name)) return "it writes to " + name + ", which belongs to Vow";
  if (is_sqlite_object(name)) return "it writes to " + name + ", which belongs to SQLite";

  if (schema.is_view(name)) return {};
  const Table* target = schema.find(name);
  if (target == nullptr) return "it writes to " + name + ", whose changes cannot be tracked";
  if (target->rejection_reason.empty()) return {};
  return "it writes to " + name + ": " + target->rejection_reason;
}

}  // namespace

std::string rejection_reason(const Tables& schema, int action, const char* first, const char* second,
                             const char* db_name) {
  const std::string name = first == nullptr ? "" : first;
  switch (action) {
    case SQLITE_SELECT:
    case SQLITE_READ:
    case SQLITE_FUNCTION:
    case SQLITE_RECURSIVE:
      return {};
    case SQLITE_INSERT:
      return write_rejection_reason(schema, name, db_name);
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      if (is_message_table(name)) return "it changes rows of " + name + ", which belongs to Vow";
      return write_rejection_reason(schema, name, db_name);
    case SQLITE_SAVEPOINT:
      if (second != nullptr && is_vow_object(second)) {
        return "savepoint names starting with vow_ are reserved";
      }
      return {};
    case SQLITE_TRANSACTION:
      return name + " is not allowed: Vow controls the transaction";
    case SQLITE_PRAGMA:
      return is_allowed_pragma(first, second) ? std::string() : "PRAGMA " + name + " changes settings";
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return "it attaches or detaches a database: only the main database is supported";
    case SQLITE_CREATE_VTABLE:
    case SQLITE_DROP_VTABLE:
      return "it creates or drops a virtual table, whose changes cannot be tracked";
    default:
      return "it changes the schema or its statistics, which cannot be deferred until the commit";
  }
}

}  // namespace vow::sqlite
