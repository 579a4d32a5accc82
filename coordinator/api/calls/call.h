// One request, from its arrival to its answer, by Thrift or by HTTP:
//
//   on the thread that reads    an Entry makes a Call of it, and checks its limits
//   on the loop                 carry_out() asks the coordinator
//   on the thread that writes   write(), or answer_as_json()
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "coordinator/api/calls/contract.h"
#include "coordinator/common/base/call_id.h"
#include "coordinator/common/json/json.h"
#include "coordinator/service/coordinator.h"

namespace vow::api {

using Protocol = apache::thrift::protocol::TProtocol;

// A batch has many requests, and is answered when the last of them is. One that is refused does not affect the
// others.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(const Method& called, std::size_t requests) : method(called), requests_(requests) {}
  virtual ~Call() = default;

  // The coordinator need not be asked: the request was wrong, or asks for nothing.
  [[nodiscard]] bool is_answered() const { return unanswered_ == 0; }
  // To be called once, on the loop. `done` is called there exactly once, immediately or later.
  void carry_out(services::Coordinator& coordinator, std::function<void()> done);
  // To be called instead of carry_out().
  void refuse(wire::ProblemCode::type code, const std::string& why);

  // The next four are for answered calls. Writes the call's result, as in a Thrift message.
  virtual void write(Protocol* to) const = 0;
  [[nodiscard]] virtual std::string answer_as_json() const = 0;
  // Why a request has no answer; null if it has one.
  [[nodiscard]] const wire::Problem* problem(std::size_t nth = 0) const;
  // "done", or the problem.
  [[nodiscard]] std::string came_to() const;

  const Method& method;
  std::chrono::milliseconds wait{0};  // how long the request asks to wait for its answer
  std::string act;                    // of an operator, for the log: "force by ann (disk lost)"
  services::Poll* poll = nullptr;     // the request, if it is one; for the thread that has read it
  CallId id;                          // for the server of the connection: where the call came from

 protected:
  // Passes one request to its handler. When that answers, at once or later, settle() is called once.
  virtual void ask(services::Coordinator& at, std::size_t nth) = 0;
  void settle(const services::Coordinator& at, std::size_t nth, const services::Problem* problem);
  void refuse(std::size_t nth, wire::ProblemCode::type code, const std::string& why);
  // For calls that report problems by a verdict.
  [[nodiscard]] wire::Answer verdict(std::size_t nth, const txn::Answer& answer) const;

  const std::size_t requests_;
  std::size_t unanswered_ = requests_;

 private:
  std::map<std::size_t, wire::Problem> problems_;
  std::function<void()> done_;
};

// Makes the calls of one method. If a request is wrong, the new call is answered already.
struct Entry {
  const Method& method;
  std::shared_ptr<Call> (*from_thrift)(Protocol& from);  // throws TException if it cannot be read
  std::shared_ptr<Call> (*from_json)(const json::Object& from);
};
// Has an entry for each method of the interface file, under the method's name.
[[nodiscard]] const std::unordered_map<std::string_view, Entry>& all_calls();

}  // namespace vow::api
