#include "participant-sdk/cpp/databases/sql/branch_table.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sql {
namespace {

std::string key_condition(const preparation& id) {
  return fmt::format("xid = '{}' and branch = '{}'", id.xid, id.branch);
}

constexpr std::string_view is_action_row = "kind not in ('step', 'xa')";
constexpr std::string_view open_states = "('attempting', 'prepared')";
constexpr std::string_view final_states = "('committed', 'cancelled')";

constexpr std::size_t expiry_batch_rows = 500;

// Returns the greatest xid of the term. The cluster id and the term fill the first 12 digits.
std::string last_xid(std::uint32_t cluster_id, std::uint32_t term) {
  std::string xid = txn::to_string(txn::Xid{.cluster_id = cluster_id, .term = term}).substr(0, 12);
  xid.resize(txn::Xid::text_size, 'v');
  return xid;
}

// The cluster id fills six digits and the upper two bits of the seventh.
std::string cluster_condition(std::optional<std::uint32_t> cluster_id) {
  if (!cluster_id) return "1 = 1";
  const std::string first = txn::to_string(txn::Xid{.cluster_id = *cluster_id});
  const std::string last = last_xid(*cluster_id, txn::Xid::max_term);
  return fmt::format("xid like '{}%' and substr(xid, 7, 1) between '{}' and '{}'", first.substr(0, 6),
                     first[6], last[6]);
}

}  // namespace

void validate_name(const preparation& id) {
  preparation parsed;
  if (!preparation::parse(id.name(), parsed)) throw sdk::invalid_branch_name(id);
}

bool RecordRows::add(const record::row& entry) {
  validate_name(entry.id);
  const std::int64_t deadline_ms = record::row_deadline_ms(entry.id);

  // Check the deadline by the database's clock, which also measures retention. Otherwise a late try could
  // follow the deletion of its tombstone. With `ignore_deadline`, the condition is 0 < 1.
  const query_result added = run_(
      fmt::format("insert into {} (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
                  "select '{}', '{}', {}, '{}', {}, '{}', {}, {}, {}{} where {} < {} {}",
                  table_, entry.id.xid, entry.id.branch, entry.id.nonce, record::name(entry.kind),
                  substitute(dialect_.text, to_hex(entry.action)), record::name(entry.state),
                  substitute(dialect_.bytes, to_hex(entry.payload)), dialect_.now, deadline_ms,
                  dialect_.from_dual, entry.ignore_deadline ? "0" : dialect_.now,
                  entry.ignore_deadline ? 1 : deadline_ms, substitute(dialect_.on_conflict_ignore, table_)));

  // MySQL also counts an existing row as affected, but its conflict clause then sets an insert ID.
  const bool is_added = added.affected_rows > 0 && added.last_insert_id == 0;
  has_written_ |= is_added;
  return is_added;
}

std::optional<record::row> RecordRows::find(const preparation& id) {
  validate_name(id);
  const query_result found =
      run_(fmt::format("select nonce, kind, state, {}, {} from {} where {} limit 1 for update",
                       substitute(dialect_.text_to_hex, "action"),
                       substitute(dialect_.bytes_to_hex, "payload"), table_, key_condition(id)));
  if (found.rows.empty()) return std::nullopt;
  const auto& cells = found.rows[0];

  // Update a finished row, because the primary can show a commit that its standbys lack, and a failover would
  // lose a result that the caller has already reported. A read waits for no standby. After a write, the
  // commit of this transaction waits until the standbys have it, and with it every earlier commit.
  if (cells[2] == "committed" || cells[2] == "cancelled") {
    run_(fmt::format("update {} set created_at = created_at + 1 where {}", table_, key_condition(id)));
    has_written_ = true;
  }

  return record::row{{id.xid, id.branch, static_cast<std::uint64_t>(number(cells[0]))},
                     record::parse_kind(text(cells[1])),
                     from_hex(text(cells[3])),
                     record::parse_state(text(cells[2])),
                     from_hex(text(cells[4]))};
}

void RecordRows::update(const preparation& id, record::state new_state, std::string_view payload) {
  validate_name(id);
  run_(fmt::format("update {} set state = '{}', payload = {}, created_at = {} where {}", table_,
                   record::name(new_state),
                   payload.empty() ? "null" : substitute(dialect_.bytes, to_hex(payload)), dialect_.now,
                   key_condition(id)));
  has_written_ = true;
}

std::string xid_condition(const record::store::finished_query& query) {
  std::string condition = cluster_condition(query.cluster_id);
  if (query.xids.empty()) return condition;
  condition += " and xid in (''";
  for (const std::string& xid : query.xids) {
    if (txn::parse_xid(xid)) condition += fmt::format(", '{}'", xid);  // one that parses needs no quoting
  }
  return condition + ')';
}

