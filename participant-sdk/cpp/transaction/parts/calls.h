// The requests that a transaction sends to other services, and the branches that their responses list.
//
// A service votes before it responds. If its response is lost and the application ignores the error, a commit would
// leave out work that the caller believes it has, or include work that it believes has failed. So each call is
// recorded before it is sent, and the transaction commits only if every call has completed with a response that
// lists its branches.
#pragma once

#include <exception>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/gate.h"

namespace vow::sdk {

// The functions up to failure() are thread-safe. The others require that the gate is closed.
class Calls {
 public:
  Calls(const TransactionContext& context, Gate& gate) : context_(context), gate_(gate) {}

  // Records a new call, and returns its index and its request headers. `host` is empty unless the call may write.
  [[nodiscard]] std::pair<std::uint32_t, headers> add(const Gate::Lock&, std::string_view host,
                                                      std::vector<std::string> held_resources);
  // Records that the call goes to a Seata client, whose response has no `vow-branches`.
  void set_seata(std::uint32_t call_index);
  // These three implement vow::call.
  void complete(std::uint32_t call_index, const headers& response_headers);
  [[nodiscard]] bool complete_expected(std::uint32_t call_index, const headers& response_headers);
  void fail(std::uint32_t call_index, std::exception_ptr cause);
  // Returns whether an earlier call has left a prepared branch, with its writes, at the host.
  [[nodiscard]] bool has_prepared_branch_at(std::string_view host) const;
  [[nodiscard]] bool is_empty(const Gate::Lock&) const { return calls_.empty(); }
  // Returns the error of the first call that has failed, or null.
  [[nodiscard]] std::exception_ptr failure() const;

  [[nodiscard]] bool is_empty() const { return calls_.empty(); }
  void throw_if_incomplete() const;
  // Returns the branches that the responses have listed. A shared branch appears once for each call that used it.
  [[nodiscard]] std::vector<preparation> remote_branches() const;

 private:
  struct Call {
    std::string host{};     // set if the call may write
    bool is_seata = false;  // The response has no `vow-branches`.
    bool completed = false;
    bool has_succeeded = false;           // as opposed to an expected error
    std::vector<preparation> branches{};  // from the response
    std::exception_ptr failure{};         // why the call is incomplete, if that is known
  };

  [[nodiscard]] bool is_seata_call(std::uint32_t call_index) const;
  // Throws, and prevents the commit, if the call has already been completed by a successful response.
  void note_success(std::uint32_t call_index);
  void mark_completed(std::uint32_t call_index, std::vector<preparation> branches);

  const TransactionContext& context_;
  Gate& gate_;
  std::vector<Call> calls_;
};

}  // namespace vow::sdk
