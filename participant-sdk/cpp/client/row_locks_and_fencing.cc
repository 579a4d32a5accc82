// Row locks, version checks and fencing (vow/resource.h).
#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/tcc/actions.h"
#include "participant-sdk/cpp/transaction/transaction.h"

#include "vow/resource.h"
#include "vow/sql.h"
#include "vow/tx.h"

namespace vow {

using Kind = row_request::kind;

bool branch::access_row(const row_request& request) { throw sdk::no_rows(request.table); }
void branch::end_call(bool keep) {
  if (!keep) throw std::logic_error("this branch type does not support savepoints");
}
void branch::commit_one_phase(const preparation& /*record_id*/) {
  throw std::logic_error("this branch type does not support one-phase commit");
}
bool record::rows::access_row(const row_request& request) { throw sdk::no_rows(request.table); }

row_scope::row_scope(tx& txn) : transaction_(&txn.impl()) {}

row_scope::row_scope(const branch_info& info) : step_(&info) {
  if (info.step != nullptr && info.lifetime.expired()) throw sdk::callback_finished(info.xid, info.action);
}

bool resource::access_row(row_scope scope, const row_request& request) {
  if (scope.transaction_ != nullptr) return scope.transaction_->access_row(*this, request);

  const std::string& xid = scope.step_->xid;
  const sdk::CallbackContext* const step = scope.step_->step;
  if (step == nullptr || step->rows == nullptr) throw sdk::no_rows(request.table);

  try {
    if (request.key.empty()) throw sdk::row_without_key(xid, request.table);
    if (step->resource != name_) {
      throw sdk::row_access_failed(xid, sdk::describe_row(request), name_,
                                   "an action can only access its own resource, " + step->resource);
    }
    if (step->txn != nullptr) step->txn->rows().note_action_row(name_, request);

    try {
      return step->rows->access_row(request);
    } catch (const sql::failure& failure) {
      sdk::throw_row_error(xid, name_, request, failure);
    }
  } catch (...) {
    if (step->txn != nullptr) step->txn->set_rollback_only(std::current_exception());
    throw;
  }
}

void resource::require_version(row_scope scope, const row_request& request) {
  if (access_row(scope, request)) return;
  if (scope.transaction_ != nullptr) scope.transaction_->rows().throw_conflict(name_, request);

  // The version may have been read before the callback. A retry of the transaction reads it again.
  const conflict failure =
      sdk::row_changed(scope.step_->xid, sdk::describe_row(request), name_, request.version.text());
  if (scope.step_->step->txn != nullptr) {
    scope.step_->step->txn->set_rollback_only(std::make_exception_ptr(failure));
  }
  throw failure;
}

bool resource::lock(row_scope scope, const std::string& table, const row_key& key) {
  return access_row(scope, {.operation = Kind::lock, .table = table, .key = key});
}

std::size_t resource::lock_all(row_scope scope, const std::string& table, std::vector<row_key> keys) {
  std::sort(keys.begin(), keys.end());
  std::size_t found = 0;
  for (const row_key& key : keys) found += lock(scope, table, key) ? 1 : 0;
  return found;
}

void resource::expect_version(row_scope scope, const std::string& table, const row_key& key,
                              const column_value& version) {
  const row_request request{Kind::expect, table, key, version};
  if (scope.transaction_ == nullptr) {
    require_version(scope, request);
    return;
  }
  scope.transaction_->callbacks().add_before_prepare(
      [this, scope, request] { require_version(scope, request); });
}

void resource::advance_version(row_scope scope, const std::string& table, const row_key& key,
                               const column_value& version) {
  require_version(scope, {Kind::advance, table, key, version});
}

std::string database::create_table_for(Kind operation) {
  return std::string(sql::schema_for(operation).name);
}

std::string resource::table_for(Kind operation) {
  const std::lock_guard guard(tables_mutex_);
  std::string& table = tables_[operation];
  if (table.empty()) table = database_->create_table_for(operation);
  return table;
}

void resource::fence(tx& txn, const vow::lock& held) {
  if (held.is_held()) {
    fence(txn, held.name(), held.token());
    return;
  }

  const lock_lost failure =
      sdk::lock_is_lost(txn.impl().xid(), held.name(), "its lease expired, or it was released or revoked");
  txn.impl().set_rollback_only(std::make_exception_ptr(failure));
  throw failure;
}

void resource::fence(tx& txn, const std::string& lock_name, std::uint64_t token) {
  try {
    const row_request request{.operation = Kind::fence,
                              .table = table_for(Kind::fence),
                              .key = {{"name", lock_name}},
                              .version = token};
    if (!access_row(txn, request)) {
      throw sdk::lock_is_lost(txn.impl().xid(), lock_name,
                              fmt::format("{} has seen a later token than {}", name_, token));
    }
    sdk::WorkScope::note_fenced(lock_name);
  } catch (...) {
    txn.impl().set_rollback_only(std::current_exception());
    throw;
  }
}

}  // namespace vow
