#include "participant-sdk/databases/sqlite/api.h"

#include <new>
#include <utility>

#include "participant-sdk/databases/sqlite/errors.h"

namespace vow::sqlite {

const functions* api = nullptr;

void use(const functions& of) {
  static const functions first = of;  // copied, because the application may unload the library that owns the table
  static const bool is_set = (api = &first, true);
  if (!is_set || first.open_v2 != of.open_v2) throw failures::two_copies();
}

engine_error::engine_error(sqlite3* database, int result)
    : std::runtime_error(api->errmsg(database)), code(result & 0xff) {}

value value::of(sqlite3_value* from) {
  value is{.type = api->value_type(from)};
  if (is.type == SQLITE_INTEGER) is.integer = api->value_int64(from);
  if (is.type == SQLITE_FLOAT) is.real = api->value_double(from);
  if (is.type == SQLITE_TEXT || is.type == SQLITE_BLOB) {
    const void* data = is.type == SQLITE_TEXT ? api->value_text(from) : api->value_blob(from);
    const auto size = static_cast<std::size_t>(api->value_bytes(from));
    if (data == nullptr && (is.type == SQLITE_TEXT || size > 0)) throw std::bad_alloc();
    if (size > 0) is.bytes.assign(static_cast<const char*>(data), size);
  }
  return is;
}

namespace {

sqlite3_stmt* compiled(sqlite3* database, std::string_view sql, unsigned how) {
  sqlite3_stmt* is = nullptr;
  const int result = api->prepare_v3(database, sql.data(), static_cast<int>(sql.size()), how, &is, nullptr);
  if (result != SQLITE_OK) throw engine_error(database, result);
  return is;
}

}  // namespace

sqlite3_stmt* engine::take(std::string_view sql) {
  const auto at = kept_.find(std::string(sql));
  if (at == kept_.end() || at->second == nullptr) return compiled(on_, sql, SQLITE_PREPARE_PERSISTENT);
  return std::exchange(at->second, nullptr);
}

void engine::give_back(sqlite3_stmt* one) noexcept {
  api->reset(one);
  api->clear_bindings(one);
  try {
    const bool has_room = kept_.size() < kept_max;
    const auto at = has_room ? kept_.try_emplace(api->sql(one)).first : kept_.find(api->sql(one));
    if (at != kept_.end() && at->second == nullptr) std::swap(at->second, one);
  } catch (...) {
    // The statement is recompiled on its next use.
  }
  api->finalize(one);
}

void engine::forget() noexcept {
  for (const auto& [sql, one] : kept_) api->finalize(one);
  kept_.clear();
}

statement::statement(sqlite3* database, std::string_view sql)
    : database_(database), is_(compiled(database, sql, 0)) {}

statement::~statement() {
  if (kept_by_ == nullptr) {
    api->finalize(is_);
  } else {
    kept_by_->give_back(is_);
  }
}

statement& statement::bind(int at, std::int64_t integer) {
  return checked(api->bind_int64(is_, at, integer));
}

statement& statement::bind(int at, std::string_view text) {
  return checked(api->bind_text64(is_, at, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8));
}

statement& statement::bind(int at, const value& of) {
  switch (of.type) {
    case SQLITE_INTEGER:
      return bind(at, of.integer);
    case SQLITE_FLOAT:
      return checked(api->bind_double(is_, at, of.real));
    case SQLITE_TEXT:
      return bind(at, std::string_view(of.bytes));
    case SQLITE_BLOB:
      return bind_blob(at, of.bytes);
    default:
      return checked(api->bind_null(is_, at));
  }
}

statement& statement::bind_blob(int at, std::string_view bytes) {
  if (bytes.empty()) return checked(api->bind_zeroblob(is_, at, 0));
  return checked(api->bind_blob64(is_, at, bytes.data(), bytes.size(), SQLITE_TRANSIENT));
}

statement& statement::bind_all(const row& values, int from) {
  for (const value& each : values) bind(from++, each);
  return *this;
}

bool statement::step() {
  const int result = api->step(is_);
  if (result == SQLITE_ROW) return true;
  if (result == SQLITE_DONE) return false;
  throw engine_error(database_, result);
}

void statement::run() {
  while (step()) {
  }
  api->reset(is_);
}

int statement::try_run() { return api->step(is_); }
void statement::reset() { api->reset(is_); }

std::int64_t statement::integer(int at) const { return api->column_int64(is_, at); }
bool statement::is_null(int at) const { return api->column_type(is_, at) == SQLITE_NULL; }
std::string statement::text(int at) const { return bytes(api->column_text(is_, at), at); }
std::string statement::blob(int at) const { return bytes(api->column_blob(is_, at), at); }

row statement::whole() const {
  row is;
  for (int i = 0; i < api->column_count(is_); ++i) is.push_back(value::of(api->column_value(is_, i)));
  return is;
}

statement& statement::checked(int result) {
  if (result != SQLITE_OK) throw engine_error(database_, result);
  return *this;
}

std::string statement::bytes(const void* data, int at) const {
  if (data == nullptr) return {};
  return {static_cast<const char*>(data), static_cast<std::size_t>(api->column_bytes(is_, at))};
}

sql::answer answer_to(sqlite3* database, const std::string& sql) {
  sql::answer all;
  for (statement asked(database, sql); asked.step();) {
    auto& cells = all.rows.emplace_back();
    for (int i = 0; i < asked.columns(); ++i)
      cells.push_back(asked.is_null(i) ? std::nullopt : std::optional(asked.text(i)));
  }
  return all;
}

void execute(sqlite3* database, const std::string& sql) {
  const int result = api->exec(database, sql.c_str(), nullptr, nullptr, nullptr);
  if (result != SQLITE_OK) throw engine_error(database, result);
}

void reset_statements(sqlite3* on) {
  for (sqlite3_stmt* each = api->next_stmt(on, nullptr); each != nullptr; each = api->next_stmt(on, each)) {
    if (api->stmt_busy(each) != 0) api->reset(each);
  }
}

}  // namespace vow::sqlite
