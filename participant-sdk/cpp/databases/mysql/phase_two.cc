#include "participant-sdk/cpp/databases/mysql/phase_two.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/names.h"

namespace vow::mysql {

std::string xa_statement(XaDecision decision) {
  return decision == XaDecision::commit ? "XA COMMIT" : "XA ROLLBACK";
}

bool is_listed(Session& conn, const preparation& id) {
  const std::vector<preparation> prepared = list_prepared_branches(conn);
  return std::find(prepared.begin(), prepared.end(), id) != prepared.end();
}

namespace {

// If the connection was lost, the branch may be finished.
error phase_two_error(const sql::error_info& info, const preparation& id, XaDecision decision) {
  const error cause = to_error(info, xa_statement(decision) + " of " + id.name(), id.xid);
  return error({.code = cause.code(),
                .message = xa_statement(decision) + " of " + id.name() + " failed (" +
                           std::to_string(info.code) + ": " + info.message +
                           "); the branch may still be prepared",
                .remedy = "Vow retries automatically" + (cause.remedy().empty() ? "" : "; " + cause.remedy()),
                .xid = id.xid,
                .retryable = true,
                .outcome = outcome::unknown});
}

error attached_error(const preparation& id, XaDecision decision, const std::string& holder) {
  return failures::attached_to_session(
      id, xa_statement(decision), holder.empty() ? "an unknown server session" : "server session " + holder);
}

// Returns nullopt if the branch is finished, or the error if a lost connection left it unknown.
std::optional<sql::error_info> try_finish(Server& owner, const preparation& id, XaDecision decision,
                                          const std::string& prepared_on) {
  const std::string name = xa_name(id);
  const auto fresh = owner.open_unpooled();
  Session& conn = *fresh;
  // While this lock is held, no other Vow session runs, prepares or finishes the branch.
  if (!acquire_lock(conn, lock_name(id), owner.config().release_timeout)) {
    throw attached_error(id, decision, lock_holder(conn, lock_name(id)));
  }
  if (!conn.server().detaches_at_prepare) wait_for_release(conn, id, owner.released());
  auto problem = conn.try_run(xa_statement(decision) + " " + name);
  if (!problem || problem->code == code::xa_rolled_back) return std::nullopt;
  if (mysql::is_connection_lost(*problem)) return problem;
  if (problem->code != code::xa_unknown) throw phase_two_error(*problem, id, decision);
  if (is_listed(conn, id)) {
    owner.released().forget(id);
    throw attached_error(id, decision, {});
  }
  const bool is_original_server =
      prepared_on.empty() ? with_server_tag(id, conn.server()) == id : prepared_on == conn.server().identity;
  if (decision == XaDecision::rollback || is_original_server) return std::nullopt;
  throw failures::server_changed(id, prepared_on.empty() ? "another server" : prepared_on,
                                 conn.server().identity);
}

}  // namespace

void finish_by_name(Server& owner, const preparation& id, XaDecision decision,
                    const std::string& prepared_on) {
  const auto until = std::chrono::steady_clock::now() + owner.config().release_timeout;
  auto lost = try_finish(owner, id, decision, prepared_on);
  while (lost) {
    if (std::chrono::steady_clock::now() >= until) throw phase_two_error(*lost, id, decision);
    try {
      lost = try_finish(owner, id, decision, prepared_on);
    } catch (const error& cause) {
      if (cause.outcome() == outcome::unknown) throw;
      throw phase_two_error(*lost, id, decision);  // the earlier attempt may have succeeded
    }
  }
}

}  // namespace vow::mysql
