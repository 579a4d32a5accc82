// Formats sagas for display, including what each is blocked on.
#pragma once

#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// `service` is null on a follower, which has no information about attempts.
[[nodiscard]] SagaInfo to_info(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* service);
[[nodiscard]] SagaInfo to_info(const RecentSagas::Finished& ended);

}  // namespace vow::services
