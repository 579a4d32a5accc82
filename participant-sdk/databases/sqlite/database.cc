#include "participant-sdk/databases/sqlite/database.h"

#include <algorithm>
#include <map>
#include <new>
#include <set>

#include "participant-sdk/databases/sqlite/authorizer.h"
#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/errors.h"

namespace vow::sqlite {

// The open databases of this process. Function-local, because resources may precede main().
struct database::Registry {
  std::mutex mutex;  // guards what follows
  std::set<identity> files;
  std::map<const sqlite3*, const database*> by_connection;
};

database::Registry& database::all() {
  static Registry all;
  return all;
}

const database* database::of(const sqlite3* connection) {
  const std::lock_guard lock(all().mutex);
  const auto at = all().by_connection.find(connection);
  return at == all().by_connection.end() ? nullptr : at->second;
}

database::database(std::string path, options how) : path_(std::move(path)), how_(std::move(how)) {
  try {
    open();
    claim();
    set_up();
    install_hooks();
  } catch (const engine_error& why) {
    const std::string said = why.what();
    close();
    throw failures::cannot_use(path_, said);
  } catch (...) {
    close();
    throw;
  }
}

// After fork(), the child must not close the connection: that would checkpoint the parent's file.
database::~database() {
  if (is_of_this_process()) {
    close();
  } else {
    (void)engine_.release();
  }
}

// Statements that the application has not finalized keep the connection open, but can no longer write.
void database::close() noexcept {
  if (connection_ == nullptr) return;
  engine_.reset();
  if (how_.connection && !has_hooks_) {  // the hooks may belong to another resource
    connection_ = nullptr;
    const std::lock_guard lock(all().mutex);
    if (claimed_) all().files.erase(identity_);
    return;
  }
  api->set_authorizer(connection_, nullptr, nullptr);
  api->preupdate_hook(connection_, nullptr, nullptr);
  if (how_.connection) {
    api->commit_hook(connection_, nullptr, nullptr);
  } else {
    api->commit_hook(
        connection_, [](void*) { return 1; }, nullptr);
    api->close_v2(connection_);
  }
  const std::lock_guard lock(all().mutex);
  all().by_connection.erase(std::exchange(connection_, nullptr));
  if (claimed_) all().files.erase(identity_);
}

void database::refuse(const std::vector<finding>& found) const {
  for (const finding& each : found) {
    if (each.how != severity::blocks || (each.code == "VOW-5153" && how_.may_lose_on_power_failure)) continue;
    throw misuse({each.code, path_ + " is misconfigured: " + each.what, each.remedy, {}});
  }
}

void database::open() {
  refuse(check_library());
  connection_ = how_.connection.get();
  const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_FULLMUTEX;
  const int result =
      connection_ != nullptr ? SQLITE_OK : api->open_v2(path_.c_str(), &connection_, flags, how_.vfs);
  if (connection_ == nullptr) throw std::bad_alloc();
  if (result != SQLITE_OK) throw engine_error(connection_, result);
  api->busy_timeout(connection_, static_cast<int>(how_.wait_max.count()));
  engine_ = std::make_unique<engine>(connection_);
}

void database::claim() {
  struct stat status {};
  if (::stat(path_.c_str(), &status) != 0) return;  // not on the default file system
  identity_ = {status.st_dev, status.st_ino};
  const std::lock_guard lock(all().mutex);
  claimed_ = all().files.insert(identity_).second;
  if (!claimed_) throw failures::opened_twice(path_);
}

void database::set_up() {
  execute(connection_, "PRAGMA synchronous = FULL");
  if (how_.on_open) how_.on_open(connection_);
  const std::string mode = text_of(connection_, "PRAGMA journal_mode = WAL");
  if (mode != "wal") throw failures::no_wal(path_, mode);
  refuse(check_settings(*engine_));
  foreign_keys_ = integer_of(connection_, "PRAGMA foreign_keys") != 0;
}

void database::install_hooks() {
  has_hooks_ = true;
  {
    const std::lock_guard lock(all().mutex);
    all().by_connection.emplace(connection_, this);
  }
  api->set_authorizer(connection_, &database::authorize, this);
  if (set_hooks() != hooks{}) throw failures::hook_in_the_way(path_);
}

void database::check_hooks(const std::string& xid) {
  if (set_hooks() != hooks{this, this}) throw failures::hook_in_the_way(xid, path_);
}

database::hooks database::set_hooks() {
  // The hook stays installed: a statement compiled without it could truncate a table unnoticed.
  void* const before_changes = api->preupdate_hook(
      connection_,
      [](void* self, sqlite3* on, int operation, char const* in, char const* name, sqlite3_int64 from,
         sqlite3_int64 to) {
        auto& is = *static_cast<database*>(self);
        if (!is.works_as_vow() && is.noting_ != nullptr) is.noting_->note(on, operation, in, name, from, to);
      },
      this);
  void* const at_commits = api->commit_hook(
      connection_, [](void* self) { return static_cast<database*>(self)->works_as_vow() ? 0 : 1; }, this);
  return {before_changes, at_commits};
}

int database::authorize(void* self, int action, const char* first, const char* second, const char* in,
                        const char*) noexcept {
  auto& is = *static_cast<database*>(self);
  if (is.works_as_vow()) return SQLITE_OK;
  try {
    is.refusal_ = !is.is_at_work_ ? "no branch is active on this connection"
                                  : sqlite::refusal(is.tables_, action, first, second, in);
    return is.refusal_.empty() ? SQLITE_OK : SQLITE_DENY;
  } catch (...) {
    return SQLITE_DENY;
  }
}

void database::check_process() const {
  if (!is_of_this_process()) throw failures::opened_before_fork(path_);
}

database::turn::turn(database& of, line::place& as, clock::time_point until, const std::string& xid,
                     const std::stop_token& stop)
    : of_(of) {
  of.check_process();
  if (!as.take(until, stop)) throw failures::busy(xid, of.path_, of.waiting_.obstacle());
}

database::turn::turn(database& of, clock::time_point until, const std::string& xid) : of_(of) {
  of.check_process();
  if (!of.waiting_.take_between(std::min(until, clock::now() + of.how_.wait_max)))
    throw failures::busy(xid, of.path_, of.waiting_.obstacle());
}

void database::give_back() {
  noting_ = nullptr;
  is_at_work_ = false;
  {
    const std::lock_guard lock(mutex_);
    branch_of_.clear();
  }
  waiting_.give_back();
}

std::vector<finding> check_library() {
  std::vector<finding> into;
  if (api->compileoption_used("ENABLE_PREUPDATE_HOOK") == 0 || api->libversion_number() < 3'037'000) {
    into.push_back(
        {severity::blocks, "VOW-5150",
         std::string("SQLite ") + api->libversion() + " cannot report which rows a statement changes",
         "link SQLite 3.37 or later, compiled with SQLITE_ENABLE_PREUPDATE_HOOK"});
  }
  if (api->threadsafe() == 0) {
    into.push_back({severity::blocks, "VOW-5150", "SQLite is compiled without SQLITE_THREADSAFE",
                    "link a thread-safe build: phase two runs on the client's threads"});
  }
  if (api->libversion_number() < 3'051'003) {
    into.push_back(
        {severity::warns, "VOW-5160",
         std::string("SQLite ") + api->libversion() +
             " can corrupt a database in WAL mode that several connections write to or checkpoint",
         "use SQLite 3.51.3 or later; until then open the file from one process with one connection"});
  }
  return into;
}

std::vector<finding> check_settings(engine& on) {
  std::vector<finding> into;
  const std::string mode = text_of(on, "PRAGMA main.journal_mode");
  if (mode != "wal") {
    into.push_back({severity::tells, "VOW-5152", "the journal is in mode " + mode,
                    "no action is needed: opening the resource switches it to WAL permanently"});
  }
  if (integer_of(on, "PRAGMA main.synchronous") < 2) {
    into.push_back({severity::blocks, "VOW-5153",
                    "PRAGMA synchronous is below FULL: a power failure could lose prepared branches",
                    "set it to FULL or EXTRA in on_open, or accept the risk with allow_non_durable"});
  }
  const std::string encoding = text_of(on, "PRAGMA encoding");
  if (encoding != "UTF-8") {
    into.push_back({severity::blocks, "VOW-5154", "the text encoding is " + encoding,
                    "copy the data into a database created with PRAGMA encoding = 'UTF-8'"});
  }
  if (integer_of(on, "SELECT count(*) FROM temp.sqlite_schema") > 0) {
    into.push_back({severity::blocks, "VOW-5155", "the connection has temporary tables, views or triggers",
                    "create them on another connection: temporary triggers would fire again at the commit"});
  }
  return into;
}

bool database::ask(const row_request& about) const {
  try {
    statement asked(connection_, sql::statement_for(about, dialect, how_.version_column));
    const bool is_there = asked.step();
    const bool changes = about.is == row_request::kind::advance || about.is == row_request::kind::fence;
    return changes ? api->changes(connection_) > 0 : is_there;
  } catch (const engine_error& why) {
    if (why.code != SQLITE_ERROR && why.code != SQLITE_AUTH) throw;  // not caused by the request
    const bool is_refused = why.code == SQLITE_AUTH && !refusal_.empty();
    throw sql::failure({.sqlstate = {}, .words = is_refused ? refusal_ : why.what()});
  }
}

}  // namespace vow::sqlite
