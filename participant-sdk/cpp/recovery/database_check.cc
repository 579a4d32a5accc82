#include "participant-sdk/cpp/recovery/database_check.h"

#include <utility>

namespace vow::sdk {
namespace {

rpc::CallResult<std::string> verdict_for_failure(const rpc::CallError& cause) {
  const rpc::CallFailure* const failure = cause.failure();
  const bool is_unknown_call = failure != nullptr && failure->kind == rpc::CallFailure::Kind::rejected;
  if (is_unknown_call) return std::string();  // The leader has release 0.2.0.
  return Failure{cause};
}

}  // namespace

rpc::CallResult<std::string> check_database(const Runtime& runtime, CoordinatorSession& session,
                                            wire::CheckDatabaseRequest request, const ReadIdentity& read,
                                            const std::stop_token& stop) {
  const std::chrono::milliseconds timeout = runtime.options().call_timeout;
  const auto call = [&](rpc::Client client, auto done) {
    client.check_database(request, timeout, std::move(done));
  };
  const auto send = [&] {
    return session.request_idempotent<wire::CheckDatabaseResponse>(call, runtime.clock().now() + timeout,
                                                                   stop, OnOutage::fail);
  };

  request.process = runtime.options().process;
  const auto first = send();
  if (!first) return verdict_for_failure(first.error());

  const record::store::identity identity = read(*first, request);
  wire::DatabaseState found;
  found.table_id = identity.table_id;
  found.position = identity.position;

  request.__set_expected(first->expected);
  request.__set_found(found);
  request.role = identity.role;
  request.is_superuser = identity.is_superuser;

  const auto second = send();
  if (!second) return verdict_for_failure(second.error());
  return second->wrong_database;
}

}  // namespace vow::sdk
