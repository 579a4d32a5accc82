#include "tests/explore/bug_catalog.h"

#include <array>

namespace vow::explore {
namespace {

constexpr std::array all = {
    Plant{"aborts_deciding_by_deadline", "a transaction is rolled back at its deadline while its decision is in flight"},
    Plant{"aborts_deciding_by_rollback",
          "a rollback request aborts a transaction whose decision is in flight"},
    Plant{"answers_before_own_entry", "a new leader responds before it has applied an entry of its own term"},
    Plant{"answers_for_later_term",
          "a leader reports rolled back for transactions that a later leader may commit"},
    Plant{"answers_for_other_cell", "a node reports rolled back for another cluster's transactions"},
    Plant{"compares_count_not_set", "commit compares only the number of listed preparations"},
    Plant{"confirms_before_durable", "a participant confirms a commit before it is durable"},
    Plant{"decision_forgotten_with_branch_open",
          "a decision is finished when its first branch confirms"},
    Plant{"drops_marks_early", "an abort tombstone is dropped before the deadline"},
    Plant{"ended_sessions_go_on",
          "a session's transactions can commit after its tombstones were dropped"},
    Plant{"forgets_without_bit", "a compacted decision leaves no committed bit"},
    Plant{"leftover_decision_applied", "a decision takes effect although its entry has a later term"},
    Plant{"marks_evicted", "tombstones above the limit are discarded"},
    Plant{"nonce_ignored", "a branch receives the outcome of a different preparation"},
    Plant{"rolls_back_on_overloaded", "a prepared branch rolls back on `overloaded`"},
    Plant{"rolls_back_on_pending", "a prepared branch rolls back when its repeated vote returns `pending`"},
    Plant{"rolls_back_on_timeout", "a prepared branch rolls back when a request times out"},
    Plant{"votes_before_durable", "a participant votes before its prepare is durable"},
    Plant{"watcher_marks", "a watcher's query rolls back an unknown transaction"},
};

}  // namespace

std::span<const Plant> plants() { return all; }

}  // namespace vow::explore
