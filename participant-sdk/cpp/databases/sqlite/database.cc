#include "participant-sdk/cpp/databases/sqlite/database.h"

#include <algorithm>
#include <map>
#include <new>
#include <set>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/sqlite/authorizer.h"
#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/errors.h"

namespace vow::sqlite {

// The open databases of this process. Function-local, because resources may precede main().
struct Database::Registry {
  std::mutex mutex;  // guards what follows
  std::set<Identity> files;
  std::map<const sqlite3*, const Database*> by_connection;
};

Database::Registry& Database::registry() {
  static Registry instance;
  return instance;
}

const Database* Database::find(const sqlite3* connection) {
  const std::lock_guard lock(registry().mutex);
  const auto it = registry().by_connection.find(connection);
  return it == registry().by_connection.end() ? nullptr : it->second;
}

Database::Database(std::string path, options opts) : path_(std::move(path)), options_(std::move(opts)) {
  try {
    open();
    claim();
    configure();
    install_hooks();
  } catch (const EngineError& cause) {
    close();
    throw failures::cannot_use(path_, cause.what());
  } catch (...) {
    close();
    throw;
  }
}

// After fork(), the child must not close the connection: that would checkpoint the parent's file.
Database::~Database() {
  if (is_owner_process()) {
    close();
  } else {
    (void)engine_.release();
  }
}

// Statements that the application has not finalized keep the connection open, but can no longer write.
void Database::close() noexcept {
  if (connection_ == nullptr) return;
  engine_.reset();

  if (options_.connection && !has_hooks_) {  // the hooks may belong to another resource
    connection_ = nullptr;
    const std::lock_guard lock(registry().mutex);
    if (claimed_) registry().files.erase(identity_);
    return;
  }

  api->set_authorizer(connection_, nullptr, nullptr);
  api->preupdate_hook(connection_, nullptr, nullptr);
  if (options_.connection) {
    api->commit_hook(connection_, nullptr, nullptr);
  } else {
    api->commit_hook(connection_, [](void*) { return 1; }, nullptr);  // turns every commit into a rollback
    api->close_v2(connection_);
  }

  const std::lock_guard lock(registry().mutex);
  registry().by_connection.erase(connection_);
  connection_ = nullptr;
  if (claimed_) registry().files.erase(identity_);
}

void Database::throw_if_unusable(const std::vector<finding>& found) const {
  for (const finding& item : found) {
    const bool is_accepted = item.code == codes::commits_not_durable && options_.allow_non_durable;
    if (item.level != severity::error || is_accepted) continue;
    throw misuse({item.code, path_ + " is misconfigured: " + item.message, item.remedy, {}});
  }
}

void Database::open() {
  throw_if_unusable(check_library());

  connection_ = options_.connection.get();
  if (connection_ == nullptr) {
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_FULLMUTEX;
    const int result = api->open_v2(path_.c_str(), &connection_, flags, options_.vfs);
    if (connection_ == nullptr) throw std::bad_alloc();
    if (result != SQLITE_OK) throw EngineError(connection_, result);
  }

  api->busy_timeout(connection_, static_cast<int>(options_.lock_timeout.count()));
  engine_ = std::make_unique<Engine>(connection_);
}

void Database::claim() {
  struct stat status{};
  if (::stat(path_.c_str(), &status) != 0) return;  // not on the default file system
  identity_ = {status.st_dev, status.st_ino};
  const std::lock_guard lock(registry().mutex);
  claimed_ = registry().files.insert(identity_).second;
  if (!claimed_) throw failures::opened_twice(path_);
}

void Database::configure() {
  run_script(connection_, "PRAGMA synchronous = FULL");
  if (options_.on_open) options_.on_open(connection_);
  const std::string mode = query_text(connection_, "PRAGMA journal_mode = WAL");
  if (mode != "wal") throw failures::no_wal(path_, mode);
  throw_if_unusable(check_settings(*engine_));
  foreign_keys_ = query_integer(connection_, "PRAGMA foreign_keys") != 0;
}

void Database::install_hooks() {
  has_hooks_ = true;
  {
    const std::lock_guard lock(registry().mutex);
    registry().by_connection.emplace(connection_, this);
  }
  api->set_authorizer(connection_, &Database::authorize, this);
  const Hooks previous = set_hooks();
  if (previous != Hooks{}) throw failures::hook_conflict(path_);
}

void Database::check_hooks(const std::string& xid) {
  const Hooks previous = set_hooks();
  if (previous != Hooks{this, this}) throw failures::hook_conflict(xid, path_);
}

Database::Hooks Database::set_hooks() {
  const auto on_preupdate = [](void* self, sqlite3* conn, int operation, char const* db_name,
                               char const* name, sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) {
    auto& db = *static_cast<Database*>(self);
    if (!db.is_adapter_thread() && db.writes_ != nullptr) {
      db.writes_->record_change(conn, operation, db_name, name, old_rowid, new_rowid);
    }
  };
  // A nonzero result turns the commit into a rollback.
  const auto on_commit = [](void* self) { return static_cast<Database*>(self)->is_adapter_thread() ? 0 : 1; };

  // The preupdate hook stays installed: a statement compiled without it could truncate a table unnoticed.
  void* const previous_preupdate = api->preupdate_hook(connection_, on_preupdate, this);
  void* const previous_commit = api->commit_hook(connection_, on_commit, this);
  return {previous_preupdate, previous_commit};
}

int Database::authorize(void* self, int action, const char* first, const char* second, const char* db_name,
                        const char*) noexcept {
  auto& db = *static_cast<Database*>(self);
  if (db.is_adapter_thread()) return SQLITE_OK;

  try {
    if (db.is_active_) {
      db.rejection_reason_ = sqlite::rejection_reason(db.tables_, action, first, second, db_name);
    } else {
      db.rejection_reason_ = "no branch is active on this connection";
    }
    return db.rejection_reason_.empty() ? SQLITE_OK : SQLITE_DENY;
  } catch (...) {
    return SQLITE_DENY;
  }
}

void Database::throw_if_forked() const {
  if (!is_owner_process()) throw failures::opened_before_fork(path_);
}

Database::Lease::Lease(Database& db, ConnectionQueue::Ticket& ticket, Clock::time_point until,
                       const std::string& xid, const std::stop_token& stop)
    : db_(db) {
  db.throw_if_forked();
  if (!ticket.acquire(until, stop)) throw failures::busy(xid, db.path_, db.queue_.wait_reason());
}

Database::Lease::Lease(Database& db, Clock::time_point until, const std::string& xid) : db_(db) {
  db.throw_if_forked();
  if (!db.queue_.acquire_priority(std::min(until, Clock::now() + db.options_.lock_timeout))) {
    throw failures::busy(xid, db.path_, db.queue_.wait_reason());
  }
}

void Database::release() {
  writes_ = nullptr;
  is_active_ = false;
  {
    const std::lock_guard lock(mutex_);
    active_xid_.clear();
  }
  queue_.release();
}

std::vector<finding> check_library() {
  std::vector<finding> findings;
  if (api->compileoption_used("ENABLE_PREUPDATE_HOOK") == 0 || api->libversion_number() < 3'037'000) {
    findings.push_back(
        {severity::error, codes::database_version_unsupported,
         std::string("SQLite ") + api->libversion() + " cannot report which rows a statement changes",
         "link SQLite 3.37 or later, compiled with SQLITE_ENABLE_PREUPDATE_HOOK"});
  }

  if (api->threadsafe() == 0) {
    findings.push_back({severity::error, codes::database_version_unsupported,
                        "SQLite is compiled without SQLITE_THREADSAFE",
                        "link a thread-safe build: phase two runs on the client's threads"});
  }

  if (api->libversion_number() < 3'051'003) {
    findings.push_back(
        {severity::warning, codes::sqlite_wal_corruption_bug,
         std::string("SQLite ") + api->libversion() +
             " can corrupt a database in WAL mode that several connections write to or checkpoint",
         "use SQLite 3.51.3 or later; until then open the file from one process with one connection"});
  }
  return findings;
}

std::vector<finding> check_settings(Engine& conn) {
  std::vector<finding> findings;
  const std::string mode = query_text(conn, "PRAGMA main.journal_mode");
  if (mode != "wal") {
    findings.push_back({severity::info, codes::sqlite_not_in_wal_mode, "the journal is in mode " + mode,
                        "no action is needed: opening the resource switches it to WAL permanently"});
  }

  constexpr std::int64_t synchronous_full = 2;
  if (query_integer(conn, "PRAGMA main.synchronous") < synchronous_full) {
    findings.push_back({severity::error, codes::commits_not_durable,
                        "PRAGMA synchronous is below FULL: a power failure could lose prepared branches",
                        "set it to FULL or EXTRA in on_open, or accept the risk with allow_non_durable"});
  }

  const std::string encoding = query_text(conn, "PRAGMA encoding");
  if (encoding != "UTF-8") {
    findings.push_back({severity::error, codes::sqlite_encoding_not_utf_8, "the text encoding is " + encoding,
                        "copy the data into a database created with PRAGMA encoding = 'UTF-8'"});
  }

  if (query_integer(conn, "SELECT count(*) FROM temp.sqlite_schema") > 0) {
    findings.push_back(
        {severity::error, codes::sqlite_connection_modified,
         "the connection has temporary tables, views or triggers",
         "create them on another connection: temporary triggers would fire again at the commit"});
  }
  return findings;
}

bool Database::execute_row_request(const row_request& request) const {
  try {
    Statement stmt(connection_, sql::statement_for(request, dialect, options_.version_column));
    const bool has_row = stmt.step();
    const bool is_write = request.operation == row_request::kind::advance ||
                          request.operation == row_request::kind::fence || request.is_message();
    return is_write ? api->changes(connection_) > 0 : has_row;
  } catch (const EngineError& cause) {
    const bool is_caused_by_request = cause.code == SQLITE_ERROR || cause.code == SQLITE_AUTH;
    if (!is_caused_by_request && !request.is_message()) throw;
    const bool is_refused = cause.code == SQLITE_AUTH && !rejection_reason_.empty();
    throw sql::failure({.sqlstate = {}, .message = is_refused ? rejection_reason_ : cause.what()});
  }
}

}  // namespace vow::sqlite
