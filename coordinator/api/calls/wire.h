// Converts between the structs of the interface and the coordinator's own types, outside of the loop.
#pragma once

#include <string>
#include <vector>

#include "coordinator/service/types/requests.h"

namespace vow::api {

struct Reports {
  txn::SessionNumber session;
  std::vector<services::Report> reports;
};
struct Question {
  txn::Xid xid;
  std::optional<txn::Preparation> of;
  txn::Asker asker = txn::Asker::watcher;
};

// These take a request that is within its limits, and may move from it. The error says what else is wrong.
Result<txn::Vote, std::string> from_wire(wire::Vote& from);
Result<txn::Enlistment, std::string> from_wire(wire::Enlistment& from);
Result<services::Commit, std::string> from_wire(wire::Commit& from);
Result<services::Rollback, std::string> from_wire(wire::Rollback& from);
Result<Question, std::string> from_wire(wire::Question& from);
Result<services::Poll, std::string> from_wire(wire::Poll& from);
Result<Reports, std::string> from_wire(wire::Reports& from);
// Other requests reach their handler as they are.
template <class T>
Result<T, std::string> from_wire(T& from) {
  return std::move(from);
}

wire::Polled to_wire(const services::Polled& from);

// For values that are within their limits.
txn::Xid xid_in(const std::string& text);
txn::SessionNumber session_in(std::int64_t number);

}  // namespace vow::api
