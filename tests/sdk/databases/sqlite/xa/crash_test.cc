// Tests that a crash at any point leaves either no branch or a prepared one that another process can finish.
#include <csignal>
#include <filesystem>
#include <functional>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"
#include "participant-sdk/cpp/tcc/actions.h"
#include "tests/sdk/databases/sqlite/crashing_vfs.h"
#include "tests/sdk/databases/sqlite/databases.h"

namespace vow::sqlite {
namespace {

using ::testing::UnorderedElementsAre;

const std::string work =
    "UPDATE t SET u = u || 'x'; DELETE FROM t WHERE id = 2; INSERT INTO t(u) VALUES ('new'); INSERT INTO k "
    "SELECT u, id FROM t";

class CrashOnSqlite : public OnSqlite {
 protected:
  CrashOnSqlite() {
    make(
        "PRAGMA journal_mode=WAL; CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, u UNIQUE); CREATE "
        "TABLE "
        "k(k PRIMARY KEY, id) WITHOUT ROWID; INSERT INTO t(u) VALUES ('a'),('b'),('c')");
    before_ = content(path_);
    const std::string twin = directory_.path() + "/twin.db";
    std::filesystem::copy_file(path_, twin);
    EXPECT_EQ(plain(twin).run("BEGIN;" + work + ";COMMIT"), "");
    after_ = content(twin);
  }

  // Runs `task` in a child process. Returns true if it completed without being killed.
  static bool child_completes(const std::function<void()>& task) {
    const pid_t child = ::fork();
    if (child == 0) {
      try {
        task();
        ::_exit(0);
      } catch (const std::exception& cause) {
        (void)!::write(2, cause.what(), std::string_view(cause.what()).size());
        ::_exit(1);
      }
    }
    int status = 0;
    EXPECT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_FALSE(WIFEXITED(status) && WEXITSTATUS(status) != 0) << "the child failed";
    return WIFEXITED(status);
  }
  // Kills the process just before the nth VDBE instruction.
  static void die_at_instruction(sqlite3* db, int nth) {
    static int left;
    left = nth;
    sqlite3_progress_handler(
        db, 1, [](void*) { return --left > 0 ? 0 : ::kill(::getpid(), SIGKILL); }, nullptr);
  }
  void restore() {
    for (const char* end : {"", "-wal", "-shm"}) std::filesystem::remove(path_ + end);
    std::filesystem::copy_file(directory_.path() + "/saved.db", path_);
  }
  void save() { std::filesystem::copy_file(path_, directory_.path() + "/saved.db"); }

