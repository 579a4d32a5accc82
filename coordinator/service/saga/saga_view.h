// A saga as people are shown it, with one sentence on what it waits for.
#pragma once

#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Why it has turned back; empty: it has not.
[[nodiscard]] std::string reason_of(const sagas::Saga& saga);
// `leading`: null if this node does not lead, and so knows nothing of attempts.
[[nodiscard]] SagaShown shown(const sagas::SagaId& id, const sagas::Saga& saga, const SagaService* leading);
[[nodiscard]] SagaShown shown(const RecentSagas::Ended& ended);

}  // namespace vow::services
