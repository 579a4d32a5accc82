#include "participant-sdk/cpp/transaction/parts/calls.h"

#include <algorithm>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

std::pair<std::uint32_t, headers> Calls::add(const Gate::Lock&, std::string_view host,
                                             std::vector<std::string> held_resources) {
  const auto index = static_cast<std::uint32_t>(calls_.size());
  calls_.push_back({.host = std::string(host)});
  const Context sent{context_.xid, call_path(context_.path, index), context_.start_time_ms,
                     std::move(held_resources)};

  // Send TX_XID in a native transaction too. A Seata service then fails instead of committing on its own.
  headers request;
  request.emplace(seata_header, context_.xid);
  request.emplace(context_header, encode(sent));
  if (!context_.span.traceparent().empty()) request.emplace(traceparent_header, context_.span.traceparent());
  return {index, std::move(request)};
}

void Calls::set_seata(std::uint32_t call_index) {
  const auto lock = gate_.lock();
  calls_[call_index].is_seata = true;
}

bool Calls::is_seata_call(std::uint32_t call_index) const {
  const auto lock = gate_.lock();
  return calls_[call_index].is_seata;
}

bool Calls::has_prepared_branch_at(std::string_view host) const {
  const auto is_prepared = [](const preparation& id) { return id.nonce != 0 && !id.is_barrier(); };
  const auto lock = gate_.lock();
  return std::ranges::any_of(calls_, [&](const Call& call) {
    return call.host == host && std::ranges::any_of(call.branches, is_prepared);
  });
}

void Calls::complete(std::uint32_t call_index, const headers& response_headers) {
  note_success(call_index);
  if (is_seata_call(call_index)) {
    mark_completed(call_index, {});
    return;
  }

  const std::string* const listed = find_header(response_headers, branches_header);
  auto branches = listed != nullptr ? parse_branches(*listed, context_.xid) : std::nullopt;
  if (branches) {
    mark_completed(call_index, *std::move(branches));
    return;
  }

  const std::string problem = listed != nullptr ? fmt::format("{} is '{}'", branches_header, *listed)
                                                : fmt::format("the header {} is missing", branches_header);
  const rolled_back cause = bad_response(context_.xid, problem);
  fail(call_index, std::make_exception_ptr(cause));
  throw cause;
}

// The service takes a second request with the same headers for a duplicate, and replays its first response.
void Calls::note_success(std::uint32_t call_index) {
  const auto lock = gate_.lock();
  Call& call = calls_[call_index];
  const bool is_repeated = call.completed && call.has_succeeded;
  call.has_succeeded = true;
  if (!is_repeated) return;

  const misuse cause = call_reused(context_.xid);
  gate_.set_rollback_only(lock, std::make_exception_ptr(cause));
  throw cause;
}

bool Calls::complete_expected(std::uint32_t call_index, const headers& response_headers) {
  // A Seata service may have registered branches before it failed.
  if (is_seata_call(call_index)) return false;

  const std::string* const listed = find_header(response_headers, branches_header);
  auto branches = listed != nullptr ? parse_branches(*listed, context_.xid) : std::nullopt;

  // Accept only shared branches. A prepared one would commit work of the failed request.
  const auto is_shared = [](const preparation& id) { return id.nonce == 0; };
  if (!branches || !std::ranges::all_of(*branches, is_shared)) return false;

  mark_completed(call_index, *std::move(branches));
  return true;
}

void Calls::mark_completed(std::uint32_t call_index, std::vector<preparation> branches) {
  const auto lock = gate_.lock();
  if (gate_.is_closed(lock)) return;  // Unless the call was complete, it has prevented the commit.
  calls_[call_index].completed = true;

  // In a registered transaction, the list only proves that the service has joined.
  if (!context_.is_registered) calls_[call_index].branches = std::move(branches);
}

void Calls::fail(std::uint32_t call_index, std::exception_ptr cause) {
  const auto lock = gate_.lock();
  if (!gate_.is_closed(lock)) calls_[call_index].failure = std::move(cause);
}

std::exception_ptr Calls::failure() const {
  const auto lock = gate_.lock();
  for (const Call& call : calls_) {
    if (!call.completed && call.failure) return call.failure;
  }
  return nullptr;
}

void Calls::throw_if_incomplete() const {
  if (const auto cause = failure()) std::rethrow_exception(cause);
  if (!std::ranges::all_of(calls_, &Call::completed)) throw incomplete_call(context_.xid, context_.name);
}

std::vector<preparation> Calls::remote_branches() const {
  std::vector<preparation> result;
  for (const Call& call : calls_) result.insert(result.end(), call.branches.begin(), call.branches.end());
  return result;
}

}  // namespace vow::sdk
