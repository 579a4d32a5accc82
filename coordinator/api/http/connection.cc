#include "coordinator/api/http/connection.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/net/clock.h"

namespace vow::http {
namespace {

using Code = services::Error::Code;

// Maximum bytes to discard after a connection's last response.
constexpr std::size_t max_discarded_bytes = 4u << 20;
// Maximum bytes of pipelined requests to buffer while a request is in progress.
constexpr std::size_t max_pipelined_bytes = 64u << 10;
// Maximum consecutive requests served before yielding to other connections.
constexpr int max_requests_per_iteration = 64;
// Time for which a half-closed connection still waits for its response.
constexpr std::uint64_t half_close_grace_ms = 100;

}  // namespace

template <class Build>
Response Connection::build_response(Build build) {
  try {
    return build();
  } catch (const std::exception& error) {
    return error_response(Code::unknown, fmt::format("internal error, please report it: {}", error.what()));
  }
}

Connection::Connection(ServerContext& shared, net::Transport transport, std::uint64_t number)
    : shared_(shared),
      number_(number),
      stream_(std::in_place, shared.loop, std::move(transport), static_cast<Handler&>(*this)),
      yield_(shared.loop, [this] { proceed(); }),
      reader_(shared.options.max_body_bytes) {
  ++shared_.counts.open;
  enter(Stage::idle);
}

void Connection::enter(Stage stage) {
  if (stage_ == stage) return;

  shared_.evictable.erase({eviction_key_, this});
  if (stage_ == Stage::processing) --shared_.counts.in_progress;
  stage_ = stage;
  if (stage == Stage::closed) {
    release();
    return;
  }

  deadline_ms_ = net::steady_ms() + stage_timeout_ms();

  // A connection that waits for the loop is never evicted.
  if (stage == Stage::processing) {
    ++shared_.counts.in_progress;
    return;
  }

  const bool is_unused = stage == Stage::idle && requests_ == 0;
  const bool has_unfinished_request = is_unused || stage == Stage::reading || stage == Stage::writing;
  ++shared_.eviction_clock;
  eviction_key_ = {has_unfinished_request, shared_.eviction_clock};
  shared_.evictable.insert({eviction_key_, this});
}

std::uint64_t Connection::stage_timeout_ms() const {
  const Options& options = shared_.options;
  switch (stage_) {
    case Stage::idle:
      return requests_ == 0 ? options.read_timeout_ms : options.idle_timeout_ms;
    case Stage::reading:
      return options.read_timeout_ms;
    case Stage::writing:
    case Stage::draining:
      return options.write_timeout_ms;
    case Stage::processing:  // serve() sets the deadline
    case Stage::closed:
      break;
  }
  return 0;
}

void Connection::release() {
  --shared_.counts.open;

  // The response is discarded, but building it writes the audit log of an admin action.
  if (deferred_) (void)abort_response(AbortReason::timeout);
  deferred_.reset();

  stream_.reset();
  shared_.on_closed(number_);
}

Response Connection::abort_response(AbortReason reason) {
  return build_response([this, reason] { return deferred_->on_abort(reason); });
}

void Connection::on_data(std::span<const std::uint8_t> input) {
  if (stage_ == Stage::draining || discards_input_) {
    discarded_ += input.size();
    if (discarded_ > max_discarded_bytes) enter(Stage::closed);
    return;
  }

  reader_.feed({reinterpret_cast<const char*>(input.data()), input.size()});
  if (stage_ == Stage::idle) enter(Stage::reading);
  if (stage_ == Stage::reading) {
    proceed();
    return;
  }

  // The input is pipelined behind the current request.
  if (!stream_->slot().charge(net::Buffer::partial, reader_.buffered_bytes())) {
    enter(Stage::closed);
  } else if (reader_.buffered_bytes() > max_pipelined_bytes) {
    // Keep reading to detect a disconnect.
    discards_input_ = true;
    keep_alive_ = false;
  }
}

void Connection::on_end(const std::string& error) {
  // Without keep-alive, the end of the connection says nothing about the client.
  if (keep_alive_ && on_disconnect_) std::exchange(on_disconnect_, {})();

  if (error.empty()) {
    on_eof();
  } else {
    enter(Stage::closed);
  }
}

void Connection::on_eof() {
  has_eof_ = true;
  if (stage_ == Stage::writing) return;
  if (stage_ == Stage::processing) {
    deadline_ms_ = std::min(deadline_ms_, net::steady_ms() + half_close_grace_ms);
    return;
  }

  const auto unfinished = stage_ == Stage::draining ? std::nullopt : reader_.on_eof();
  if (unfinished) {
    reject_and_close(unfinished->error);
  } else {
    enter(Stage::closed);
  }
}

void Connection::proceed() {
  for (int served = 0; stage_ == Stage::idle || stage_ == Stage::reading; ++served) {
    if (served == max_requests_per_iteration) return yield_.enable_after(0);

    auto incoming = reader_.next();
    if (!incoming && has_eof_) return on_eof();
    if (!incoming) return await_input();

    version_ = std::move(incoming->version);
    if (!incoming->request) return reject_and_close(incoming->error);

    // The request is served even if the quota has no capacity for the input that follows it.
    const bool is_within_quota = charge_partial_request();
    keep_alive_ = incoming->keep_alive && is_within_quota;
    serve(*incoming->request);
  }
}

bool Connection::charge_partial_request() {
  return stream_->slot().charge(net::Buffer::partial, reader_.has_begun() ? reader_.buffered_bytes() : 0);
}

void Connection::await_input() {
  if (reader_.wants_continue()) {
    stream_->output() += "HTTP/1.1 100 Continue\r\n\r\n";
    stream_->flush();
  }

  // A stranger may buffer only a small request, so its credentials are checked before the body arrives.
  constexpr access::Roles any_role = ~access::Roles{0};
  std::optional<services::Error> error;
  Request* const head = reader_.head();
  if (head != nullptr && stream_->slot().is_stranger())
    error = authenticate(*head).check(any_role, "a request of this size");

  if (charge_partial_request()) {
    enter(reader_.has_begun() ? Stage::reading : Stage::idle);
  } else if (error) {
    reject_and_close(error_response(error->code, error->message));
  } else {
    reject_and_close(error_response(Code::overloaded, "too many partially received requests; retry later"));
  }
}

api::Identity Connection::authenticate(Request& request) {
  request.peer = stream_->peer();
  api::Identity identity = shared_.router.identify(request);
  if (!stream_->slot().assign(identity.quota_principal()))
    identity.reject_connection("http.max_connections", *shared_.options.budget);
  return identity;
}

void Connection::serve(Request& request) {
  api::Identity identity = authenticate(request);
  if (!stream_->slot().count_request(request.target.size() + request.body.size())) keep_alive_ = false;

  start_time_ = std::chrono::steady_clock::now();
  is_head_ = request.method == "HEAD";
  enter(Stage::processing);

  // A proxy may reuse the connection for another client, and close it to cancel that client's request.
  on_disconnect_ = nullptr;

  ++requests_;
  RouteResult result =
      shared_.router.dispatch(request, std::move(identity), shared_.done({number_, requests_}), labels_);
  if (const Response* response = std::get_if<Response>(&result)) return respond(*response);

  deferred_ = std::get<DeferredResponse>(std::move(result));
  on_disconnect_ = std::move(deferred_->on_disconnect);
  deadline_ms_ = net::steady_ms() + static_cast<std::uint64_t>(deferred_->timeout.count());
  if (has_eof_) on_eof();
}

void Connection::on_complete(std::uint64_t request) {
  if (stage_ != Stage::processing || request != requests_) return;
  respond(build_response([this] { return deferred_->on_complete(); }));
  proceed();
}

void Connection::respond(const Response& response) {
  deferred_.reset();
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start_time_;
  shared_.router.count(std::exchange(labels_, {}), response.status, elapsed.count());

  stream_->output() += serialize(response, version_, keep_alive_, is_head_);
  enter(Stage::writing);
  stream_->flush();
  after_write();
}

void Connection::reject_and_close(const Response& response) {
  keep_alive_ = false;
  is_head_ = false;
  start_time_ = std::chrono::steady_clock::now();
  respond(response);
}

void Connection::on_sent() {
  if (stage_ != Stage::writing) return;
  after_write();
  proceed();
}

void Connection::after_write() {
  const std::size_t charge = stream_->unsent() > 0 ? stream_->output().capacity() : 0;
  if (!stream_->slot().charge(net::Buffer::unsent, charge)) {
    ++shared_.counts.slow;
    enter(Stage::closed);
    return;
  }

  if (charge > 0) return;
  if (keep_alive_) return enter(Stage::idle);

  // Closing with unread input would reset the connection, and the client could lose the response.
  stream_->finish_writing();
  enter(has_eof_ ? Stage::closed : Stage::draining);
}

void Connection::check_deadline(std::uint64_t now_ms) {
  if (now_ms < deadline_ms_) return;

  const bool is_unused = stage_ == Stage::idle && requests_ == 0;
  if (stage_ == Stage::processing && !has_eof_) {
    respond(abort_response(AbortReason::timeout));
    proceed();
  } else if (stage_ == Stage::reading || is_unused) {
    ++shared_.counts.slow;
    reject_and_close(error_response(
        Code::invalid,
        fmt::format("timed out after {} ms while reading the request", shared_.options.read_timeout_ms),
        408));
  } else {
    if (stage_ == Stage::writing) ++shared_.counts.slow;
    enter(Stage::closed);
  }
}

void Connection::evict() {
  ++shared_.counts.evicted;
  if (stage_ == Stage::reading)
    reject_and_close(error_response(Code::overloaded, "too many connections; retry later"));
  enter(Stage::closed);  // the slot is needed even if the response is unsent
}

void Connection::stop() {
  keep_alive_ = false;
  if (stage_ == Stage::processing) {
    respond(abort_response(AbortReason::stopping));
  } else if (stage_ == Stage::reading) {
    reject_and_close(error_response(Code::not_ready, "this node is shutting down; use another node"));
  } else if (stage_ != Stage::writing) {
    enter(Stage::closed);
  }
}

}  // namespace vow::http