std::vector<record::store::row_summary> list_records(const RunFunction& run, const Dialect& syntax,
                                                     std::string_view condition, bool finished,
                                                     std::size_t limit) {
  const query_result found = run(fmt::format(
      "select xid, branch, nonce, kind, state, {} - created_at from vow_branch "
      "where state in {} and {} order by created_at {} limit {}",
      syntax.now, finished ? final_states : open_states, condition, finished ? "desc" : "", limit));

  std::vector<record::store::row_summary> result;
  for (const auto& row : found.rows) {
    const preparation id{text(row[0]), text(row[1]), static_cast<std::uint64_t>(number(row[2]))};
    const std::string kind = text(row[3]);
    const record::state state = record::parse_state(text(row[4]));
    const std::chrono::milliseconds age(std::max<std::int64_t>(0, number(row[5])));
    result.push_back({id, kind, state, age});
  }
  return result;
}

std::vector<record::store::row_summary> Store::list(std::size_t limit,
                                                    std::optional<std::uint32_t> cluster_id) {
  const std::string condition = fmt::format("{} and {}", is_action_row, cluster_condition(cluster_id));
  std::vector<row_summary> result;
  with_table("listing the rows of vow_branch", [&](const RunFunction& run) {
    result = list_records(run, dialect_, condition, /*finished=*/false, limit);
  });
  return result;
}

std::vector<record::store::row_summary> Store::list_finished(const RunFunction& run,
                                                             const finished_query& query) const {
  const std::string condition =
      fmt::format("{} and {}", query.saga_steps ? "kind = 'step'" : is_action_row, xid_condition(query));
  return list_records(run, dialect_, condition, /*finished=*/true, query.limit);
}

void Store::add_permanent_row(std::string_view name, std::uint64_t nonce, std::string_view action) {
  with_table(fmt::format("storing the row '{}' of vow_branch", name), [&](const RunFunction& run) {
    run(
        fmt::format("insert into vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) "
                    "values ('{}', '{}', {}, 'id', '{}', 'permanent', 0, 0) {}",
                    txn::to_string(txn::Xid()), name, nonce, action,
                    substitute(dialect_.on_conflict_ignore, "vow_branch")));
  });
}

void Store::create_table_id(std::uint64_t id) {
  if (table_id() <= 0) add_permanent_row("id", id, /*action=*/"");
}

std::int64_t Store::table_id() {
  std::int64_t id = -1;
  with_table("reading the ID of vow_branch", [&](const RunFunction& run) {
    const query_result found = run(fmt::format(
        "select nonce from vow_branch where xid = '{}' and branch = 'id'", txn::to_string(txn::Xid())));
    if (!found.rows.empty()) id = number(found.rows[0].at(0));
  });
  return id;
}

record::store::identity read_identity(const RunFunction& run, std::string_view resource_literal,
                                      std::uint32_t cluster_id) {
  const query_result found = run(fmt::format(
      "select coalesce((select nonce from vow_branch where xid = '{0}' and branch = 'id'), -1), "
      "coalesce((select deadline from vow_branch where xid = '{0}' and kind = 'position' and action = {1} "
      "and nonce = {2}), 0) limit 1",
      txn::to_string(txn::Xid()), resource_literal, cluster_id));

  const auto& row = found.rows.at(0);
  return {.table_id = number(row.at(0)), .position = number(row.at(1))};
}

record::store::identity Store::identify(std::uint32_t cluster_id) {
  // A statement such as VACUUM FULL may be waiting for the prepared branches that this process must finish.
  if (is_locked(branch_schema)) throw std::runtime_error("the table vow_branch is locked");

  identity found{.table_id = -1};
  try {
    with_table("reading the ID of vow_branch", [&](const RunFunction& run) {
      found = read_identity(run, substitute(dialect_.text, to_hex(resource_)), cluster_id);

      // A demoted primary would look like a copy.
      if (!is_true(run(writable_query()).rows.at(0).at(0)))
        throw std::runtime_error("the server is read-only");
    });
  } catch (const error& cause) {
    if (cause.retryable()) throw;
    found = {};  // A service without actions needs no privilege on the table.
  }

  read_role(found);
  return found;
}

void Store::check_connection(const RunFunction& run) {
  constexpr int mysql_no_such_table = 1146;
  if (!connection_check_) return;

  connection_check_([&](std::uint32_t cluster_id) -> identity {
    if (is_locked(branch_schema)) return {};

    try {
      return read_identity(run, substitute(dialect_.text, to_hex(resource_)), cluster_id);
    } catch (const failure& cause) {
      const bool is_table_missing =
          cause.info().sqlstate == "42P01" || cause.info().code == mysql_no_such_table;
      if (!is_table_missing) throw;
      return {.table_id = -1};
    }
  });
}

std::string Store::holder_key(const std::string& candidate) {
  std::string key;
  const auto read_key = [&] {
    with_table("reading the row 'key' of vow_branch", [&](const RunFunction& run) {
      const query_result found =
          run(fmt::format("select action from vow_branch where xid = '{}' and branch = 'key' limit 1",
                          txn::to_string(txn::Xid())));
      if (!found.rows.empty()) key = text(found.rows[0].at(0));
    });
  };

  read_key();
  if (!key.empty()) return key;

  // Read the row again, because another instance may insert its own candidate first.
  create_table();
  add_permanent_row("key", /*nonce=*/1, candidate);
  read_key();
  return key;
}