  std::string before_;
  std::string after_;
};

TEST_F(CrashOnSqlite, PreparedBranchSurvivesProcess) {
  const preparation id = new_preparation();
  ASSERT_FALSE(child_completes([&] {
    Database db(path_);
    XaBranch branch(db, id, soon());
    run(branch.connection(), work);
    if (branch.prepare() == prepare_result::prepared) ::kill(::getpid(), SIGKILL);
  }));
  EXPECT_EQ(content(path_), before_);
  Database db(path_);
  ASSERT_EQ(list_prepared(db).size(), 1u);
  EXPECT_EQ(list_prepared(db)[0].id, id);
  commit_prepared(db, id);
  EXPECT_EQ(content(path_), after_);
}

TEST_F(CrashOnSqlite, ActiveBranchLeavesNoTrace) {
  ASSERT_FALSE(child_completes([&] {
    Database db(path_);
    XaBranch branch(db, new_preparation(), soon());
    run(branch.connection(), work);
    ::kill(::getpid(), SIGKILL);
  }));
  EXPECT_EQ(content(path_), before_);
  Database db(path_);
  EXPECT_TRUE(list_prepared(db).empty());
  EXPECT_EQ(plain(path_).run("DELETE FROM k"), "");
}

TEST_F(CrashOnSqlite, PrepareIsAtomicAtEveryInstruction) {
  save();
  int prepared = 0;
  int kills = 0;
  for (int nth = 1, ended = 0; ended == 0; nth += 1 + nth / 8) {
    restore();
    const preparation id = new_preparation();
    ended = child_completes([&] {
      Database db(path_);
      XaBranch branch(db, id, soon());
      run(branch.connection(), work);
      die_at_instruction(branch.connection(), nth);
      EXPECT_EQ(branch.prepare(), prepare_result::prepared);
    });
    kills += ended == 0 ? 1 : 0;
    EXPECT_EQ(content(path_), before_) << nth;
    Database db(path_);
    const bool exists = !list_prepared(db).empty();
    prepared += exists ? 1 : 0;
    EXPECT_EQ(plain(path_).run("BEGIN; DELETE FROM t; ROLLBACK").empty(), !exists) << nth;
    if (exists) commit_prepared(db, id);
    EXPECT_EQ(content(path_), exists ? after_ : before_) << nth;
    EXPECT_EQ(plain(path_).run("DELETE FROM k"), "") << nth;
  }
  EXPECT_GT(kills, 20);
  EXPECT_GT(prepared, 0);
}

TEST_F(CrashOnSqlite, CommitRecoversAtEveryInstruction) {
  preparation id;
  {
    Database db(path_);
    id = prepare(db, work);
  }
  save();
  int kills = 0;
  for (int nth = 1, ended = 0; ended == 0; nth += 1 + nth / 8) {
    restore();
    ended = child_completes([&] {
      Database db(path_, {.on_open = [&](sqlite3* opened) { die_at_instruction(opened, nth); }});
      commit_prepared(db, id);
    });
    kills += ended == 0 ? 1 : 0;
    Database db(path_);
    commit_prepared(db, id);
    EXPECT_EQ(content(path_), after_) << nth;
  }
  EXPECT_GT(kills, 20);
}

// COMMIT writes and syncs within a single instruction, so crash at the VFS level too.
TEST_F(CrashOnSqlite, CommitRecoversAtEveryWrite) {
  preparation id;
  {
    Database db(path_);
    id = prepare(db, work);
  }
  save();
  int kills = 0;
  for (int nth = 1, ended = 0; ended == 0; ++nth) {
    restore();
    ended = child_completes([&] {
      vow::testing::CrashingVfs deadly(nth);
      Database db(path_, {.vfs = deadly.name()});
      commit_prepared(db, id);
    });
    kills += ended == 0 ? 1 : 0;
    Database db(path_);
    commit_prepared(db, id);
    EXPECT_EQ(content(path_), after_) << nth;
  }
  EXPECT_GT(kills, 5);
}

TEST_F(CrashOnSqlite, PrepareIsAtomicAtEveryWrite) {
  save();
  int kills = 0;
  for (int nth = 1, ended = 0; ended == 0; ++nth) {
    restore();
    const preparation id = new_preparation();
    ended = child_completes([&] {
      vow::testing::CrashingVfs deadly(nth);
      Database db(path_, {.vfs = deadly.name()});
      XaBranch branch(db, id, soon());
      run(branch.connection(), work);
      EXPECT_EQ(branch.prepare(), prepare_result::prepared);
    });
    kills += ended == 0 ? 1 : 0;
    Database db(path_);
    const bool exists = !list_prepared(db).empty();
    EXPECT_EQ(content(path_), before_) << nth;
    EXPECT_EQ(plain(path_).run("BEGIN; DELETE FROM t; ROLLBACK").empty(), !exists) << nth;
    if (exists) commit_prepared(db, id);
    EXPECT_EQ(content(path_), exists ? after_ : before_) << nth;
  }
  EXPECT_GT(kills, 5);
}

// An action's work and its row in vow_branch must be atomic.

class CrashInActionOnSqlite : public CrashOnSqlite {
 protected:
  CrashInActionOnSqlite() {
    EXPECT_EQ(plain(path_).run("CREATE TABLE done(what)"), "");
    save();
  }
  // A process with an action whose callbacks each insert a row.
  struct Process {
    Process(const std::string& path, const char* vfs)
        : db(path, {.vfs = vfs}), store(db, std::chrono::hours(1)) {
      const auto recorder = [](const char* step) {
        return [step](void* handle, const branch_info&, std::string& bytes) {
          run_script(static_cast<sqlite3*>(handle), std::string("INSERT INTO done VALUES ('") + step + "')");
          bytes += step;
        };
      };
      action = actions.add({.name = "note",
                            .kind = record::kind::tcc,
                            .on_try = recorder("attempted"),
                            .on_confirm = recorder("confirmed"),
                            .on_cancel = recorder("cancelled")});
      store.create_table();
    }
    Database db;
    RecordStore store;
    sdk::Actions actions{&store};
    std::shared_ptr<const sdk::ActionDefinition> action;
  };
  // Returns the branch's state and the callbacks that took effect.
  std::string found() {
    return plain(path_).text(
        "SELECT coalesce((SELECT state FROM vow_branch), 'none') || ': ' || coalesce((SELECT "
        "group_concat(what, ' ') FROM done), 'nothing')");
  }
  using Step = std::function<void(Process& process)>;
  // Crashes `step` at each write, then runs `after` in a new process. Returns the states observed before and
  // after that.
  std::set<std::string> states_after_crashes(const Step& before, const Step& step, const Step& after) {
    std::set<std::string> all;
    int kills = 0;
    for (int nth = 1, ended = 0; ended == 0; ++nth) {
      restore();
      if (before) {
        Process first(path_, nullptr);
        before(first);
      }
      ended = child_completes([&] {
        vow::testing::CrashingVfs deadly(nth);
        Process process(path_, deadly.name());
        step(process);
      });
      kills += ended == 0 ? 1 : 0;
      Process next(path_, nullptr);
      const std::string left = found();
      after(next);
      all.insert(left + " -> " + found());
    }
    EXPECT_GT(kills, 5);
    return all;
  }

  const preparation id_{new_preparation().xid, "-branch", 9};
  const Step attempt_ = [&](Process& process) { (void)process.actions.begin(process.action, id_, ""); };
  const Step confirm_ = [&](Process& process) { process.actions.commit(id_); };
  const Step cancel_ = [&](Process& process) { process.actions.rollback(id_); };
};

TEST_F(CrashInActionOnSqlite, TryIsAtomicWithItsRow) {
  EXPECT_THAT(states_after_crashes(nullptr, attempt_, cancel_),
              UnorderedElementsAre("none: nothing -> cancelled: nothing",
                                   "prepared: attempted -> cancelled: attempted cancelled"));
}

TEST_F(CrashInActionOnSqlite, ConfirmRunsOnce) {
  EXPECT_THAT(states_after_crashes(attempt_, confirm_, confirm_),
              UnorderedElementsAre("prepared: attempted -> committed: attempted confirmed",
                                   "committed: attempted confirmed -> committed: attempted confirmed"));
}

TEST_F(CrashInActionOnSqlite, CancelRunsOnce) {
  EXPECT_THAT(states_after_crashes(attempt_, cancel_, cancel_),
              UnorderedElementsAre("prepared: attempted -> cancelled: attempted cancelled",
                                   "cancelled: attempted cancelled -> cancelled: attempted cancelled"));
}

}  // namespace
}  // namespace vow::sqlite
