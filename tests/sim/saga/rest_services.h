// HTTP services that follow the IETF draft for Idempotency-Key, and the unreliable path to them.
//
//               first request             the work ends
//    (new key) ───────────────▶ running ─────────────────▶ finished
//                             responds 409           replays its response
//
// The service "stock" rejects a step that its compensation has overtaken. "legacy" only deduplicates. A gateway in front
// of them delays and drops messages, and responds with 5xx. Where the coordinator must not trust a rejection, the
// gateway also rejects requests without regard to the earlier ones with their key.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/node_coordinator.h"
#include "coordinator/service/types/http_step_client.h"
#include "tests/sim/coordinator/saga_checker.h"
#include "tests/sim/saga/effect_checker.h"

namespace vow::sim::coordinator {

class RestServices {
 public:
  using Respond = std::function<void(services::StepResponse)>;

  RestServices(World& world, EffectChecker& effects, const SagaChecker& saga_checker, Random random)
      : world_(world), effects_(effects), saga_checker_(saga_checker), random_(random) {}

  // Delivers the request at most once. Calls `done` exactly once, with the response or on timeout.
  void send(const services::StepRequest& request, const RestSender& sender, Respond done);
  // Stops all faults and new rejections.
  void settle() { is_settling_ = true; }
  // Returns whether a request is in transit or running.
  [[nodiscard]] bool is_busy() const { return active_ > 0; }

 private:
  [[nodiscard]] bool misbehaves(double probability) { return !is_settling_ && random_.chance(probability); }
  // Runs `action` after a delay that is occasionally longer than any timeout.
  void after_delay(double slow, std::function<void()> action);
  void receive(const RestCall& call, const Respond& respond);
  [[nodiscard]] std::optional<services::StepResponse> intercept(const RestCall& call);
  [[nodiscard]] services::StepResponse execute(const RestCall& call);
  [[nodiscard]] services::StepResponse reject(const RestCall& call);

  World& world_;
  EffectChecker& effects_;
  const SagaChecker& saga_checker_;
  Random random_;
  bool is_settling_ = false;
  std::size_t active_ = 0;
  std::map<std::string, std::optional<services::StepResponse>> responses_;  // by key; nullopt while running
  std::set<std::pair<sagas::SagaId, std::size_t>> executed_;
  std::set<std::pair<sagas::SagaId, std::size_t>> cancelled_;  // by "stock" only
};

// The HTTP client of one node process. Responses wait for the node's next iteration, and are lost if it crashes.
class NodeHttpClient final : public services::HttpStepClient {
 public:
  NodeHttpClient(RestServices& rest, const services::NodeCoordinator& node) : rest_(rest), node_(node) {}

  void call(services::StepRequest request, std::function<void(services::StepResponse)> done) override;
  [[nodiscard]] std::size_t max_requests() const override { return 24; }
  // Runs the callbacks of the responses that have arrived.
  void deliver();

 private:
  using Callbacks = std::vector<std::function<void()>>;

  RestServices& rest_;
  const services::NodeCoordinator& node_;
  const std::shared_ptr<Callbacks> arrived_ = std::make_shared<Callbacks>();
};

}  // namespace vow::sim::coordinator