bool Store::has_committed_branch(const std::string& xid) {
  if (!txn::parse_xid(xid)) return false;  // one that parses needs no quoting

  query_result found;
  with_table("looking up " + xid, [&](const RunFunction& run) {
    found = run("select branch, nonce, kind from vow_branch where state = 'committed' and xid = '" + xid +
                "' limit 1");
  });
  if (found.rows.empty()) return false;

  // Any other row follows from the coordinator's decision, which no failover of the database can change.
  const auto& cells = found.rows[0];
  const bool is_one_phase = text(cells[2]) == record::name(record::kind::one_phase);
  if (!is_one_phase || !has_standbys()) return true;

  // The row is the only record of a one-phase commit, and the primary can show it while its standbys lack it.
  // find() updates the row, so this transaction commits only once they have it, and no failover can undo the
  // reported commit.
  const preparation id{xid, text(cells[0]), static_cast<std::uint64_t>(number(cells[1]))};
  bool is_committed = false;
  transact(id, [&](void*, record::rows& table) {
    const auto row = table.find(id);
    is_committed = row && row->state == record::state::committed;
  });
  return is_committed;
}

Store::ExpiryBatch Store::find_expired(const RunFunction& run, const expiry_scope& scope,
                                       const std::string& after) const {
  const std::uint32_t cluster_id = scope.cluster_id;
  const std::int64_t cutoff = this->cutoff(run, scope);

  // Select by the xid alone, and filter below. Any further condition could make the database use the state
  // index, or read more rows than the limit.
  const query_result found = run(fmt::format(
      "select xid, branch, state, created_at, deadline from vow_branch where xid > '{}' and xid <= '{}' "
      "order by xid limit {}",
      after.empty() ? txn::to_string(txn::Xid{.cluster_id = cluster_id}) : after,
      last_xid(cluster_id, txn::Xid::max_term), expiry_batch_rows));

  ExpiryBatch batch;
  batch.cutoff = cutoff;
  for (const auto& row : found.rows) {
    preparation id;
    if (!preparation::parse(preparation{text(row[0]), text(row[1]), 1}.name(), id)) continue;
    const txn::Xid xid = txn::parse_xid(id.xid).value();

    // Skip the rest of the term after a recent xid, because the following transactions began even later.
    batch.next = std::cmp_less(xid.begin_ms, cutoff) ? id.xid : last_xid(xid.cluster_id, xid.term);

    const bool is_finished = text(row[2]) == "committed" || text(row[2]) == "cancelled";
    const std::int64_t created_at = number(row[3]);
    const std::int64_t deadline = number(row[4]);

    // Keep open and recent rows. Check the cluster too, because some collations sort the xids of other
    // clusters into the range.
    if (xid.cluster_id != cluster_id || !is_finished || created_at >= cutoff) continue;

    if (deadline < cutoff) {
      batch.xids.push_back(id.xid);
    } else if (deadline == record::running_saga_deadline) {
      const bool is_listed = !batch.sagas.empty() && batch.sagas.back() == id.xid;
      if (!is_listed) batch.sagas.push_back(id.xid);
    }
  }

  if (found.rows.size() < expiry_batch_rows) batch.next.clear();
  return batch;
}

// MySQL needs the hints, or it may scan the whole table and block on rows locked by other transactions.
bool Store::remove_expired(const expiry_scope& scope, const saga_filter& finished_sagas) {
  const std::string operation = "removing expired rows from vow_branch";
  const std::lock_guard lock(expiry_mutex_);
  std::string& position = expiry_positions_[scope.cluster_id];

  bool has_changed_rows = false;
  for (int i = 0; i < max_expiry_batches; ++i) {
    ExpiryBatch batch;
    with_table(operation, [&](const RunFunction& run) { batch = find_expired(run, scope, position); });
    position = batch.next;

    // Start the retention period for the steps of finished sagas.
    const auto finished =
        finished_sagas && !batch.sagas.empty() ? finished_sagas(batch.sagas) : std::vector<std::string>();
    if (!finished) return false;
    if (!finished->empty()) {
      with_table(operation, [&](const RunFunction& run) {
        run(fmt::format(
            "update /*+ INDEX(vow_branch PRIMARY) */ vow_branch set deadline = {0}, created_at = {0} "
            "where xid in ('{1}') and kind = 'step' and deadline = {2}",
            dialect_.now, fmt::join(*finished, "', '"), record::running_saga_deadline));
      });
    }

    // coalesce() prevents a delete along the state index, which could deadlock with updates of a row's state.
    if (!batch.xids.empty()) {
      delete_below(scope.cluster_id, batch.cutoff,
                   fmt::format("delete /*+ INDEX(vow_branch PRIMARY) */ from vow_branch where xid in ('{0}') "
                               "and coalesce(state, '') in {1} and created_at < {2} and deadline < {2}",
                               fmt::join(batch.xids, "', '"), final_states, batch.cutoff));
    }

    has_changed_rows |= !finished->empty() || !batch.xids.empty();
    if (position.empty()) return false;
  }
  return has_changed_rows;
}

}  // namespace vow::sql
