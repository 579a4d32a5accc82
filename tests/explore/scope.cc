#include "tests/explore/scope.h"

#include <array>

namespace vow::explore {
namespace {

constexpr std::array full = {
    Scope{.name = "two_branches",
          .description = "two branches, prepared twice each; three leaders; the transaction is in term 1",
          .nonces_a = 2,
          .nonces_b = 2,
          .all_vote_kinds = true,
          .compaction = true},
    Scope{.name = "shared_branch",
          .description = "like two_branches, but up to two instances enlist `b`, which prepares on commit",
          .nonces_a = 2,
          .nonces_b = 2,
          .all_vote_kinds = true,
          .shared = true,
          .late_enlistments = true,
          .compaction = true},
    Scope{.name = "late_vote",
          .description =
              "like two_branches, but up to two copies of a request for `b` respond before they prepare",
          .nonces_b = 2,
          .all_vote_kinds = true,
          .late_enlistments = true,
          .votes_late = true,
          .compaction = true},
    Scope{.name = "earlier_leader",
          .description =
              "like two_branches, but the transaction is in term 2 and the first leader keeps running",
          .term = 2,
          .nonces_a = 2,
          .nonces_b = 2,
          .all_vote_kinds = true,
          .compaction = true},
    Scope{
        .name = "tombstones_full",
        .description = "two branches, prepared twice each, while the only tombstone slot is taken and freed",
        .nonces_a = 2,
        .nonces_b = 2,
        .capped = true},
};

constexpr std::array quick = {
    Scope{.name = "one_branch",
          .description = "one branch that is prepared twice, three leaders",
          .nonces_a = 2,
          .nonces_b = 0,
          .all_vote_kinds = true,
          .compaction = true},
    Scope{.name = "two_branches_once",
          .description = "two branches, prepared once each, three leaders",
          .all_vote_kinds = true,
          .compaction = true},
    Scope{.name = "shared_branch_once",
          .description = "one self-preparing branch and one that up to two instances enlist, two leaders",
          .last_term = 2,
          .nonces_b = 2,
          .shared = true,
          .late_enlistments = true},
    Scope{.name = "late_vote_once",
          .description =
              "one branch that prepares first, and two copies of one that may respond first, two leaders",
          .last_term = 2,
          .nonces_b = 2,
          .late_enlistments = true,
          .votes_late = true},
    Scope{.name = "earlier_leader_once",
          .description = "two branches, prepared once each, in the second of three terms",
          .term = 2,
          .compaction = true},
    Scope{.name = "tombstones_full_once",
          .description = "two branches, prepared once each, while the only tombstone slot is taken and freed",
          .last_term = 2,
          .capped = true},
};

}  // namespace

std::span<const Scope> full_scopes() { return full; }
std::span<const Scope> quick_scopes() { return quick; }

}  // namespace vow::explore
