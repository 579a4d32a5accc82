#include "participant-sdk/cpp/databases/sqlite/api.h"

#include <new>
#include <utility>

#include "participant-sdk/cpp/databases/sqlite/errors.h"

namespace vow::sqlite {

const functions* api = nullptr;

void bind_library(const functions& library) {
  // A copy, because the application may unload the library that owns the table.
  static const functions first = library;
  // The initialization of a static sets `api` exactly once, even if threads race.
  [[maybe_unused]] static const bool is_set = [] {
    api = &first;
    return true;
  }();

  if (first.open_v2 != library.open_v2) throw failures::two_copies();
}

EngineError::EngineError(sqlite3* database, int result)
    : std::runtime_error(api->errmsg(database)), code(result & 0xff) {}

Value Value::from_sqlite(sqlite3_value* source) {
  Value decoded{.type = api->value_type(source)};
  if (decoded.type == SQLITE_INTEGER) decoded.integer = api->value_int64(source);
  if (decoded.type == SQLITE_FLOAT) decoded.real = api->value_double(source);
  if (decoded.type == SQLITE_TEXT || decoded.type == SQLITE_BLOB) {
    const void* data = decoded.type == SQLITE_TEXT ? api->value_text(source) : api->value_blob(source);
    const auto size = static_cast<std::size_t>(api->value_bytes(source));
    if (data == nullptr && (decoded.type == SQLITE_TEXT || size > 0)) throw std::bad_alloc();
    if (size > 0) decoded.bytes.assign(static_cast<const char*>(data), size);
  }
  return decoded;
}

namespace {

sqlite3_stmt* compile(sqlite3* database, std::string_view sql, unsigned flags) {
  sqlite3_stmt* stmt = nullptr;
  const int result =
      api->prepare_v3(database, sql.data(), static_cast<int>(sql.size()), flags, &stmt, nullptr);
  if (result != SQLITE_OK) throw EngineError(database, result);
  return stmt;
}

}  // namespace

sqlite3_stmt* Engine::acquire(std::string_view sql) {
  const auto it = cache_.find(std::string(sql));
  if (it == cache_.end() || it->second == nullptr) return compile(conn_, sql, SQLITE_PREPARE_PERSISTENT);
  return std::exchange(it->second, nullptr);
}

void Engine::release(sqlite3_stmt* stmt) noexcept {
  api->reset(stmt);
  api->clear_bindings(stmt);

  // Put the statement into a free slot of the cache. That leaves `stmt` null, which finalize() ignores.
  try {
    const bool has_capacity = cache_.size() < max_cached;
    const auto it = has_capacity ? cache_.try_emplace(api->sql(stmt)).first : cache_.find(api->sql(stmt));
    if (it != cache_.end() && it->second == nullptr) std::swap(it->second, stmt);
  } catch (...) {
    // The statement is recompiled on its next use.
  }
  api->finalize(stmt);
}

void Engine::clear_cache() noexcept {
  for (const auto& [sql, stmt] : cache_) api->finalize(stmt);
  cache_.clear();
}

Statement::Statement(sqlite3* database, std::string_view sql)
    : database_(database), stmt_(compile(database, sql, 0)) {}

Statement::~Statement() {
  if (cache_owner_ == nullptr) {
    api->finalize(stmt_);
  } else {
    cache_owner_->release(stmt_);
  }
}

Statement& Statement::bind(int index, std::int64_t integer) {
  return checked(api->bind_int64(stmt_, index, integer));
}

Statement& Statement::bind(int index, std::string_view text) {
  return checked(api->bind_text64(stmt_, index, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8));
}

Statement& Statement::bind(int index, const Value& cell) {
  switch (cell.type) {
    case SQLITE_INTEGER:
      return bind(index, cell.integer);
    case SQLITE_FLOAT:
      return checked(api->bind_double(stmt_, index, cell.real));
    case SQLITE_TEXT:
      return bind(index, std::string_view(cell.bytes));
    case SQLITE_BLOB:
      return bind_blob(index, cell.bytes);
    default:
      return checked(api->bind_null(stmt_, index));
  }
}

Statement& Statement::bind_blob(int index, std::string_view bytes) {
  if (bytes.empty()) return checked(api->bind_zeroblob(stmt_, index, 0));
  return checked(api->bind_blob64(stmt_, index, bytes.data(), bytes.size(), SQLITE_TRANSIENT));
}

Statement& Statement::bind_all(const Row& values, int first_index) {
  int index = first_index;
  for (const Value& item : values) {
    bind(index, item);
    ++index;
  }
  return *this;
}

bool Statement::step() {
  const int result = api->step(stmt_);
  if (result == SQLITE_ROW) return true;
  if (result == SQLITE_DONE) return false;
  throw EngineError(database_, result);
}

void Statement::run() {
  while (step()) {
  }
  api->reset(stmt_);
}

int Statement::try_run() { return api->step(stmt_); }
void Statement::reset() { api->reset(stmt_); }

std::int64_t Statement::integer(int index) const { return api->column_int64(stmt_, index); }
bool Statement::is_null(int index) const { return api->column_type(stmt_, index) == SQLITE_NULL; }
std::string Statement::text(int index) const { return bytes(api->column_text(stmt_, index), index); }
std::string Statement::blob(int index) const { return bytes(api->column_blob(stmt_, index), index); }

Row Statement::current_row() const {
  Row cells;
  for (int i = 0; i < api->column_count(stmt_); ++i) {
    cells.push_back(Value::from_sqlite(api->column_value(stmt_, i)));
  }
  return cells;
}

Statement& Statement::checked(int result) {
  if (result != SQLITE_OK) throw EngineError(database_, result);
  return *this;
}

std::string Statement::bytes(const void* data, int index) const {
  if (data == nullptr) return {};
  return {static_cast<const char*>(data), static_cast<std::size_t>(api->column_bytes(stmt_, index))};
}

sql::query_result query_all(sqlite3* database, const std::string& sql) {
  sql::query_result result;
  Statement stmt(database, sql);
  while (stmt.step()) {
    auto& cells = result.rows.emplace_back();
    for (int i = 0; i < stmt.columns(); ++i) {
      cells.push_back(stmt.is_null(i) ? std::nullopt : std::optional(stmt.text(i)));
    }
  }
  return result;
}

void run_script(sqlite3* database, const std::string& sql) {
  const int result = api->exec(database, sql.c_str(), nullptr, nullptr, nullptr);
  if (result != SQLITE_OK) throw EngineError(database, result);
}

void reset_statements(sqlite3* conn) {
  for (sqlite3_stmt* item = api->next_stmt(conn, nullptr); item != nullptr;
       item = api->next_stmt(conn, item)) {
    if (api->stmt_busy(item) != 0) api->reset(item);
  }
}

}  // namespace vow::sqlite
