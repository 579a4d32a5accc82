// The parts of sql::Store that scan vow_outbox and vow_inbox. docs/internals/participant-messages.md specifies the
// statements.
#include <algorithm>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::sql {
namespace {

constexpr int max_summarized_messages = 10'000;
constexpr std::chrono::milliseconds inbox_retention = std::chrono::days(14);

bool is_lock_wait_timeout(const error_info& cause) {
  return cause.sqlstate == "55P03" || cause.code == 1205;  // PostgreSQL; MariaDB and MySQL
}

}  // namespace

std::optional<record::store::outbox_summary> Store::summarize_outbox() {
  std::optional<outbox_summary> summary;
  if_table_exists(outbox_schema, [&](const RunFunction& run, const std::string& name) {
    const query_result counted = run(
        fmt::format("select count(*), coalesce({} - min(created_at), 0), count(error), "
                    "min(case when error is not null then seq end) "
                    "from (select seq, created_at, error from {} order by seq limit {}) as oldest limit 1",
                    dialect_.now, name, max_summarized_messages));
    const auto& totals = counted.rows.at(0);
    summary =
        outbox_summary{.messages = number(totals.at(0)),
                       .oldest = std::chrono::milliseconds(std::max<std::int64_t>(0, number(totals.at(1)))),
                       .blocked = number(totals.at(2))};
    if (summary->blocked == 0) return;

    // The relay may have deleted the row meanwhile.
    const query_result found = run(
        fmt::format("select id, topic, error from {} where seq = {} limit 1", name, number(totals.at(3))));
    if (found.rows.empty()) return;
    summary->blocked_id = text(found.rows[0].at(0));
    summary->blocked_topic = text(found.rows[0].at(1));
    summary->blocked_error = text(found.rows[0].at(2));
  });
  return summary;
}

bool Store::remove_expired_inbox_rows() {
  bool has_more = false;
  if_table_exists(inbox_schema, [&](const RunFunction& run, const std::string& name) {
    const std::string is_expired = fmt::format("created_at < {}", now_ms(run) - inbox_retention.count());
    try {
      has_more = true;
      for (int i = 0; has_more && i < max_expiry_batches; ++i) {
        const std::int64_t count = count_batch(run, name, is_expired);
        if (count > 0) {
          run(fmt::format(fmt::runtime(dialect_.delete_oldest), name, is_expired, "created_at", count));
        }
        has_more = count == delete_batch_rows;
      }
    } catch (const failure& cause) {
      // A branch has found an old row as a duplicate. A later scan deletes it.
      if (!is_lock_wait_timeout(cause.info())) throw;
      has_more = false;
    }
  });
  return has_more;
}

}  // namespace vow::sql
