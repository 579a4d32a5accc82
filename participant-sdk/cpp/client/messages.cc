// publish() and once() (vow/resource.h). Both are row requests in the transaction of the caller's work.
#include <array>
#include <cerrno>
#include <system_error>

#include <fmt/format.h>
#include <unistd.h>

#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/messages/validation.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/tcc/actions.h"
#include "participant-sdk/cpp/transaction/transaction.h"

#include "vow/resource.h"

namespace vow {
namespace {

// Returns a UUID of version 4. The client's generator has too short a seed: consumers discard a message whose
// ID they have seen.
std::string random_message_id() {
  std::array<char, 16> bytes{};
  if (::getentropy(bytes.data(), bytes.size()) != 0) {
    throw std::system_error(errno, std::generic_category(), "getentropy");
  }
  bytes[6] = static_cast<char>((bytes[6] & 0x0f) | 0x40);
  bytes[8] = static_cast<char>((bytes[8] & 0x3f) | 0x80);

  const std::string hex = sql::to_hex({bytes.data(), bytes.size()});
  return fmt::format("{}-{}-{}-{}-{}", hex.substr(0, 8), hex.substr(8, 4), hex.substr(12, 4),
                     hex.substr(16, 4), hex.substr(20));
}

// Returns the name of the row of vow_fence that stands for a topic and key. It must be the same in all SDKs.
std::string key_lock_name(std::string_view topic, std::string_view key) {
  constexpr std::uint64_t slots = 250'000;
  return fmt::format("outbox/{}", sql::fnv1a(fmt::format("{}/{}", topic, key)) % slots);
}

// Returns why a row that the callback inserts into `resource_name` would not share the outcome of its work,
// or an empty string.
std::string why_callback_cannot_insert(const sdk::CallbackContext* callback,
                                       const std::string& resource_name) {
  if (callback == nullptr || callback->rows == nullptr) return "the callback has no local transaction";
  if (callback->phase == sdk::CallbackPhase::try_action) {
    return "a try commits before the transaction is decided";
  }
  if (callback->resource != resource_name) return "the callback runs in " + callback->resource;
  return {};
}

}  // namespace

std::string row_scope::xid() const { return transaction_ != nullptr ? transaction_->xid() : step_->xid; }

std::string row_scope::awaited_xid() const {
  // A transaction without a coordinator has only one branch, and no cluster knows its xid.
  if (transaction_ != nullptr) return transaction_->has_coordinator() ? xid() : std::string();
  return step_->step->phase == sdk::CallbackPhase::confirm ? xid() : std::string();
}

std::string row_scope::traceparent() const {
  return transaction_ != nullptr ? transaction_->trace().traceparent() : std::string();
}

void row_scope::require_writable(const std::string& resource_name, std::string_view call) const {
  std::string reason;
  if (transaction_ == nullptr) {
    reason = why_callback_cannot_insert(step_->step, resource_name);
  } else if (transaction_->branches().is_read_only(resource_name)) {
    reason = "the branch is read-only";
  }
  if (!reason.empty()) throw sdk::message_not_allowed(xid(), call, resource_name, reason);
}

void row_scope::prevent_commit(const std::exception_ptr& cause) const {
  if (transaction_ != nullptr) {
    transaction_->set_rollback_only(cause);
    return;
  }

  const sdk::CallbackContext* const callback = step_->step;
  if (callback == nullptr) return;
  if (!callback->failure) callback->failure = cause;
  if (callback->txn != nullptr) callback->txn->set_rollback_only(cause);
}

std::string resource::message_table(row_scope scope, row_request::kind operation) {
  try {
    // The relay needs vow_fence, and must not own a table that the application needs too.
    if (operation == row_request::kind::publish) (void)table_for(row_request::kind::fence);
    return table_for(operation);
  } catch (const error& cause) {
    if (cause.retryable()) throw;
    const char* const table = operation == row_request::kind::publish ? "vow_outbox" : "vow_inbox";
    throw sdk::message_table_failed(scope.xid(), table, name_, sdk::without_retry_advice(cause));
  }
}

std::string resource::publish(row_scope scope, std::string_view topic, std::string_view key,
                              std::string_view payload, const message_headers& attached,
                              const publish_options& options) {
  try {
    scope.require_writable(name_, "publish()");
    const std::string reason = sdk::check_message(topic, key, payload, attached);
    if (!reason.empty()) throw sdk::invalid_message(scope.xid(), reason);

    message_headers stored = attached;
    const std::string trace = sdk::choose_parent(core_->tracer(), scope.traceparent());
    if (!trace.empty()) stored.emplace_back("traceparent", trace);

    std::string id = random_message_id();
    row_request request{.operation = row_request::kind::publish,
                        .table = message_table(scope, row_request::kind::publish),
                        .key = {{"id", id}}};
    request.values["topic"] = topic;
    request.values["message_key"] = key;
    request.values["payload"] = payload;
    if (!stored.empty()) request.values["headers"] = sdk::encode_message_headers(stored);
    if (const std::string xid = scope.awaited_xid(); !xid.empty()) request.values["xid"] = xid;

    // The lock must precede the insert, which gives the message its position.
    if (options.lock_key) {
      (void)access_row(scope, {.operation = row_request::kind::lock_key,
                               .table = table_for(row_request::kind::fence),
                               .key = {{"name", key_lock_name(topic, key)}}});
    }

    // A trigger or a rule can discard the row without an error.
    const bool is_inserted = access_row(scope, request);
    if (!is_inserted) {
      throw sdk::message_table_failed(scope.xid(), request.table, name_, "no row was inserted");
    }
    return id;
  } catch (...) {
    scope.prevent_commit(std::current_exception());
    throw;
  }
}

bool resource::once(row_scope scope, const std::string& consumer, const std::string& id) {
  try {
    scope.require_writable(name_, "once()");
    const std::string reason = sdk::check_inbox_key(consumer, id);
    if (!reason.empty()) throw sdk::invalid_message(scope.xid(), reason);

    return access_row(scope, {.operation = row_request::kind::once,
                              .table = message_table(scope, row_request::kind::once),
                              .key = {{"consumer", consumer}, {"id", id}}});
  } catch (...) {
    scope.prevent_commit(std::current_exception());
    throw;
  }
}

}  // namespace vow
