// Begins transactions, and runs a function in one, or with retries in several until one commits.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "participant-sdk/cpp/transaction/initiator.h"

namespace vow::sdk {

// Begins a native transaction on `target`, or a registered one on the home.
[[nodiscard]] std::unique_ptr<Initiator> begin_transaction(ClientCore& core, std::string_view name,
                                                           const run_options& options, const Target& target);
// client::run(): runs `body` in new transactions until one is committed, or the last attempt has failed.
void run_until_committed(ClientCore& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body,
                         const std::shared_ptr<RetryState>& attempts = std::make_shared<RetryState>());
// Implements ClientCore::RunSagaStep.
void run_saga_step(ClientCore& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body);

}  // namespace vow::sdk
