// The states that the API shows. thrift/client.thrift declares them as strings, and describes them.
//
// The names are part of the API, and a newer release may add some.
#pragma once

#include "common/types/named_enum.h"

namespace vow::wire {

VOW_NAMED_ENUM(TransactionState, open, preparing, deciding, in_doubt, committing, rolling_back, committed,
               rolled_back, nothing_to_commit, forgotten, unknown);

VOW_NAMED_ENUM(BranchState, enlisted, preparing, prepared, read_only, refused, finished, committed, withdrawn,
               unconfirmed, forced, excluded);

// Snapshots store the numbers of these enumerators, so their order is fixed.
VOW_NAMED_ENUM(SagaState, running, compensating, completed, compensated, forced);

VOW_NAMED_ENUM(SagaActivity, sleeping, awaiting_signal, paused, suspended, blocked, unassigned);

VOW_NAMED_ENUM(StepState, waiting, ready, running, sleeping, awaiting_signal, blocked, completed, skipped,
               in_doubt, compensating, compensated, refused, not_started, cancelled);

VOW_NAMED_ENUM(MemberRole, leader, voter, learner, leaving);

}  // namespace vow::wire
