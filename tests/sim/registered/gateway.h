// A process whose calls pass through a model of the Seata listener: a call is repeated unchanged at each new leader until the
// client's timeout. Responses are passed to the checker at the node, whether or not they reach the client.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "tests/sim/coordinator/client.h"
#include "tests/sim/registered/branch_store.h"

namespace vow::sim::coordinator {

// Queries rows at a leader, and checks the response. `sent_at` is RegisteredChecker::now() at the start of the call.
void query_rows_and_check(const RegisteredChecker& checker, services::NodeCoordinator& leader,
                          const registered::Register& query, std::uint64_t sent_at,
                          std::function<void(Result<wire::BranchResponse, services::Error>)> reply);

class Gateway : public Client {
 public:
  Gateway(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
          RegisteredChecker& checker, Random random)
      : Client(env, id, std::move(name), timeouts, random), registered_checker_(checker) {}

 protected:
  // Receives nothing after an error or a timeout.
  template <class T>
  using Handler = std::function<void(const std::optional<T>&)>;
  // Receives `not_found` after an error or a timeout.
  using BranchHandler = std::function<void(wire::BranchResult::type)>;

  void begin(const std::string& application, std::uint32_t timeout_ms, Handler<txn::Xid> done);
  void register_branch(const registered::Register& branch, BranchHandler done);
  void update_branch(const registered::UpdateBranch& update, BranchHandler done);
  // Uses the xid, which may be empty, the resource and the rows of `query`.
  void query_rows(const registered::Register& query, BranchHandler done);
  void conclude(const txn::Xid& xid, bool commit, const Handler<wire::RegisteredStatus>& done);

  RegisteredChecker& registered_checker_;

 private:
  template <class T>
  void forward(const Request<Result<T, services::Error>>& request, const Handler<T>& done,
               std::uint32_t attempts = 6);
  void forward_branch_call(const Request<Result<wire::BranchResponse, services::Error>>& request,
                           BranchHandler done);
  void check_status(NodeId node, const txn::Xid& xid, const wire::RegisteredStatus& status);
};

}  // namespace vow::sim::coordinator
