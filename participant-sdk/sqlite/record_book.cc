#include "participant-sdk/sqlite/record_book.h"

#include <exception>

#include "participant-sdk/sqlite/ends.h"
#include "participant-sdk/sqlite/failures.h"
#include "participant-sdk/sqlite/records.h"
#include "participant-sdk/sqlite/writing.h"

#include "vow/action.h"

namespace vow::sqlite {

bool record_rows::add(const record::row& one) {
  const bool is_attempt = one.kind == record::kind::tcc && one.state == record::state::prepared;
  if (is_attempt && is_held_) throw failures::own_branch_in_the_way(one.which, in_.path());
  return in_.as_vow([&] {
    statement put(on_,
                  "INSERT OR IGNORE INTO main.vow_branch(xid, branch, nonce, kind, action, state, payload, "
                  "created_at, deadline) SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, " +
                      std::string(records::now) + ", ?8 WHERE ?9 OR " + std::string(records::now) + " < ?8");
    put.bind(1, std::string_view(one.which.xid)).bind(2, std::string_view(one.which.branch));
    put.bind(3, static_cast<std::int64_t>(one.which.nonce)).bind(4, record::name(one.kind));
    put.bind(5, std::string_view(one.action)).bind(6, record::name(one.state)).bind_blob(7, one.payload);
    put.bind(8, record::deadline_ms_of(one.which)).bind(9, std::int64_t{one.although_late});
    put.run();
    return api->changes(on_) > 0;
  });
}

std::optional<record::row> record_rows::find(const preparation& which) {
  const auto found = in_.as_vow([&]() -> std::optional<record::row> {
    statement asked(on_,
                    "SELECT nonce, kind, action, state, payload FROM main.vow_branch WHERE xid = ?1 AND "
                    "branch = ?2");
    asked.bind(1, std::string_view(which.xid)).bind(2, std::string_view(which.branch));
    if (!asked.step()) return std::nullopt;
    return record::row{{which.xid, which.branch, static_cast<std::uint64_t>(asked.integer(0))},
                       asked.text(1) == "tcc" ? record::kind::tcc : record::kind::hooks,
                       asked.text(2),
                       record::state_of(asked.text(3)).value_or(record::state::cancelled),
                       asked.blob(4)};
  });
  const bool is_to_end = found && found->kind == record::kind::tcc && found->state == record::state::prepared;
  if (is_to_end && is_held_)
    throw failures::busy(which, in_.path(), "it is held by a branch of the same transaction");
  return found;
}

void record_rows::change(const preparation& which, record::state to, std::string_view payload) {
  in_.as_vow([&] {
    statement put(on_, "UPDATE main.vow_branch SET state = ?1, payload = ?2, created_at = " +
                           std::string(records::now) + " WHERE xid = ?3 AND branch = ?4");
    put.bind(1, record::name(to)).bind(3, std::string_view(which.xid));
    put.bind(4, std::string_view(which.branch));
    if (!payload.empty()) put.bind_blob(2, payload);
    put.run();
  });
}

namespace {

constexpr const char* not_used = "the table vow_branch could not be used";

// SQLite tells the work that a statement is not permitted, but not why.
void run(const database& in, const record::book::transaction& work, sqlite3* on, record_rows& table,
         const preparation& as) {
  try {
    work(on, table);
  } catch (const vow::error&) {
    throw;
  } catch (const refused&) {
    throw;
  } catch (const std::exception&) {
    if (in.refusal().empty()) throw;
    throw failures::not_permitted(as, in.path(), in.refusal());
  }
}

void commit(database& in, const writing& all, const preparation& as) {
  in.as_vow([&] {
    sqlite3* const on = all.connection();
    reset_statements(on);
    all.check_still_whole(as.xid);
    const int result = api->exec(on, "COMMIT", nullptr, nullptr, nullptr);
    if (result == SQLITE_OK) return;
    const engine_error why(on, result);
    const bool is_still_open = api->get_autocommit(on) == 0;
    if (is_still_open) throw why;
    throw failures::local_commit_in_doubt(as, in.path() + ": " + why.what());
  });
}

}  // namespace

void record_book::make() {
  between_branches(in_, not_used, {}, [](engine& on) {
    if (records::exist(on)) return;
    sqlite::transaction all(on);
    records::make(on);
    all.commit();
  });
}

void record_book::transact(const preparation& as, const transaction& work) {
  // A step of a saga comes when its transaction is committed. So it waits for that branch, as for those of others.
  const bool is_step = as.is_saga_step();
  if (!is_step && in_.has_branch_of(as.xid)) throw failures::own_branch_in_the_way(as, in_.path());
  try {
    bool is_held = false;
    const auto look = [&](engine& on) -> std::string {
      records::make(on);
      const auto holder = records::holder(on);
      is_held = !is_step && holder && holder->which.xid == as.xid;
      return !holder || is_held ? std::string() : records::says_who_holds(holder->which);
    };
    const writing all(in_, database::clock::time_point::max(), as.xid, look, nullptr);
    record_rows table(in_, all.on(), is_held);
    run(in_, work, all.connection(), table, as);
    commit(in_, all, as);
  } catch (const engine_error& why) {
    throw failures::action_not_done(as, in_.path(), why.what());
  }
}

std::vector<record::book::listed> record_book::list(bool have_ended, std::size_t at_most) {
  std::vector<listed> all;
  between_branches(in_, not_used, {},
                   [&](engine& on) { all = records::list(on, have_ended, at_most, false); });
  return all;
}

bool record_book::says_committed(const std::string& xid) {
  bool is_there = false;
  between_branches(in_, not_used, {}, [&](engine& on) {
    if (!records::exist(on)) return;
    statement asked(on, "SELECT 1 FROM main.vow_branch WHERE xid = ?1 AND state = 'committed' LIMIT 1");
    is_there = asked.bind(1, std::string_view(xid)).step();
  });
  return is_there;
}

std::vector<std::string> record_book::old_sagas(const std::string& after, std::size_t at_most) {
  std::vector<std::string> all;
  between_branches(in_, not_used, {}, [&](engine& on) {
    if (!records::exist(on)) return;
    statement asked(on,
                    "SELECT DISTINCT xid FROM main.vow_branch WHERE state IN ('committed', 'cancelled') AND "
                    "created_at < " +
                        std::string(records::now) +
                        " - ?1 AND kind = 'step' AND deadline = ?2 AND xid > ?4 ORDER BY xid LIMIT ?3");
    asked.bind(1, std::int64_t{retention_.count()}).bind(2, record::saga_runs);
    asked.bind(3, static_cast<std::int64_t>(at_most)).bind(4, std::string_view(after));
    while (asked.step()) all.push_back(asked.text(0));
  });
  return all;
}

void record_book::sagas_have_ended(const std::vector<std::string>& xids) {
  between_branches(in_, not_used, {}, [&](engine& on) {
    for (const std::string& xid : xids) {
      statement put(on, "UPDATE main.vow_branch SET created_at = " + std::string(records::now) +
                            ", deadline = " + std::string(records::now) +
                            " WHERE xid = ?1 AND kind = 'step' AND deadline = ?2");
      put.bind(1, std::string_view(xid)).bind(2, record::saga_runs).run();
    }
  });
}

void record_book::clean() {
  for (int nth = 0, removed = records::clean_max; nth < 10 && removed == records::clean_max; ++nth) {
    between_branches(in_, not_used, {},
                     [&](engine& on) { removed = records::exist(on) ? records::clean(on, retention_) : 0; });
  }
}

}  // namespace vow::sqlite
