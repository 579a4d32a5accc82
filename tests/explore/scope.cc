#include "tests/explore/scope.h"

#include <array>

namespace vow::explore {
namespace {

constexpr std::array full = {
    Scope{.name = "two_branches",
          .words = "two branches, prepared twice each; three leaders; the transaction is in term 1",
          .nonces_a = 2,
          .nonces_b = 2,
          .ballots = true,
          .forgetting = true},
    Scope{
        .name = "shared_branch",
        .words = "like two_branches, but up to two instances enlist `b`, which prepares on commit",
        .nonces_a = 2,
        .nonces_b = 2,
        .ballots = true,
        .shared = true,
        .late_enlistments = true,
        .forgetting = true},
    Scope{.name = "earlier_leader",
          .words =
              "like two_branches, but the transaction is in term 2 and the first leader keeps running",
          .term = 2,
          .nonces_a = 2,
          .nonces_b = 2,
          .ballots = true,
          .forgetting = true},
    Scope{.name = "tombstones_full",
          .words = "two branches, prepared twice each, while the only tombstone slot is taken and freed",
          .nonces_a = 2,
          .nonces_b = 2,
          .capped = true},
};

constexpr std::array quick = {
    Scope{.name = "one_branch",
          .words = "one branch that is prepared twice, three leaders",
          .nonces_a = 2,
          .nonces_b = 0,
          .ballots = true,
          .forgetting = true},
    Scope{.name = "two_branches_once",
          .words = "two branches, prepared once each, three leaders",
          .ballots = true,
          .forgetting = true},
    Scope{.name = "shared_branch_once",
          .words = "one self-preparing branch and one that up to two instances enlist, two leaders",
          .last_term = 2,
          .nonces_b = 2,
          .shared = true,
          .late_enlistments = true},
    Scope{.name = "earlier_leader_once",
          .words = "two branches, prepared once each, in the second of three terms",
          .term = 2,
          .forgetting = true},
    Scope{.name = "tombstones_full_once",
          .words = "two branches, prepared once each, while the only tombstone slot is taken and freed",
          .last_term = 2,
          .capped = true},
};

}  // namespace

std::span<const Scope> full_scopes() { return full; }
std::span<const Scope> quick_scopes() { return quick; }

}  // namespace vow::explore
