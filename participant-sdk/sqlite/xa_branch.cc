#include "participant-sdk/sqlite/xa_branch.h"

#include <utility>

#include "participant-sdk/sqlite/ends.h"
#include "participant-sdk/sqlite/failures.h"
#include "participant-sdk/sqlite/guards.h"
#include "participant-sdk/sqlite/kept_rows.h"
#include "participant-sdk/sqlite/record_book.h"
#include "participant-sdk/sqlite/rows.h"

namespace vow::sqlite {

xa_branch::xa_branch(database& in, preparation as, database::clock::time_point until,
                     const std::stop_token& stop)
    : in_(in), as_(std::move(as)) {
  writing_.emplace(
      in_, until, as_.xid, [&](engine& on) { return look(on); }, &touched_, stop);
}

bool xa_branch::ask(const row_request& about) {
  if (about.is == row_request::kind::fence && in_.known().find(about.table) == nullptr) {
    in_.wants_fence_table = true;
    throw rolled_back({.code = "VOW-5045",
                       .what = "the table vow_fence is missing in " + in_.path() +
                               ", and cannot be made while a branch is at work",
                       .hint = "run the transaction again, which makes the table",
                       .xid = as_.xid,
                       .retryable = true});
  }
  is_relied_on_ = is_relied_on_ || about.is != row_request::kind::advance;
  return answer_row(in_, connection(), about);
}

std::string xa_branch::look(engine& on) const {
  records::make(on);
  check_record(on);
  if (const auto found = records::holder(on)) return records::says_who_holds(found->which);
  statement(on, "SAVEPOINT vow_work").run();
  return {};
}

// A branch does its work only once, even if the request for it is repeated.
void xa_branch::check_record(engine& on) const {
  const auto found = records::find(on, as_);
  const std::string where = "the branch " + as_.branch + " in " + in_.path();
  if (found && found->is == record::state::prepared) {
    throw already_prepared({.code = "VOW-5255",
                            .what = where + " is prepared already, as " + found->which.name(),
                            .hint = "vote for that preparation; do not repeat the work",
                            .xid = as_.xid},
                           found->which);
  }
  if (found && found->is == record::state::cancelled) {
    throw rolled_back({.code = "VOW-5254",
                       .what = where + " was rolled back before its work began",
                       .hint = "nothing is to be done: the transaction is over",
                       .xid = as_.xid});
  }
  if (found) {
    throw vow::error({.code = "VOW-5256",
                      .what = where + " is committed already",
                      .hint = "nothing is to be done: an earlier call for this branch did the work",
                      .xid = as_.xid,
                      .outcome = vow::outcome::committed});
  }
  if (!records::is_past_deadline(on, as_.xid)) return;
  throw rolled_back({.code = "VOW-5257",
                     .what = where + " cannot begin: the deadline of its transaction is past",
                     .hint =
                         "run the transaction again with a longer timeout; if it should not have been past, "
                         "compare the clocks of this machine and of the coordinator",
                     .xid = as_.xid,
                     .retryable = true});
}

// Runs `end`, and gives the connection back even if it throws.
void xa_branch::as_its_end(const std::function<void(engine& on)>& end) {
  try {
    in_.as_vow([&] { end(writing_->on()); });
    give_up();
  } catch (const vow::error&) {
    give_up();
    throw;
  } catch (const std::exception& why) {
    const std::string said = why.what();
    give_up();
    throw failures::not_prepared(in_.path(), said, as_.xid);
  }
}

ballot xa_branch::prepare() {
  auto is = ballot::read_only;
  as_its_end([&](engine& on) { is = keep(on); });
  is_prepared_ = is == ballot::prepared;
  return is;
}

// Commits a plain transaction of SQLite, with the row in vow_branch beside the work.
void xa_branch::commit_alone(const preparation& recorded_as) {
  as_its_end([&](engine& on) { commit_here(on, recorded_as); });
}

void xa_branch::commit_here(engine& on, const preparation& recorded_as) {
  reset_statements(on);
  writing_->check_still_whole(as_.xid);
  if (touched_.taken().empty()) return;
  records::clean(on, in_.how().retention);
  if (!record_rows(in_, on, false).add({recorded_as, record::kind::alone, {}, record::state::committed, {}}))
    throw failures::committed_too_late(in_.path(), recorded_as);
  const int result = api->exec(on, "COMMIT", nullptr, nullptr, nullptr);
  if (result == SQLITE_OK) return;
  const engine_error why(on, result);
  const bool is_still_open = api->get_autocommit(on) == 0;
  if (is_still_open) throw why;
  throw failures::alone_in_doubt(in_.path(), recorded_as, why.what());
}

// A branch that touched nothing has nothing to put in place later, so it votes read-only and is over. Others can then
// write what it has read, unless it has asked for a lock: then it is prepared like any other, and holds the database.
ballot xa_branch::keep(engine& on) {
  reset_statements(on);
  writing_->check_still_whole(as_.xid);
  kept_rows kept = keeping::take(on, in_.known(), touched_.taken());
  statement(on, "ROLLBACK TO vow_work").run();
  statement(on, "RELEASE vow_work").run();
  keeping::compare_with_before(on, in_.known(), kept);
  if (!is_relied_on_ && kept.tables.empty() && kept.sequences.empty()) return ballot::read_only;
  records::clean(on, in_.how().retention);
  records::add(on, as_, record::state::prepared, kept.encode());
  guards::complete(on, in_.known());
  statement(on, "COMMIT").run();
  in_.waiting().is_held(records::says_who_holds(as_));
  return ballot::prepared;
}

void xa_branch::commit() { commit_prepared(in_, as_); }

void xa_branch::rollback() {
  if (is_prepared_) rollback_prepared(in_, as_);
  give_up();
}

void xa_branch::give_up() noexcept { writing_.reset(); }

}  // namespace vow::sqlite
