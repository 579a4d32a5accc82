// The replicated grants and token hashes. Only applied commands change them.
//
// The machine replaces its table with a changed copy for each command, so that other threads and snapshots
// can keep reading the previous one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "coordinator/state/access/grant.h"

namespace vow::access {

// A credential of a principal. A principal may have several tokens, for rotation.
struct Token {
  std::string id;         // random; not a secret
  std::string principal;  // "token:NAME"
  std::string hash;       // SHA-256 of the secret
  std::uint64_t created_ms = 0;
  std::uint64_t expiry_ms = 0;  // 0 if the token does not expire
  bool operator==(const Token&) const = default;
};

struct RemoveGrant {
  std::string principal;
  bool operator==(const RemoveGrant&) const = default;
};

struct RevokeToken {
  std::string id;
  bool operator==(const RevokeToken&) const = default;
};

// A Grant replaces the grant of its principal, and a Token adds a token.
using Record = std::variant<Grant, RemoveGrant, Token, RevokeToken>;

class AccessTable {
 public:
  // Bounds the number of grants and the number of tokens, and therefore the cost of a copy.
  static constexpr std::size_t max_entries = 4'096;

  // Returns false, and changes nothing, if the target of a removal does not exist, a token's ID is taken, or
  // the table is full.
  bool apply(const Record& record);

  // Both return null if there is no such entry.
  [[nodiscard]] std::shared_ptr<const Grant> find_grant(std::string_view principal) const;
  [[nodiscard]] std::shared_ptr<const Token> find_token(std::string_view id) const;

  template <class T>
  using Entries = std::map<std::string, std::shared_ptr<const T>, std::less<>>;
  [[nodiscard]] const Entries<Grant>& grants() const { return grants_; }  // by principal
  [[nodiscard]] const Entries<Token>& tokens() const { return tokens_; }  // by ID

 private:
  Entries<Grant> grants_;
  Entries<Token> tokens_;
};

}  // namespace vow::access
