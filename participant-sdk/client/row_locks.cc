// What a program asks of rows, beside the statements of its own (vow/resource.h).
#include <algorithm>
#include <stdexcept>
#include <utility>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/tcc/actions.h"
#include "participant-sdk/transaction/transaction.h"

#include "vow/resource.h"
#include "vow/sql.h"
#include "vow/tx.h"

namespace vow {

using kind = row_request::kind;

bool branch::ask(const row_request& about) { throw sdk::no_rows(about.table); }
void branch::commit_alone(const preparation& /*recorded_as*/) {
  throw std::logic_error("this kind of branch has no commit_alone()");
}
bool record::rows::ask(const row_request& about) { throw sdk::no_rows(about.table); }

row_scope::row_scope(tx& of) : transaction_(&of.inside()) {}

bool resource::ask(row_scope in, const row_request& about) {
  if (in.transaction_ != nullptr) return in.transaction_->ask(*this, about);
  const std::string& xid = in.step_->xid;
  const sdk::Step* const step = in.step_->step;
  if (step == nullptr) throw sdk::no_rows(about.table);
  try {
    if (about.key.empty()) throw sdk::row_without_key(xid, about.table);
    if (step->resource != name_)
      throw sdk::row_refused(xid, sdk::row_named(about), name_,
                             "a step works in its own resource alone, " + step->resource);
    if (step->of != nullptr) step->of->leave_to_steps(name_, about);
    try {
      return step->rows.ask(about);
    } catch (const sql::failure& why) {
      throw sdk::row_refused(xid, sdk::row_named(about), name_, why.what());
    }
  } catch (...) {
    if (step->of != nullptr) step->of->has_failed(std::current_exception());
    throw;
  }
}

void resource::rely_on(row_scope in, const row_request& about) {
  if (ask(in, about)) return;
  if (in.transaction_ != nullptr) in.transaction_->has_lost(name_, about);
  // It may have been read before the step, and is read again when the transaction is run again.
  const conflict why = sdk::row_changed(in.step_->xid, sdk::row_named(about), name_, about.version.text());
  if (in.step_->step->of != nullptr) in.step_->step->of->has_failed(std::make_exception_ptr(why));
  throw why;
}

bool resource::lock(row_scope in, const std::string& table, const row_key& key) {
  return ask(in, {.is = kind::lock, .table = table, .key = key});
}

std::size_t resource::lock_all(row_scope in, const std::string& table, std::vector<row_key> keys) {
  std::sort(keys.begin(), keys.end());
  std::size_t found = 0;
  for (const row_key& key : keys) found += lock(in, table, key) ? 1 : 0;
  return found;
}

void resource::expect(row_scope in, const std::string& table, const row_key& key,
                      const column_value& version) {
  const row_request about{kind::expect, table, key, version};
  if (in.transaction_ == nullptr) return rely_on(in, about);
  in.transaction_->before_prepare([this, in, about] { rely_on(in, about); });
}

void resource::advance(row_scope in, const std::string& table, const row_key& key,
                       const column_value& version) {
  rely_on(in, {kind::advance, table, key, version});
}

namespace sdk {

bool transaction::ask(resource& on, const row_request& about) {
  if (failed_) std::rethrow_exception(failed_);
  try {
    if (about.key.empty()) throw row_without_key(xid_, about.table);
    return ask(enlist(on), on.name(), about);
  } catch (...) {
    failed_ = std::current_exception();
    throw;
  }
}

bool transaction::ask(branch& in, const std::string& resource, const row_request& about) {
  try {
    const WatchedWork::Asking asking(*work_, about);
    return in.ask(about);
  } catch (const sql::failure& why) {
    if (!in.is_transient(why)) throw row_refused(xid_, row_named(about), resource, why.what());
    throw row_held(xid_, row_named(about), resource, why.what());
  }
}

void transaction::has_lost(const std::string& resource, const row_request& about) {
  // If it was locked before the work began, nobody else has changed it since: then the version comes from outside.
  const auto lock = about.is == kind::expect ? kind::keep : kind::lock;
  const bool may_succeed =
      !attempts_ || attempts_->lost.insert({resource, about.table, about.key, lock}).second;
  const conflict why =
      row_changed.retryable_if(may_succeed)(xid_, row_named(about), resource, about.version.text());
  failed_ = std::make_exception_ptr(why);
  throw why;
}

void transaction::lock_lost(branch& in, const std::string& resource) {
  if (!attempts_) return;
  for (const LostRow& one : attempts_->lost) {
    if (one.resource == resource && !attempts_->in_steps.contains({resource, one.table, one.key}))
      (void)ask(in, resource, {.is = one.lock, .table = one.table, .key = one.key});
  }
}

void transaction::before_prepare(std::function<void()> work) {
  if (state_ != State::working) throw is_over(xid_, name_);
  before_prepare_.push_back(std::move(work));
}

void transaction::work_before_prepare() {
  if (failed_) std::rethrow_exception(failed_);
  for (std::size_t i = 0; i < before_prepare_.size(); ++i) {
    const auto next = std::move(before_prepare_[i]);  // it may add others
    next();
  }
  before_prepare_.clear();
  if (failed_) std::rethrow_exception(failed_);
}

}  // namespace sdk
}  // namespace vow
