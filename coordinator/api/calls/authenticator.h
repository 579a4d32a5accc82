// Turns credentials into a Caller, and checks roles. Both front ends do this on their own threads, with the
// latest copy of the grants and tokens that the loop has published, so a rejected call costs no time on the
// loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/net/peer.h"
#include "coordinator/service/types/call_budget.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/access/access_table.h"

namespace vow::api {

// The result of authentication. If `error` is set, the caller has no rights and serves only to describe the
// attempt.
struct Identity {
  std::shared_ptr<const services::Caller> caller;
  std::optional<services::Error> error{};
  bool is_stale = false;  // the node has not applied its log yet, so a missing right may be a recent one

  // Returns the identity of a client if authentication is disabled.
  [[nodiscard]] static Identity anonymous(const net::Peer& peer);
  // Returns the identity of a Seata client if the cluster has no TLS. Only a gateway principal gets a grant
  // then.
  [[nodiscard]] static Identity unverified(services::Caller caller);
  // Returns an error unless the caller is authenticated and has one of `roles`; 0 requires none. `action`
  // names the call in the message.
  [[nodiscard]] std::optional<services::Error> check(access::Roles roles, std::string_view action) const;

  // Returns the principal whose quotas apply, or an empty string if the caller has no role.
  [[nodiscard]] std::string_view quota_principal() const {
    return caller->usage ? std::string_view(caller->principal) : "";
  }
  // Sets the error of a principal that has its share of the connections that `setting` allows, and counts it.
  void reject_connection(std::string_view setting, services::CallBudget& budget);
};

// Returns the time since the Unix epoch.
[[nodiscard]] std::uint64_t wall_clock_ms();

struct AuthenticatorOptions {
  std::set<std::string, std::less<>> admins{};  // certificate names that have the admin role without a grant
  std::function<std::uint64_t()> now_ms = wall_clock_ms;
};

// Thread-safe.
class Authenticator {
 public:
  explicit Authenticator(AuthenticatorOptions options = {}) : options_(std::move(options)) {}

  void publish(std::shared_ptr<const access::AccessTable> table);
  // While the table is stale, rejections become `not_ready`. A restarted node has only its snapshot until it
  // finds a leader.
  void set_stale(bool is_stale);
  // Returns a number that changes whenever refresh() may give another result, except through expiry.
  [[nodiscard]] std::uint64_t version() const { return version_.load(); }
  [[nodiscard]] std::uint64_t now_ms() const { return options_.now_ms(); }

  // A token takes precedence over the certificate, also if it is invalid.
  [[nodiscard]] Identity authenticate(const net::Peer& peer, std::optional<std::string_view> token) const;
  // Accepts the identity that another member has authenticated. Checks its token and grant again.
  [[nodiscard]] Identity accept_forwarded(const net::Peer& peer, services::Caller asserted) const;
  // Checks a caller that was authenticated earlier against the current tokens and time, and attaches its
  // current grant.
  [[nodiscard]] Identity refresh(services::Caller caller) const;

 private:
  [[nodiscard]] std::shared_ptr<const access::AccessTable> table() const;
  [[nodiscard]] Identity failure(services::Caller caller, std::string message) const;

  const AuthenticatorOptions options_;
  std::atomic<std::uint64_t> version_{0};
  std::atomic<bool> is_stale_{false};
  mutable std::mutex mutex_;  // guards the members below
  mutable std::map<std::string, std::shared_ptr<services::PrincipalUsage>> usage_;
  std::shared_ptr<const access::AccessTable> table_ = std::make_shared<access::AccessTable>();
};

// Returns the 32 bytes of the SHA-256 hash.
[[nodiscard]] std::string sha256(std::string_view text);

struct NewToken {
  access::Token token;  // without times
  std::string secret;   // "vow_ID_RANDOM"
};
// Generates a token with a cryptographic random number generator.
[[nodiscard]] NewToken generate_token(std::string_view name);

// Returns the remedy for a missing right, such as: an admin can allow it with `vow grant add cert:a --uses
// db`
[[nodiscard]] std::string grant_remedy(std::string_view principal, std::string_view flag,
                                       std::string_view value);

}  // namespace vow::api
