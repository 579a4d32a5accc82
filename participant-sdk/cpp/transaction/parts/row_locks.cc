#include "participant-sdk/cpp/transaction/parts/row_locks.h"

#include <vector>

#include "participant-sdk/cpp/support/errors.h"

#include "vow/sql.h"

namespace vow::sdk {

bool RowLocks::access(branch& local, const std::string& resource, const row_request& request) {
  try {
    const WaitTracker::RowAccess tracked(waits_.tracker(), resource, request);
    return local.access_row(request);
  } catch (const sql::failure& cause) {
    if (!local.is_transient(cause)) throw_row_error(context_.xid, resource, request, cause);
    if (request.is_message()) throw transient(context_.xid, context_.name, without_retry_advice(cause));
    throw row_held(context_.xid, describe_row(request), resource, without_retry_advice(cause));
  }
}

void RowLocks::lock_conflict_rows(branch& local, const std::string& resource) {
  if (!context_.attempts) return;

  std::vector<ConflictRow> rows;
  auto lock = gate_.lock();
  for (const ConflictRow& row : context_.attempts->conflicts) {
    if (row.resource != resource) continue;
    if (!context_.attempts->action_rows.contains({resource, row.table, row.key})) rows.push_back(row);
  }
  lock.unlock();

  for (const ConflictRow& row : rows) {
    (void)access(local, resource, {.operation = row.lock, .table = row.table, .key = row.key});
  }
}

void RowLocks::throw_conflict(const std::string& resource, const row_request& request) {
  const auto state_lock = gate_.lock_open(resource);

  // A repeated conflict is not retryable: the row was locked in advance, so the stale version came from
  // outside the transaction.
  const auto lock = request.operation == row_request::kind::expect ? row_request::kind::lock_shared
                                                                   : row_request::kind::lock;
  bool is_retryable = true;
  if (context_.attempts) {
    is_retryable = context_.attempts->conflicts.insert({resource, request.table, request.key, lock}).second;
  }

  const conflict cause = row_changed.retryable_if(is_retryable)(context_.xid, describe_row(request), resource,
                                                                request.version.text());
  gate_.set_rollback_only(state_lock, std::make_exception_ptr(cause));
  throw cause;
}

void RowLocks::note_action_row(const std::string& resource, const row_request& request) {
  const auto lock = gate_.lock();
  if (context_.attempts) context_.attempts->action_rows.insert({resource, request.table, request.key});
}

}  // namespace vow::sdk
