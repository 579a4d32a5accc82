#include "participant-sdk/databases/sqlite/xa/xa_branch.h"

#include <utility>

#include "participant-sdk/databases/sqlite/errors.h"
#include "participant-sdk/databases/sqlite/xa/guard_triggers.h"
#include "participant-sdk/databases/sqlite/xa/phase_two.h"
#include "participant-sdk/databases/sqlite/xa/row_images.h"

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
    throw failures::no_fence_table(as_, in_.path());
  }
  is_relied_on_ = is_relied_on_ || about.is != row_request::kind::advance;
  return in_.ask(about);
}

std::string xa_branch::look(engine& on) const {
  records::make(on);
  check_record(on);
  if (const auto found = records::holder(on)) return records::says_who_holds(found->which);
  statement(on, "SAVEPOINT vow_work").run();
  return {};
}

// Ensures that the work runs only once, even if the request is duplicated.
void xa_branch::check_record(engine& on) const {
  const auto found = records::find(on, as_);
  if (found && found->state == record::state::prepared)
    throw already_prepared(failures::there_already(found->which, in_.path()).about(), found->which);
  if (found && found->state == record::state::cancelled) throw failures::cancelled_before(as_, in_.path());
  if (found) throw failures::committed_before(as_);
  if (records::is_past_deadline(on, as_.xid)) throw failures::begun_too_late(as_, "begin");
}

// Runs `step`, and releases the connection even if it throws.
void xa_branch::as_its_end(const std::function<void(engine& on)>& end) {
  const sdk::AtExit give_up([&] { writing_.reset(); });
  try {
    in_.as_vow([&] { end(writing_->on()); });
  } catch (const vow::error&) {
    throw;
  } catch (const std::exception& why) {
    throw failures::not_prepared(as_, in_.path(), why.what());
  }
}

ballot xa_branch::prepare() {
  auto is = ballot::read_only;
  as_its_end([&](engine& on) { is = keep(on); });
  is_prepared_ = is == ballot::prepared;
  return is;
}

// Commits the work and its vow_branch row in one ordinary SQLite transaction.
void xa_branch::commit_alone(const preparation& recorded_as) {
  as_its_end([&](engine& on) { commit_here(on, recorded_as); });
}

void xa_branch::commit_here(engine& on, const preparation& recorded_as) {
  writing_->finish_work(as_.xid);
  if (touched_.taken().empty()) return;
  records::clean(on, in_.how().retention);
  if (!records::add(on, {recorded_as, record::kind::alone, {}, record::state::committed, {}}))
    throw failures::committed_too_late(recorded_as, "be committed");
  if (const auto doubt = writing_->commit()) throw failures::alone_in_doubt(recorded_as, *doubt);
}

// A branch that modified nothing votes read-only, after which other transactions may overwrite the rows that
// it read. If it requested a lock, it is prepared like any other branch and holds the database.
ballot xa_branch::keep(engine& on) {
  writing_->finish_work(as_.xid);
  kept_rows kept = keeping::take(on, in_.known(), touched_.taken());
  statement(on, "ROLLBACK TO vow_work").run();
  statement(on, "RELEASE vow_work").run();
  keeping::compare_with_before(on, in_.known(), kept);
  if (!is_relied_on_ && kept.tables.empty() && kept.sequences.empty()) return ballot::read_only;
  records::clean(on, in_.how().retention);
  if (!records::add(on, {as_, record::kind::xa, {}, record::state::prepared, kept.encode(), true}))
    throw std::runtime_error("cannot insert the branch into vow_branch");
  guards::complete(on, in_.known());
  statement(on, "COMMIT").run();
  in_.waiting().is_held(records::says_who_holds(as_));
  return ballot::prepared;
}

void xa_branch::commit() { commit_prepared(in_, as_); }

void xa_branch::rollback() {
  if (is_prepared_) rollback_prepared(in_, as_);
  writing_.reset();
}

}  // namespace vow::sqlite
