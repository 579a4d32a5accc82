#include "participant-sdk/databases/mysql/phase_two.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/names.h"

namespace vow::mysql {

std::string verb(ending how) { return how == ending::commit ? "XA COMMIT" : "XA ROLLBACK"; }

error not_ended(const sql::problem& said, const preparation& which, ending how) {
  const error why = failure(said, verb(how) + " of " + which.name(), which.xid);
  return error({.code = why.code(),
                .what = verb(how) + " of " + which.name() + " failed (" + std::to_string(said.number) + ": " +
                        said.words + "); the branch may still be prepared",
                .hint = "Vow retries automatically" + (why.hint().empty() ? "" : "; " + why.hint()),
                .xid = which.xid,
                .retryable = true,
                .outcome = outcome::unknown});
}

bool is_listed(session& on, const preparation& which) {
  const std::vector<preparation> all = prepared_in(on);
  return std::find(all.begin(), all.end(), which) != all.end();
}

namespace {

error held_by_another(const preparation& which, ending how, const std::string& holder) {
  return failures::held_by_another(which, verb(how),
                                   holder.empty() ? "an unknown server session"
                                                  : "server session " + holder);
}

// Returns nullopt if the branch is finished, or the error if a lost connection left it unknown.
std::optional<sql::problem> try_to_end(server& at, const preparation& which, ending how,
                                       const std::string& prepared_on) {
  const std::string name = xa_name(which);
  const auto fresh = at.fresh();
  session& on = *fresh;
  // While this lock is held, no other Vow session runs, prepares or finishes the branch.
  if (!take_lock(on, lock_name(which), at.how().release_wait)) {
    throw held_by_another(which, how, lock_holder(on, lock_name(which)));
  }
  if (!on.server().detaches_at_prepare) wait_for_release(on, which, at.released());
  const auto problem = on.try_run(verb(how) + " " + name);
  if (!problem || problem->number == number::xa_rolled_back) return std::nullopt;
  if (mysql::is_lost(*problem)) return problem;
  if (problem->number != number::xa_unknown) throw not_ended(*problem, which, how);
  if (is_listed(on, which)) {
    at.released().forget(which);
    throw held_by_another(which, how, {});
  }
  const bool is_there =
      prepared_on.empty() ? at.is_same_server(on.server().identity) : prepared_on == on.server().identity;
  if (how == ending::rollback || is_there) return std::nullopt;
  throw failures::other_server(which, prepared_on.empty() ? "unknown" : prepared_on, on.server().identity);
}

}  // namespace

void end_by_name(server& at, const preparation& which, ending how, const std::string& prepared_on) {
  const auto until = std::chrono::steady_clock::now() + at.how().release_wait;
  auto lost = try_to_end(at, which, how, prepared_on);
  while (lost) {
    if (std::chrono::steady_clock::now() >= until) throw not_ended(*lost, which, how);
    try {
      lost = try_to_end(at, which, how, prepared_on);
    } catch (const error& why) {
      if (why.outcome() == outcome::unknown) throw;
      throw not_ended(*lost, which, how);  // the earlier attempt may have succeeded
    }
  }
}

}  // namespace vow::mysql
