#include "coordinator/service/context/command_callback.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/service/context/replica.h"

namespace vow::services {
namespace {

Error unknown_outcome_error() {
  return {Code::unknown,
          "leadership was lost while the change was being replicated, so it may or may not have been "
          "applied; check the current state before retrying",
          {}};
}

}  // namespace

Error to_error(raft::RejectReason reason, NodeId node) {
  using raft::RejectReason;
  switch (reason) {
    case RejectReason::not_leader:
      return {Code::not_ready, "leadership was lost; retry the request", {}};
    case RejectReason::transferring:
      return {Code::not_ready, "leadership is being transferred to another node; retry the request", {}};
    case RejectReason::overloaded:
      return {Code::overloaded, "too many proposals are pending; retry later", {}};
    case RejectReason::not_ready:
      return {Code::not_ready, "the new leader is not ready yet; retry the request", {}};
    case RejectReason::unchanged:
      return {Code::invalid, "the cluster already has the requested configuration", {}};
    case RejectReason::unknown_node:
      return {Code::not_found, fmt::format("node {} is not a voter of this cluster", node.value()), {}};
    case RejectReason::change_in_progress:
      return {Code::not_ready, "a change of the configuration is in progress; retry the request", {}};
    case RejectReason::version_too_old:
      return {
          Code::invalid, "not all members respond and run the same version; see `vow cluster versions`", {}};
    case RejectReason::invalid:
    case RejectReason::learner_behind:
      break;
  }
  return {Code::invalid, "the request was rejected", {}};
}

node::CommandCallback to_command_callback(Callback<void> done, NodeId node) {
  return [done = std::move(done), node](const node::CommandResult& result) {
    switch (result.outcome) {
      case node::Outcome::applied:
        return done({});
      case node::Outcome::rejected:
        return done(Failure{to_error(*result.reject_reason, node)});
      case node::Outcome::unknown:
        return done(Failure{unknown_outcome_error()});
    }
  };
}

node::CommandCallback to_command_callback(Callback<void> done, Failure<Error> if_ignored) {
  return [done = std::move(done), if_ignored = std::move(if_ignored)](const node::CommandResult& result) {
    if (result.outcome == node::Outcome::applied && result.response == no_effect) return done(if_ignored);
    to_command_callback(done, NodeId())(result);
  };
}

}  // namespace vow::services
