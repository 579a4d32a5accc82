// Formats sagas for display, including what each is blocked on.
#pragma once

#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Returns the reason for the abort, or an empty string if the saga was not aborted.
[[nodiscard]] std::string reason_of(const sagas::Saga& saga);
// `service` is null on a follower, which has no information about attempts.
[[nodiscard]] SagaShown shown(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* leading);
[[nodiscard]] SagaShown shown(const RecentSagas::Ended& ended);

}  // namespace vow::services
