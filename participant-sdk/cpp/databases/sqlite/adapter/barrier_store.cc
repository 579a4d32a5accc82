#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"

#include <exception>

#include "participant-sdk/cpp/databases/sqlite/branch_table.h"
#include "participant-sdk/cpp/databases/sqlite/errors.h"
#include "participant-sdk/cpp/databases/sqlite/write_transaction.h"
#include "participant-sdk/cpp/databases/sqlite/xa/phase_two.h"

#include "vow/action.h"

namespace vow::sqlite {
namespace {

class RecordRows final : public record::rows {
 public:
  // `is_held` is true if a branch of the same transaction holds the database.
  RecordRows(Database& db, Engine& conn, bool is_held) : db_(db), conn_(conn), is_held_(is_held) {}

  bool add(const record::row& entry) override {
    if (would_run_callback(entry)) throw failures::blocked_by_own_branch(entry.id, db_.path());
    return db_.as_adapter([&] { return records::add(conn_, entry); });
  }
  std::optional<record::row> find(const preparation& id) override {
    auto found = db_.as_adapter([&] { return records::find(conn_, id); });
    if (found && would_run_callback(*found)) {
      throw failures::busy(id, db_.path(), "it is held by a branch of the same transaction");
    }
    return found;
  }
  void update(const preparation& id, record::state new_state, std::string_view payload) override {
    db_.as_adapter([&] { records::update(conn_, id, new_state, payload); });
  }
  bool access_row(const row_request& request) override { return db_.execute_row_request(request); }

 private:
  // Returns true if an application callback would run while that branch holds the database.
  [[nodiscard]] bool would_run_callback(const record::row& entry) const {
    return is_held_ && entry.kind == record::kind::tcc && entry.state == record::state::prepared;
  }

  Database& db_;
  Engine& conn_;
  const bool is_held_;
};

constexpr const char* access_failed = "cannot access the table vow_branch";

// Runs the work, and adds the reason for a rejected statement, which SQLite's error omits.
void run(const Database& db, const record::store::transaction& work, sqlite3* conn, RecordRows& table,
         const preparation& id) {
  try {
    work(conn, table);
  } catch (const vow::error&) {
    throw;
  } catch (const refused&) {
    throw;
  } catch (const std::exception&) {
    if (db.rejection_reason().empty()) throw;
    throw failures::not_permitted(id, db.path(), db.rejection_reason());
  }
}

}  // namespace

std::string RecordStore::create(const sql::TableSchema& schema) {
  const std::string name(schema.name);
  between_branches(db_, "cannot create the table " + name, {}, [&](Engine& conn) {
    if (records::table_exists(conn, schema)) return;
    sqlite::Transaction txn(conn);
    run_script(conn, std::string(schema.sqlite));
    txn.commit();
  });
  return "main." + name;
}

void RecordStore::create_table() {
  create(sql::branch_schema);
  table(sql::expiry_schema);
}

void RecordStore::transact(const preparation& id, const transaction& work) {
  // A saga step runs after its transaction has committed, so it can wait for that branch too.
  const bool is_step = id.is_saga_step();
  if (!is_step && db_.has_branch_of(id.xid)) throw failures::blocked_by_own_branch(id, db_.path());

  try {
    bool is_held = false;
    const auto find_holder = [&](Engine& conn) -> std::string {
      records::create_table(conn);
      const auto holder = records::holder(conn);
      is_held = !is_step && holder && holder->id.xid == id.xid;
      return !holder || is_held ? std::string() : records::describe_holder(holder->id);
    };

    const WriteTransaction txn(db_, Database::Clock::time_point::max(), id.xid, find_holder, nullptr);
    RecordRows table(db_, txn.cached(), is_held);
    run(db_, work, txn.connection(), table, id);

    db_.as_adapter([&] {
      txn.finish_work(id.xid);
      if (const auto commit_error = txn.commit()) throw failures::local_commit_in_doubt(id, *commit_error);
    });
  } catch (const EngineError& cause) {
    throw failures::action_failed(id, db_.path(), cause.what());
  }
}

void RecordStore::with_table(const std::string&, const TableUse& use) {
  between_branches(db_, access_failed, {}, [&](Engine& conn) {
    if (records::table_exists(conn)) use([&](const std::string& sql) { return query_all(conn, sql); });
  });
}

void RecordStore::if_table_exists(const sql::TableSchema& schema, const NamedTableUse& use) {
  const std::string name(schema.name);
  between_branches(db_, "cannot scan the table " + name, {}, [&](Engine& conn) {
    if (!records::table_exists(conn, schema)) return;
    use([&](const std::string& sql) { return query_all(conn, sql); }, "main." + name);
  });
}

}  // namespace vow::sqlite
