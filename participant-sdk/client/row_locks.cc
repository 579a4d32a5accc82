// Row locks, version checks and fencing (vow/resource.h).
#include <algorithm>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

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
  throw std::logic_error("this branch type does not support one-phase commit");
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
                             "an action can only access its own resource, " + step->resource);
    if (step->of != nullptr) step->of->leave_to_steps(name_, about);
    try {
      return step->rows.ask(about);
    } catch (const sql::failure& why) {
      throw sdk::row_refused(xid, sdk::row_named(about), name_, sdk::without_retry_advice(why));
    }
  } catch (...) {
    if (step->of != nullptr) step->of->has_failed(std::current_exception());
    throw;
  }
}

void resource::rely_on(row_scope in, const row_request& about) {
  if (ask(in, about)) return;
  if (in.transaction_ != nullptr) in.transaction_->has_lost(name_, about);
  // The version may have been read before the callback. A retry of the transaction reads it again.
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

std::string database::make_fence_table() { return "vow_fence"; }

void resource::fence(tx& in, const vow::lock& held) {
  if (held.is_held()) return fence(in, held.name(), held.token());
  const lock_lost why =
      sdk::lock_is_lost(in.inside().xid(), held.name(), "its lease expired, or it was released or revoked");
  in.inside().has_failed(std::make_exception_ptr(why));
  throw why;
}

void resource::fence(tx& in, const std::string& lock_name, std::uint64_t token) {
  try {
    row_request about{
        .is = row_request::kind::fence, .table = {}, .key = {{"name", lock_name}}, .version = token};
    {
      const std::lock_guard guard(fence_mutex_);
      if (fence_table_.empty()) fence_table_ = database_->make_fence_table();
      about.table = fence_table_;
    }
    if (!ask(in, about))
      throw sdk::lock_is_lost(in.inside().xid(), lock_name,
                              fmt::format("{} has seen a later token than {}", name_, token));
  } catch (...) {
    in.inside().has_failed(std::current_exception());
    throw;
  }
}

}  // namespace vow
