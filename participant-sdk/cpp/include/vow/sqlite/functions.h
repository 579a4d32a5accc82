// Table of the SQLite functions that the SDK calls, taken from the application's copy of SQLite. The SDK does
// not link its own: two copies in one process would break each other's file locks.
#pragma once

#include <sqlite3.h>

// Redeclared for applications that include sqlite3.h without SQLITE_ENABLE_PREUPDATE_HOOK.
extern "C" {
void* sqlite3_preupdate_hook(
    sqlite3*, void (*)(void*, sqlite3*, int, char const*, char const*, sqlite3_int64, sqlite3_int64), void*);
int sqlite3_preupdate_old(sqlite3*, int, sqlite3_value**);
int sqlite3_preupdate_new(sqlite3*, int, sqlite3_value**);
}

// Append new functions at the end: the SDK library may be newer than the application.
#define VOW_SQLITE_FUNCTIONS(each)                                                                           \
  each(bind_blob64) each(bind_double) each(bind_int64) each(bind_null) each(bind_text64) each(bind_zeroblob) \
      each(busy_timeout) each(changes) each(clear_bindings) each(close_v2) each(column_blob)                 \
          each(column_bytes) each(column_count) each(column_int64) each(column_text) each(column_type)       \
              each(column_value) each(commit_hook) each(compileoption_used) each(db_config)                  \
                  each(db_filename) each(db_status) each(errmsg) each(exec) each(finalize)                   \
                      each(get_autocommit) each(libversion) each(libversion_number) each(next_stmt)          \
                          each(open_v2) each(prepare_v3) each(preupdate_hook) each(preupdate_new)            \
                              each(preupdate_old) each(reset) each(set_authorizer) each(sql) each(step)      \
                                  each(stmt_busy) each(stricmp) each(strlike) each(strnicmp)                 \
                                      each(threadsafe) each(value_blob) each(value_bytes) each(value_double) \
                                          each(value_int64) each(value_text) each(value_type)

namespace vow::sqlite {

// NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is a declarator
#define VOW_SQLITE_MEMBER(name) decltype(&::sqlite3_##name) name;
struct functions {
  VOW_SQLITE_FUNCTIONS(VOW_SQLITE_MEMBER)
};
#undef VOW_SQLITE_MEMBER

#define VOW_SQLITE_LINKED(name) &::sqlite3_##name,
inline const functions linked{VOW_SQLITE_FUNCTIONS(VOW_SQLITE_LINKED)};
#undef VOW_SQLITE_LINKED
#undef VOW_SQLITE_FUNCTIONS

}  // namespace vow::sqlite
