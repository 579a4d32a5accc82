#include "participant-sdk/databases/sqlite/adapter/barrier_store.h"

#include <exception>

#include "participant-sdk/databases/sqlite/branch_table.h"
#include "participant-sdk/databases/sqlite/errors.h"
#include "participant-sdk/databases/sqlite/write_transaction.h"
#include "participant-sdk/databases/sqlite/xa/phase_two.h"

#include "vow/action.h"

namespace vow::sqlite {
namespace {

class record_rows final : public record::rows {
 public:
  // `is_held` is true if a branch of the same transaction holds the database.
  record_rows(database& in, engine& on, bool is_held) : in_(in), on_(on), is_held_(is_held) {}

  bool add(const record::row& one) override {
    if (would_work(one)) throw failures::own_branch_in_the_way(one.which, in_.path());
    return in_.as_vow([&] { return records::add(on_, one); });
  }
  std::optional<record::row> find(const preparation& which) override {
    const auto found = in_.as_vow([&] { return records::find(on_, which); });
    if (found && would_work(*found))
      throw failures::busy(which, in_.path(), "it is held by a branch of the same transaction");
    return found;
  }
  void change(const preparation& which, record::state to, std::string_view payload) override {
    in_.as_vow([&] { records::change(on_, which, to, payload); });
  }
  bool ask(const row_request& about) override { return in_.ask(about); }

 private:
  // Returns true if an application callback would run while that branch holds the database.
  [[nodiscard]] bool would_work(const record::row& one) const {
    return is_held_ && one.kind == record::kind::tcc && one.state == record::state::prepared;
  }

  database& in_;
  engine& on_;
  const bool is_held_;
};

constexpr const char* not_used = "cannot access the table vow_branch";

// Runs the work, and adds the reason for a rejected statement, which SQLite's error omits.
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
  // A saga step runs after its transaction has committed, so it can wait for that branch too.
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
    in_.as_vow([&] {
      all.finish_work(as.xid);
      if (const auto doubt = all.commit()) throw failures::local_commit_in_doubt(as, *doubt);
    });
  } catch (const engine_error& why) {
    throw failures::action_not_done(as, in_.path(), why.what());
  }
}

void record_book::with_table(const std::string&, const table_use& use) {
  between_branches(in_, not_used, {}, [&](engine& on) {
    if (records::exist(on)) use([&](const std::string& sql) { return answer_to(on, sql); });
  });
}

void record_book::clean() {
  for (int nth = 0, removed = records::clean_max; nth < 10 && removed == records::clean_max; ++nth) {
    between_branches(in_, not_used, {},
                     [&](engine& on) { removed = records::exist(on) ? records::clean(on, retention_) : 0; });
  }
}

}  // namespace vow::sqlite
