#include "participant-sdk/databases/sqlite/xa/phase_two.h"

#include <optional>
#include <string>

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "participant-sdk/databases/sqlite/errors.h"
#include "participant-sdk/databases/sqlite/xa/foreign_keys.h"
#include "participant-sdk/databases/sqlite/xa/row_images.h"
#include "participant-sdk/support/scope_exit.h"

namespace vow::sqlite {

transaction::transaction(engine& on) : on_(on) { statement(on, "BEGIN IMMEDIATE").run(); }

transaction::~transaction() {
  if (api->get_autocommit(on_) == 0) api->exec(on_, "ROLLBACK", nullptr, nullptr, nullptr);
}

void transaction::commit() { statement(on_, "COMMIT").run(); }

namespace {

// Disables foreign keys, triggers and CHECK constraints while row images are applied, since they already ran
// with the original statements. Must be constructed outside a transaction, the only place where foreign keys
// can be toggled. Forces SQLite to recompile all statements.
class quiet {
 public:
  quiet(engine& on, bool foreign_keys) : on_(on), foreign_keys_(foreign_keys) {
    execute(on_, "PRAGMA foreign_keys = OFF");
    execute(on_, "PRAGMA ignore_check_constraints = ON");
    api->db_config(on_, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
  }
  ~quiet() {
    api->db_config(on_, SQLITE_DBCONFIG_ENABLE_TRIGGER, 1, nullptr);
    api->exec(on_, "PRAGMA ignore_check_constraints = OFF", nullptr, nullptr, nullptr);
    if (foreign_keys_) api->exec(on_, "PRAGMA foreign_keys = ON", nullptr, nullptr, nullptr);
  }
  quiet(const quiet&) = delete;
  quiet& operator=(const quiet&) = delete;

 private:
  engine& on_;
  const bool foreign_keys_;
};

void put_in_place(database& in, engine& on, const record::row& is) {
  const kept_rows kept = kept_rows::decode(is.payload);
  const std::string changed = keeping::changed_since(on, in.known(), kept);
  if (!changed.empty()) throw failures::changed_behind(is.which, in.path(), changed);
  try {
    keeping::put_in_place(on, in.known(), kept);
  } catch (const engine_error& why) {
    if (why.code != SQLITE_CONSTRAINT) throw;
    throw failures::changed_behind(is.which, in.path(), fmt::format("rows or indexes ({})", why.what()));
  }
  std::uint64_t dangling = 0;
  for (const kept_rows::of_table& each : kept.tables) {
    dangling += dangling_references(on, *in.known().find(each.name), each.rows);
  }
  if (dangling > kept.dangling)
    throw failures::changed_behind(is.which, in.path(), "referenced parent rows");
}

void ending(database& in, const preparation& which, const std::function<void(engine& on)>& work) {
  between_branches(in, "cannot finish " + which.name(), which.xid, work);
  in.waiting().may_be_free();
}

// Marks the branch `committed` first, so that the guard triggers allow the writes. Returns false and changes
// nothing if foreign keys, triggers or CHECK constraints exist and are not disabled.
bool try_to_commit(database& in, engine& on, const preparation& which, bool is_quiet) {
  transaction all(on);
  const auto found = records::exist(on) ? records::find(on, which) : std::nullopt;
  if (!found) throw failures::not_on_record(which, in.path());
  if (found->which != which || found->state == record::state::cancelled)
    throw failures::cannot_commit(which, in.path(), found->which.name(), record::name(found->state));
  if (found->state == record::state::committed) return true;
  in.known().refresh(on);
  if (in.known().has_rules() && !is_quiet) return false;
  records::change(on, which, record::state::committed);
  put_in_place(in, on, *found);
  all.commit();
  return true;
}

}  // namespace

void between_branches(database& in, const std::string& problem, const std::string& xid,
                      const std::function<void(engine& on)>& work) {
  try {
    const database::turn turn(in, database::clock::time_point::max(), xid);
    in.as_vow([&] {
      reset_statements(turn.on());
      work(turn.on());
    });
  } catch (const rolled_back&) {  // no lease, so the state of prepared branches is unknown
    throw failures::not_now(xid, problem, in.path(), "a branch of this process is active in it", "");
  } catch (const engine_error& why) {
    throw failures::not_now(
        xid, problem, in.path(), why.what(),
        why.is_busy() ? "another process is writing to the database; " : "fix the SQLite error; ");
  } catch (const vow::error&) {
    throw;
  } catch (const std::runtime_error& why) {
    throw failures::unreadable(xid, problem, in.path(), why.what());
  }
}

void commit_prepared(database& in, const preparation& which) {
  ending(in, which, [&](engine& on) {
    const bool had_no_rules = !in.known().has_rules();  // as of the last refresh
    if (had_no_rules && try_to_commit(in, on, which, false)) return;
    const quiet quiet(on, in.foreign_keys());
    (void)try_to_commit(in, on, which, true);
  });
}

void rollback_prepared(database& in, const preparation& which) {
  ending(in, which, [&](engine& on) {
    transaction all(on);
    records::make(on);
    const auto found = records::find(on, which);
    if (found && (found->which != which || found->state == record::state::cancelled)) return;
    if (found && found->state == record::state::committed) throw failures::cannot_roll_back(which);
    if (found) {
      records::change(on, which, record::state::cancelled);
    } else {
      (void)records::add(
          on, {which, record::kind::xa, {}, record::state::cancelled, {}});  // a no-op after the deadline
    }
    all.commit();
  });
}

std::vector<vow::database::found> list_prepared(database& in) {
  std::vector<vow::database::found> all;
  between_branches(in, "cannot list prepared branches", {}, [&](engine& on) {
    if (!records::exist(on)) return;
    const auto run = [&](const std::string& sql) { return answer_to(on, sql); };
    for (const auto& each : sql::list_records(run, dialect, "kind = 'xa'", false, 1))
      all.push_back({each.which, each.age});
  });
  return all;
}

bool alone(const database& in, const std::function<void()>& task) {
  const std::string path = in.path() + "-vow-recovery";
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (file == -1) throw failures::no_lock_file(path);
  const sdk::AtExit closing([&] { ::close(file); });
  if (::flock(file, LOCK_EX | LOCK_NB) != 0) return false;
  task();
  return true;
}

}  // namespace vow::sqlite
