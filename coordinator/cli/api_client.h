// Asks the nodes of a cell over HTTP, on behalf of a person who waits.
//
// Addresses are tried in turn. If a node answers `ask_leader`, the leader is asked next, twice at most. A
// request that changes something is not sent again once it may have arrived: then the answer is *unknown*,
// and the command exits with 3.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/cli/error.h"
#include "coordinator/cli/json.h"
#include "coordinator/common/base/endpoint.h"
#include "coordinator/common/base/result.h"

namespace vow::cli {

struct Answered {
  Json json;
  Endpoint by;
};

class Client {
 public:
  struct Options {
    std::vector<Endpoint> at;
    std::chrono::milliseconds connect_max{2'000};
    std::chrono::milliseconds answer_max{20'000};
  };
  explicit Client(Options options) : options_(std::move(options)) {}

  [[nodiscard]] const std::vector<Endpoint>& at() const { return options_.at; }

  // All throw CommandFailed. `what` is what its message says first: "cannot list transactions".
  [[nodiscard]] Answered get(const std::string& what, const std::string& path) const;
  [[nodiscard]] Answered send(const std::string& what, std::string_view method, const std::string& path,
                              const JsonObject& body) const;
  // As get(), but asks the leader if any node knows who leads, and otherwise any node that answers.
  [[nodiscard]] Answered get_from_leader(const std::string& what, const std::string& path) const;
  // This node alone.
  [[nodiscard]] Answered get_at(const Endpoint& at, const std::string& what, const std::string& path) const;
  // Node and HTTP address of all members. One that has said no address is left out.
  using Members = std::vector<std::pair<std::string, Endpoint>>;
  [[nodiscard]] Members members(const std::string& what) const;

 private:
  struct Request {
    const std::string& what;
    std::string_view method;
    const std::string& path;
    std::string body;
    [[nodiscard]] bool changes_something() const { return method != "GET"; }
  };
  struct Reply {
    int status = 0;
    std::string body;
  };
  // Why one attempt got no reply.
  struct NoReply {
    std::string why;
    bool may_have_arrived = false;
  };
  [[nodiscard]] Result<Reply, NoReply> ask(const Endpoint& at, const Request& request) const;
  [[nodiscard]] Answered ask_in_turn(const std::vector<Endpoint>& at, const Request& request) const;
  [[nodiscard]] std::vector<Endpoint> leader_first(const std::string& what) const;
  [[nodiscard]] static Members members_in(const Json& cluster);

  Options options_;
};

// Fit for a path or a query.
[[nodiscard]] std::string escaped(std::string_view text);

}  // namespace vow::cli
