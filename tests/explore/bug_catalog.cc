#include "tests/explore/bug_catalog.h"

#include <array>

namespace vow::explore {
namespace {

constexpr std::array all = {
    InjectedBug{"aborts_deciding_by_deadline",
                "a transaction is rolled back at its deadline while its decision is in flight"},
    InjectedBug{"aborts_deciding_by_rollback",
                "a rollback request aborts a transaction whose decision is in flight"},
    InjectedBug{"responds_before_own_entry",
                "a new leader responds before it has applied an entry of its own term"},
    InjectedBug{"resolves_later_term",
                "a leader reports rolled back for transactions that a later leader may commit"},
    InjectedBug{"resolves_foreign_xid", "a node reports rolled back for another cluster's transactions"},
    InjectedBug{"compares_count_not_set", "commit compares only the number of listed preparations"},
    InjectedBug{"commits_without_lost_branch",
                "a shared branch whose session has ended is dropped, but its transaction is not rolled back"},
    InjectedBug{"late_refusal_ignored",
                "a commit that waits for a late vote continues without the branch after its refusal"},
    InjectedBug{"earlier_refusal_ignored",
                "a commit lists a branch that has refused, and continues without it"},
    InjectedBug{"unlisted_late_vote_ignored", "a commit omits a branch that has responded and not yet voted"},
    InjectedBug{"copy_replaces_late_vote", "another request votes for a branch that has responded"},
    InjectedBug{"confirms_before_durable", "a participant confirms a commit before it is durable"},
    InjectedBug{"decision_finished_with_branch_open",
                "a decision is finished when its first branch confirms"},
    InjectedBug{"drops_tombstones_early", "an abort tombstone is dropped before the deadline"},
    InjectedBug{"ended_session_commits",
                "a session's transactions can commit after its tombstones were dropped"},
    InjectedBug{"compacts_without_committed_bit", "a compacted decision leaves no committed bit"},
    InjectedBug{"leftover_decision_applied", "a decision takes effect although its entry has a later term"},
    InjectedBug{"tombstones_evicted", "tombstones above the limit are discarded"},
    InjectedBug{"nonce_ignored", "a branch receives the outcome of a different preparation"},
    InjectedBug{"rolls_back_on_overloaded", "a prepared branch rolls back on `overloaded`"},
    InjectedBug{"rolls_back_on_pending",
                "a prepared branch rolls back when its repeated vote returns `pending`"},
    InjectedBug{"rolls_back_on_timeout", "a prepared branch rolls back when a request times out"},
    InjectedBug{"votes_before_durable", "a participant votes before its prepare is durable"},
    InjectedBug{"watcher_creates_tombstone", "a watcher's query rolls back an unknown transaction"},
    InjectedBug{"commit_ignores_deadline", "a registered transaction commits after its deadline", true},
    InjectedBug{"last_conclude_wins", "a later Conclude replaces the outcome", true},
    InjectedBug{"open_applies_in_any_term", "an Open takes effect although its entry has a later term", true},
    InjectedBug{"register_after_conclude", "a branch is added after the outcome", true},
    InjectedBug{"register_creates_entry", "a Register creates the entry that it does not find", true},
    InjectedBug{"restored_entry_expires", "an entry that is open in a backup stays open", true},
    InjectedBug{"rollback_releases_rows_early", "a rollback releases its rows before they are undone", true},
    InjectedBug{"snapshot_keeps_released_rows", "a snapshot returns released rows to their holder", true},
};

}  // namespace

std::span<const InjectedBug> injected_bugs() { return all; }

}  // namespace vow::explore
