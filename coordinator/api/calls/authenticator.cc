#include "coordinator/api/calls/authenticator.h"

#include <array>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/net/clock.h"

namespace vow::api {
namespace {

using services::Caller;

constexpr std::string_view secret_prefix = "vow_";
constexpr std::size_t token_id_bytes = 8;
constexpr std::size_t token_secret_bytes = 32;
constexpr std::string_view certificate_kind = "cert:";

std::string random_hex(std::size_t count) {
  std::vector<unsigned char> bytes(count);
  const int status = RAND_bytes(bytes.data(), static_cast<int>(count));
  VOW_CHECK(status == 1, "the random number generator of OpenSSL failed");
  return fmt::format("{:02x}", fmt::join(bytes, ""));
}

bool has_secret(const access::Token& token, std::string_view secret) {
  const std::string hash = sha256(secret);
  return hash.size() == token.hash.size() && CRYPTO_memcmp(hash.data(), token.hash.data(), hash.size()) == 0;
}

// Returns true if the principal is valid, and has a token ID exactly if it is the principal of a token.
bool is_consistent_identity(const Caller& caller) {
  if (access::is_gateway_principal(caller.principal)) return caller.token_id.empty();
  return access::is_principal(caller.principal) &&
         caller.principal.starts_with(certificate_kind) == caller.token_id.empty();
}

// Clients choose the names in a suggested command, which an admin may paste into a shell.
std::string shell_word(std::string_view text) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@";
  if (text.find_first_not_of(plain) == std::string_view::npos) return std::string(text);
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

}  // namespace

std::uint64_t wall_clock_ms() { return net::clock_ms(CLOCK_REALTIME_COARSE); }

Identity Identity::anonymous(const net::Peer& peer) {
  return {std::make_shared<Caller>(Caller{.address = peer.address})};
}

Identity Identity::unverified(Caller caller) {
  if (!access::is_gateway_principal(caller.principal)) return anonymous({.address = caller.address});
  caller.grant = std::make_shared<access::Grant>(access::gateway_grant(caller.principal));
  return {std::make_shared<Caller>(std::move(caller))};
}

std::optional<services::Error> Identity::check(access::Roles roles, std::string_view action) const {
  if (!error && (roles == 0 || caller->has_any(roles))) return std::nullopt;

  // A stale table may lack the grant or the token, so the rejection is not final.
  if (is_stale) {
    return services::Error{
        services::Code::not_ready,
        "this node cannot check credentials until it has caught up; retry, or use another node",
        {}};
  }
  if (error) return error;

  std::vector<std::string_view> names;
  for (const access::Role role : access::all_roles)
    if ((roles & access::bit(role)) != 0) names.push_back(name(role));
  // The first role is the least powerful of a call's alternatives.
  return services::Error{
      services::Code::forbidden,
      fmt::format("{} requires the role {}, which {} does not have; {}", action, fmt::join(names, " or "),
                  caller->principal, grant_remedy(caller->principal, "--role", names.front())),
      {}};
}

void Identity::reject_connection(std::string_view setting, services::CallBudget& budget) {
  const std::string cause = caller->principal + " has reached its quota of connections";
  budget.count_overload(setting, cause);
  error = {
      services::Code::overloaded, fmt::format("{} ({}); close some, or raise the limit", cause, setting), {}};
}

void Authenticator::publish(std::shared_ptr<const access::AccessTable> table) {
  const std::lock_guard lock(mutex_);
  table_ = std::move(table);
  ++version_;
}

void Authenticator::set_stale(bool is_stale) {
  if (is_stale_.load() == is_stale) return;
  is_stale_ = is_stale;
  ++version_;
}

std::shared_ptr<const access::AccessTable> Authenticator::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

Identity Authenticator::failure(Caller caller, std::string message) const {
  caller.grant = std::make_shared<access::Grant>();
  caller.usage = nullptr;
  return {std::make_shared<Caller>(std::move(caller)),
          services::Error{services::Code::unauthenticated, std::move(message), {}}, is_stale_};
}

Identity Authenticator::authenticate(const net::Peer& peer, std::optional<std::string_view> token) const {
  Caller caller{.address = peer.address};
  if (token) {
    const auto stored = token->starts_with(secret_prefix)
                            ? table()->find_token(token->substr(secret_prefix.size(), 2 * token_id_bytes))
                            : nullptr;
    if (stored == nullptr || !has_secret(*stored, *token)) {
      return failure(caller,
                     "the token is invalid or revoked; an admin can create one with `vow token create NAME`");
    }
    caller.principal = stored->principal;
    caller.token_id = stored->id;
  } else if (!peer.certificate_name.empty()) {
    caller.principal = std::string(certificate_kind) + peer.certificate_name;
    caller.expiry_ms = peer.certificate_expiry_ms;
  } else {
    return failure(
        caller,
        "credentials are required; present a client certificate (`vow cert create-client`) or a token "
        "(`vow token create`)");
  }
  return refresh(std::move(caller));
}

Identity Authenticator::accept_forwarded(const net::Peer& peer, Caller asserted) const {
  // The connection may be older than the expiry of its certificate.
  const bool is_node = peer.is_node && !Caller{.expiry_ms = peer.certificate_expiry_ms}.is_expired(now_ms());
  if (is_node && is_consistent_identity(asserted)) return refresh(std::move(asserted));

  Caller sender{.address = peer.address};
  if (!peer.certificate_name.empty())
    sender.principal = std::string(certificate_kind) + peer.certificate_name;
  return failure(sender, is_node
                             ? "the forwarded identity is malformed"
                             : "only members of the cluster may forward an identity; remove Vow-Principal");
}

Identity Authenticator::refresh(Caller caller) const {
  const bool is_stale = is_stale_;  // read first: the table is published before the flag is cleared
  const auto current = table();

  // Credentials can end while their connection is open.
  const bool has_token = !caller.token_id.empty();
  if (has_token) {
    const auto token = current->find_token(caller.token_id);
    if (token == nullptr || token->principal != caller.principal) {
      return failure(caller,
                     "the token is revoked; an admin can create a new one with `vow token create NAME`");
    }
    caller.expiry_ms = token->expiry_ms;
  }
  if (caller.is_expired(now_ms())) {
    return failure(caller,
                   has_token
                       ? "the token has expired; an admin can create a new one with `vow token create NAME`"
                       : "the client certificate has expired; renew it with `vow cert create-client`");
  }

  // A null grant would mean all rights, so a principal without one gets an empty grant.
  caller.grant = access::is_gateway_principal(caller.principal)
                     ? std::make_shared<const access::Grant>(access::gateway_grant(caller.principal))
                     : current->find_grant(caller.principal);
  const bool is_admin = caller.principal.starts_with(certificate_kind) &&
                        options_.admins.contains(caller.principal.substr(certificate_kind.size()));
  if (caller.grant == nullptr || is_admin) {
    access::Grant grant = caller.grant ? *caller.grant : access::Grant{caller.principal};
    if (is_admin) grant.roles |= access::bit(access::Role::admin);
    caller.grant = std::make_shared<access::Grant>(std::move(grant));
  }

  // Only principals with a role are tracked, so that strangers cannot grow the map.
  caller.usage = nullptr;
  if (caller.grant->roles != 0) {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<services::PrincipalUsage>& usage = usage_[caller.principal];
    if (!usage) usage = std::make_shared<services::PrincipalUsage>();
    caller.usage = usage;
  }
  return {std::make_shared<Caller>(std::move(caller)), std::nullopt, is_stale};
}

std::string sha256(std::string_view text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return {digest.begin(), digest.end()};
}

NewToken generate_token(std::string_view name) {
  const std::string id = random_hex(token_id_bytes);
  const std::string secret = fmt::format("{}{}_{}", secret_prefix, id, random_hex(token_secret_bytes));
  return {{.id = id, .principal = fmt::format("token:{}", name), .hash = sha256(secret)}, secret};
}

std::string grant_remedy(std::string_view principal, std::string_view flag, std::string_view value) {
  return fmt::format("an admin can allow it with `vow grant add {} {} {}`", shell_word(principal), flag,
                     shell_word(value));
}

}  // namespace vow::api
