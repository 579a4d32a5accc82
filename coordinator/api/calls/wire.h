// Conversions between IDL structs and internal types. They run off the event loop.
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

// Convert a validated request, possibly moving from it. They fail on errors that the IDL cannot express.
Result<txn::Vote, std::string> from_wire(wire::Vote& from);
Result<txn::Enlistment, std::string> from_wire(wire::Enlistment& from);
Result<services::Commit, std::string> from_wire(wire::Commit& from);
Result<services::Rollback, std::string> from_wire(wire::Rollback& from);
Result<Question, std::string> from_wire(wire::Question& from);
Result<services::Poll, std::string> from_wire(wire::Poll& from);
Result<Reports, std::string> from_wire(wire::Reports& from);
// Other requests are passed to their handler unchanged.
template <class T>
Result<T, std::string> from_wire(T& from) {
  return std::move(from);
}

wire::Polled to_wire(const services::Polled& from);

// The arguments must have been validated.
txn::Xid xid_in(const std::string& text);
txn::SessionNumber session_in(std::int64_t number);

}  // namespace vow::api
