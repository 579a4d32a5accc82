#include "coordinator/api/seata/connection.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <openssl/rand.h>

#include "common/base/strings.h"
#include "common/net/clock.h"
#include "coordinator/api/calls/footprint.h"

namespace vow::seata {
namespace {

// Just below the timeouts of the client, which are 30 s and 15 s.
constexpr std::uint64_t initiator_timeout_ms = 29'000;
constexpr std::uint64_t participant_timeout_ms = 14'000;
// A client sends a heartbeat at least every 10 s.
constexpr std::uint64_t silence_timeout_ms = 60'000;
constexpr std::size_t max_pending_requests = 2 * max_batch_messages;
// Bounds the time that hashing the rows of one batch takes.
constexpr std::size_t max_frame_rows = 200'000;
constexpr std::size_t pending_overhead_bytes = 1'024;

bool ends_transaction(Type type) { return type == Type::commit || type == Type::rollback; }

bool needs_initiator(Type type) { return type == Type::begin || ends_transaction(type); }

// Returns the number of separators in the lock keys, which approximates the number of rows.
std::size_t count_row_separators(std::string_view lock_keys) {
  return static_cast<std::size_t>(
      std::ranges::count_if(lock_keys, [](char c) { return c == ',' || c == ';'; }));
}

// The ids must be unpredictable. A client that registered the next branch id first would turn another
// client's registration into a retry, which succeeds without locks and without phase two.
std::int64_t random_id() {
  std::uint64_t bits = 0;
  const bool is_generated = RAND_bytes(reinterpret_cast<unsigned char*>(&bits), sizeof bits) == 1;
  VOW_CHECK(is_generated, "OpenSSL cannot generate random numbers");
  return static_cast<std::int64_t>(bits % INT64_MAX + 1);
}

std::shared_ptr<services::PrincipalUsage> shared_usage(ListenerContext& context, const std::string& owner) {
  if (auto existing = context.usages[owner].lock()) return existing;

  std::erase_if(context.usages, [](const auto& entry) { return entry.second.expired(); });
  auto usage = std::make_shared<services::PrincipalUsage>();
  context.usages[owner] = usage;
  return usage;
}

}  // namespace

Connection::Connection(ListenerContext& context, const CallId& id)
    : context_(context),
      id_(id),
      peer_(*context.io.peer(id)),
      connection_id_(random_id()),
      upstream_(context.options, context.io.loop(), context.local),
      account_{.budget = context.options.budget},
      received_ms_(net::coarse_ms()),
      heartbeat_ms_(received_ms_) {
  upstream_.set_leader(context.leader);
}

void Connection::on_frame(std::string_view bytes) {
  received_ms_ = net::coarse_ms();
  const auto frame = decode(bytes);
  if (!frame) {
    close(frame.error() + " (VOW-1039)");
    return;
  }

  if (frame->kind == FrameKind::heartbeat) context_.io.send(id_, encode_heartbeat_response(frame->id));
  if (frame->messages.empty()) {
    context_.io.end_call(id_);
    return;
  }

  const Message& first = frame->messages.front();
  if (first.type == Type::register_initiator || first.type == Type::register_participant) {
    on_registration(first);
  } else if (!upstream_.identity().caller) {
    close("the Seata client sent a request before it registered");
  } else if (first.type == Type::commit_branch_result || first.type == Type::rollback_branch_result) {
    if (participant_) participant_->on_result(first);
  } else {
    on_requests(*frame);
    return;  // finish() ends the call after the last of its requests
  }
  context_.io.end_call(id_);
}

// A rejection is a response, because a client that is merely disconnected waits for its timeout.
void Connection::on_registration(const Message& message) {
  const std::string error = admit(message);
  const Response response{.request = message.type, .is_success = error.empty()};
  context_.io.send(id_, encode_responses(message.id, Batching::none, {&response, 1}));
  if (!error.empty()) {
    close(fmt::format("Seata client {} is rejected: {} (VOW-1039)", vow::quoted(message.application), error));
  }
}

Result<api::Identity, std::string> Connection::identify(const Message& message) const {
  const Options& options = context_.options;
  if (!peer_.certificate_name.empty()) {
    api::Identity identity = options.authenticator->authenticate(peer_, std::nullopt);
    const auto error =
        identity.check(bit(access::Role::participant) | bit(access::Role::initiator), "a Seata connection");
    if (error && error->code != services::Code::not_ready) return Failure{error->message};
    return identity;
  }

  // Without a certificate, an access key names the principal. Otherwise an earlier registration on this
  // connection does, or the client is known only by its network.
  const services::Caller* const known = upstream_.identity().caller.get();
  services::Caller caller{.address = peer_.address};
  if (options.access_keys && message.type == Type::register_initiator) {
    const auto key = options.access_keys->verify(message.extra, api::wall_clock_ms());
    if (!key) return Failure{key.error()};
    caller.principal = fmt::format("{}{}", access::key_principal_prefix, *key);
    if (is_initiator_ && caller.principal != known->principal) {
      return Failure{std::string("the connection is registered with another access key")};
    }
  } else if (known != nullptr) {
    return upstream_.identity();
  } else if (options.access_keys || options.authenticator) {
    caller.principal = access::network_principal;
  }

  return options.authenticator ? options.authenticator->refresh(std::move(caller))
                               : api::Identity::unverified(std::move(caller));
}

std::string Connection::admit(const Message& message) {
  const Options& options = context_.options;
  if (context_.is_isolated) return "this node has no leader";
  if (message.application.size() > max_name_bytes) {
    return fmt::format("its application id is longer than {} bytes", max_name_bytes);
  }

  const services::Caller* const known = upstream_.identity().caller.get();
  if (options.authenticator && known == nullptr) access_version_ = options.authenticator->version();
  auto identity = identify(message);
  if (!identity) {
    options.audit->record_rejection({.address = peer_.address}, {.call = "seata_register"},
                                    {services::Code::unauthenticated, identity.error(), {}});
    return identity.error();
  }

  // Clients without credentials have the quotas of their host.
  const services::Caller& caller = *identity->caller;
  const bool is_named = caller.grant && caller.principal != access::network_principal;
  const std::string owner = is_named ? caller.principal : peer_.address.substr(0, peer_.address.rfind(':'));
  if (!context_.io.slot(id_)->assign(owner)) {
    return "it has reached its quota of connections (seata.max_connections)";
  }
  account_.usage = is_named && caller.usage ? caller.usage : shared_usage(context_, owner);

  // `known` and `caller` are invalid after the identity is replaced.
  const bool may_serve = caller.has_any(bit(access::Role::participant));
  if (known == nullptr) application_ = display_text(message.application, max_name_bytes);
  if (participant_ && known->principal != caller.principal) participant_->close_session();
  upstream_.set_identity(*std::move(identity));

  // seata-go registers for both roles on one connection, and as a participant it poses as a Java client.
  if (message.type == Type::register_initiator || !is_initiator_) dialect_ = dialect_of(message);

  if (message.type == Type::register_participant) return admit_participant(message);
  admit_initiator(may_serve);
  return {};
}

void Connection::admit_initiator(bool may_serve) {
  is_initiator_ = true;

  // seata-go serves branches on this connection. It does not register as a
  // participant again after it reconnects. A Java client must get no command for a resource that it lacks: it
  // responds with a corrupt frame, or for XA with a permanent failure.
  if (may_serve && !dialect_.is_java) participant().serve_as_last_resort();
}

std::string Connection::admit_participant(const Message& message) {
  Participant& served = participant();
  if (static_cast<std::size_t>(std::ranges::count(message.resource, ',')) >= Participant::max_resources) {
    return "it has too many resources";
  }

  for (const std::string_view resource : split_at(message.resource, ',')) {
    // The registration of a branch explains why such a resource is unusable.
    if (resource.empty() || resource.size() > max_name_bytes || !is_printable(resource)) continue;

    const bool is_added = served.add_resource(resource, /*has_undo_log=*/false);
    if (!is_added) {
      return "it has too many resources, or those of its host or principal exceed their share of "
             "memory.budget";
    }
  }
  return {};
}

Participant& Connection::participant() {
  if (participant_) return *participant_;

  participant_ = std::make_shared<Participant>(
      upstream_,
      Participant::Options{.process = fmt::format("{}@{}", display_text(application_, 128), peer_.address),
                           .application = application_,
                           .connection_id = connection_id_,
                           .account = account_,
                           .send_frame = [this](const std::string& frame) { context_.io.send(id_, frame); },
                           .wake = [this] { wake(); },
                           .log = [this](const LogLine& line) { context_.log(line); }});
  wake();
  return *participant_;
}

void Connection::on_requests(const Frame& frame) {
  const auto inbound = std::make_shared<Inbound>(account_);
  inbound->id = frame.id;
  inbound->batching = frame.batching;
  inbound->pending = frame.messages.size();
  if (frame.batching == Batching::ordered) {
    inbound->responses.resize(frame.messages.size());
    (void)inbound->charge.add(frame.messages.size() * 2 * sizeof(Response),
                              CallBudgetCharge::Share::unlimited);
  }

  for (std::size_t position = 0; position < frame.messages.size(); ++position) {
    const Message& message = frame.messages[position];
    start(message, {inbound, position, message.type, message.id});
  }
}

bool Connection::check_access_key(const Message& message, const Slot& slot) {
  const bool is_required = context_.options.access_keys && needs_initiator(message.type);
  if (!is_required || is_initiator_ || !peer_.certificate_name.empty()) return true;

  const services::Error error{services::Code::forbidden, "the connection has presented no access key", {}};
  context_.options.audit->record_rejection(*upstream_.identity().caller, {.call = "seata_request"}, error);
  finish(slot, failed_response(message.type, error.message));
  return false;
}

void Connection::start(const Message& message, Slot slot) {
  if (!check_access_key(message, slot)) return;

  // to_request() rejects these requests; the log tells the operator why.
  if (uses_state_machine(message)) {
    context_.log(fmt::format("a request of Seata client {} at {} is rejected: {}", vow::quoted(application_),
                             peer_.address, state_machine_error));
  }

  if (slot.frame->rows > max_frame_rows && !message.lock_keys.empty()) {
    give_up(slot, "the batch of this request has too many rows; retry");
    return;
  }
  slot.frame->rows += count_row_separators(message.lock_keys);

  auto request = to_request(message, {.application = application_,
                                      .connection_id = connection_id_,
                                      .branch_id = message.type == Type::register_branch ? random_id() : 0,
                                      // Waiting would delay the other responses.
                                      .may_wait = slot.frame->batching != Batching::ordered,
                                      .max_rows = context_.options.max_rows});
  if (!request) {
    finish(slot, request.error());
    return;
  }

  // The request is charged twice, because the encoded call is a second copy.
  const std::size_t bytes =
      2 * std::visit([](const auto& typed) { return api::heap_bytes(typed); }, *request);
  const auto share =
      ends_transaction(message.type) ? CallBudgetCharge::Share::reserved : CallBudgetCharge::Share::ordinary;
  const bool is_admitted =
      pending_count_ < max_pending_requests && slot.frame->charge.add(bytes + pending_overhead_bytes, share);
  if (!is_admitted) {
    give_up(slot, "too many pending requests; retry later");
    return;
  }

  const bool is_from_initiator = needs_initiator(message.type) || message.type == Type::status;
  const std::uint64_t deadline_ms =
      received_ms_ + (is_from_initiator ? initiator_timeout_ms : participant_timeout_ms);
  ++pending_count_;
  attempt(std::make_shared<Pending>(Pending{std::move(slot), *std::move(request), deadline_ms}));
}

void Connection::attempt(const std::shared_ptr<Pending>& pending) {
  const std::uint64_t now_ms = net::coarse_ms();
  if (now_ms >= pending->deadline_ms) {
    --pending_count_;
    give_up(pending->slot, "no leader responded in time; the request may have taken effect");
    return;
  }

  const auto done = [weak = weak_from_this(), pending](std::optional<Response> response) {
    const std::shared_ptr<Connection> self = weak.lock();
    if (!self) return;
    if (!response) {
      self->retries_.push_back(pending);  // the next tick() repeats it
      return;
    }

    // A branch implies the registration of its resource, once the leader has authorized it.
    const auto* const branch = std::get_if<wire::RegisterBranchRequest>(&pending->request);
    if (branch != nullptr && response->is_success) {
      (void)self->participant().add_resource(branch->resource, branch->protocol == wire::BranchProtocol::at);
    }

    --self->pending_count_;
    self->finish(pending->slot, std::move(response));
  };
  send_request(leader_, pending->request, rpc::CallTimeout(pending->deadline_ms - now_ms), done);
}

// The client would report any response to a commit or rollback as the outcome. Without one, it repeats the
// request.
void Connection::give_up(const Slot& slot, std::string error) {
  if (ends_transaction(slot.type)) {
    finish(slot, std::nullopt);
    return;
  }

  Response response = failed_response(slot.type, std::move(error));
  response.status = GlobalStatus::unknown;
  finish(slot, std::move(response));
}

void Connection::finish(const Slot& slot, std::optional<Response> response) {
  Inbound& frame = *slot.frame;
  if (response) {
    response->id = slot.id;
    adapt_response(dialect_, *response);
  }

  // A response is sent immediately, with its whole ordered batch, or at the end of the iteration.
  if (!response) {
    frame.is_dropped = true;
  } else if (frame.batching == Batching::none) {
    context_.io.send(id_, encode_responses(frame.id, frame.batching, {&*response, 1}));
  } else if (frame.batching == Batching::ordered) {
    frame.responses[slot.position] = *std::move(response);
  } else {
    if (frame.responses.empty()) ready_.push_back(slot.frame);
    frame.responses.push_back(*std::move(response));
    wake();
  }

  --frame.pending;
  if (frame.pending > 0) return;
  if (frame.batching == Batching::ordered && !frame.is_dropped) {
    context_.io.send(id_, encode_responses(frame.id, frame.batching, frame.responses));
  }
  context_.io.end_call(id_);
}

void Connection::wake() {
  if (is_awake_) return;
  is_awake_ = true;
  context_.wake(id_);
}

void Connection::flush() {
  is_awake_ = false;
  for (const std::shared_ptr<Inbound>& frame : ready_) {
    context_.io.send(id_, encode_responses(frame->id, frame->batching, std::exchange(frame->responses, {})));
  }
  ready_.clear();
  if (participant_) participant_->advance(net::coarse_ms());
}

void Connection::tick() {
  const std::uint64_t now_ms = net::coarse_ms();
  const std::shared_ptr<const services::Caller> caller = upstream_.identity().caller;
  if (!caller) return;

  if (context_.is_isolated) {
    close("this node has no leader (seata.leader_timeout)");
    return;
  }
  if (now_ms - received_ms_ > silence_timeout_ms) {
    close("the Seata client sent nothing for a minute; set transport.heartbeat=true in it");
    return;
  }

  // Check the client's identity again if the grants have changed or its credentials have expired. An open
  // connection would otherwise keep its rights indefinitely.
  if (const api::Authenticator* const authenticator = context_.options.authenticator.get()) {
    const std::uint64_t version = authenticator->version();
    const bool has_changed = access_version_ != version;
    access_version_ = version;
    if (has_changed || caller->is_expired(authenticator->now_ms())) {
      upstream_.set_identity(authenticator->refresh(*caller));
    }
    if (upstream_.identity().error) {
      close(upstream_.identity().error->message + " (VOW-1039)");
      return;
    }
  }

  // Send an unsolicited heartbeat response. A client disconnects after 15 s without input, but sends its own
  // heartbeat only after 10 s without output, so one that keeps sending would time out.
  if (now_ms - heartbeat_ms_ >= context_.options.heartbeat_interval_ms) {
    heartbeat_ms_ = now_ms;
    context_.io.send(id_, encode_heartbeat_response(0));
  }

  // Retry the waiting requests with the current leader.
  upstream_.set_leader(context_.leader);
  for (const std::shared_ptr<Pending>& pending : std::exchange(retries_, {})) attempt(pending);
  if (participant_) participant_->advance(now_ms);
}

void Connection::close(const std::string& reason) { context_.io.close(id_, reason); }

void Connection::on_close() {
  if (participant_) participant_->close_session();
}

}  // namespace vow::seata
