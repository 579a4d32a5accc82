#include <algorithm>

#include "common/base/bug_injection.h"
#include "coordinator/state/machine/machine.h"

namespace vow::machine {
namespace {

// Covers a restoring machine whose clock is behind, and a counter that ran ahead of the clock after the
// backup.
constexpr std::uint64_t token_margin_ms = 7 * 24 * 3'600'000;
// Session numbers contain the term, so a restore skips the terms that the lost history has probably used. The
// random part separates two restores of one backup. Outcomes do not depend on this, because the epochs
// differ.
constexpr std::uint64_t min_skipped_terms = 2'048;
// Every earlier restore has advanced the lost cluster's tokens and terms. Without a backup, the number of those
// restores is unknown. A higher lost term only delays an outcome (service/txn/later_terms.h).
constexpr std::uint64_t assumed_restores = 50;
// Takes the place of the lost cluster's incarnations, which are unknown without a backup.
constexpr std::uint32_t unknown_incarnation = 1;

}  // namespace

void Machine::substitute_for_backup(std::uint32_t cluster_id, std::uint64_t now_ms,
                                    const DeclareMembers& declared) {
  decisions_.bootstrap(cluster_id, unknown_incarnation);
  locks_.restore_counter((now_ms + assumed_restores * token_margin_ms) * 1'000);
  roster_.declared = declared;
  applied_.term = Term(assumed_restores * 2 * min_skipped_terms);
}

void Machine::restore_from_backup(const Restore& restore) {
  const std::uint64_t backup_ms = decisions_.time_ms();
  restore_info_ = {.restored_ms = restore.timestamp_ms,
                   .backup_ms = backup_ms,
                   .operator_name = restore.operator_name,
                   .reason = restore.reason,
                   .is_recovering = !VOW_INJECTED_BUG(restore_grants_locks),
                   .resources = restore.resources};
  last_backup_ms_ = 0;

  // Treat the outcomes of open transactions as unknown, and suspend the sagas. The lost history may have
  // decided any of those transactions, and advanced any saga.
  decisions_.begin_incarnation(restore.incarnation, applied_.term);
  registered_.restore_from_backup();
  if (!VOW_INJECTED_BUG(restore_resumes_sagas)) sagas_.suspend_all();

  // All locks are dropped, and new fencing tokens must exceed those of the lost history.
  // A state has no time until its first transaction or its second epoch.
  const std::uint64_t age_ms =
      backup_ms == 0 ? 0 : restore.timestamp_ms - std::min(restore.timestamp_ms, backup_ms);
  const std::uint64_t estimate = std::max(locks_.counter() + age_ms * 1'000, restore.timestamp_ms * 1'000);
  locks_ = {};
  locks_.restore_counter(std::max(estimate + token_margin_ms * 1'000, restore.min_token));

  // The restored node is the only member.
  while (!members_.empty()) remove_member(members_.begin()->first);
  if (!roster_.declared.has_voter(restore.peer_address))
    roster_.declared = {.voters = {restore.peer_address}};
  members_ = {{restore.node, {.peer = restore.peer_address, .client = {}, .http = {}}}};
  applied_ = {applied_.index.next(),
              applied_.term + min_skipped_terms + restore.incarnation % min_skipped_terms};
}

}  // namespace vow::machine
