// Detects a second use of a resource that the transaction has written (docs/internals/participant-calls.md).
//
// A branch keeps its writes and locks to itself until the commit. Another branch on the same resource would read stale data,
// and both would commit. So each request lists the resources that the transaction has written, each response lists those that
// the call has used, and both sides apply the four rules of the specification.
//
// The SDK does not see the application's statements. A branch therefore counts as written unless it is declared read-only.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "participant-sdk/cpp/propagation/uses.h"
#include "participant-sdk/cpp/transaction/parts/gate.h"

namespace vow::sdk {

// The gate's mutex guards this class. A function that finds a forbidden use throws misuse, and changes nothing.
class ResourceUses {
 public:
  explicit ResourceUses(const TransactionContext& context) : context_(context) {}

  // Sets the uses from the request that this process serves.
  void join(const Uses& received);
  // Returns whether an earlier call has left a shared branch on the resource.
  [[nodiscard]] bool has_shared_branch(const Gate::Lock&, const std::string& resource) const;

  // Checks that a branch or a TCC try that begins now can see the earlier writes (rule 1).
  void check_begin(const Gate::Lock&, const std::string& resource, Use::Kind kind) const;
  // Checks and records a branch of this process before it begins.
  void add_branch(const Gate::Lock&, const std::string& resource, Use::Kind kind);
  // Checks that such a branch may run further statements (rule 2).
  void check_branch(const Gate::Lock&, const std::string& resource) const;

  // Returns the uses for the next request.
  [[nodiscard]] Uses for_request(const Gate::Lock&) const;
  // Returns the number of responses so far, by which add_response() recognizes concurrent calls.
  [[nodiscard]] std::uint32_t responses(const Gate::Lock&) const { return responses_; }
  // Records the uses of a response (rules 3 and 4). `responses_before` is responses() at the time of its request.
  void add_response(const Gate::Lock&, const Uses& listed, call_mode mode, std::uint32_t responses_before);
  // Returns the uses of all responses. Requires that the gate is closed.
  [[nodiscard]] const Uses& of_calls() const { return of_calls_; }

 private:
  struct OpenBranch {
    bool may_write = false;
    bool is_stale = false;  // a call has written the resource since this branch began
  };

  void check_response(const Uses& listed, call_mode mode, std::uint32_t responses_before) const;
  [[nodiscard]] bool conflicts_with_open_branch(const std::string& name, Use::Kind kind) const;
  // Returns whether a branch with this use cannot see what a known one has written.
  [[nodiscard]] bool conflicts_with_known_use(const std::string& name, Use::Kind kind) const;
  [[noreturn]] void throw_second_use(const std::string& name, call_mode mode) const;

  const TransactionContext& context_;
  // The keys of the next four members are results of use_name().
  Uses known_;  // from the served request and from all responses
  Uses of_calls_;
  std::map<std::string, OpenBranch> open_;
  std::map<std::string, std::uint32_t>
      last_read_;  // responses() after the last response that has listed a read
  std::uint32_t responses_ = 0;
};

}  // namespace vow::sdk
