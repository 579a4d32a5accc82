// The HTTP port that Seata clients with the `raft` registry query for the leader (docs/internals/formats/seata.md).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>

#include "coordinator/api/http/route.h"
#include "coordinator/api/seata/options.h"
#include "coordinator/state/machine/members.h"

namespace vow::seata {

struct Topology {
  NodeId self{};
  NodeId leader{};  // the last known one; zero if there is none
  Term term{};      // of that leader
  machine::Members members{};
};

// Responds from the last published topology, so a stalled main loop delays no response. Thread-safe.
class Metadata final : public http::Routes {
 public:
  // `options` must outlive this object.
  explicit Metadata(const Options& options) : options_(options) {}

  // Completes the watches of earlier terms.
  void publish(Topology topology);
  http::RouteResult dispatch(const http::Request& request, const http::Target& target,
                             std::function<void()> done) override;

 private:
  struct Watch {
    Term term;
    std::function<void()> done;
    std::string host;
  };

  [[nodiscard]] http::Response log_in(const http::Request& request) const;
  [[nodiscard]] http::Response reject(const http::Request& request, const char* cause) const;
  [[nodiscard]] http::Response cluster(const http::Target& target) const;
  [[nodiscard]] http::RouteResult watch(const http::Request& request, std::function<void()> done);

  const Options& options_;
  std::mutex mutex_;  // guards the members below
  Topology topology_;
  std::map<std::uint64_t, Watch> watches_;
  std::uint64_t last_watch_ = 0;
};

}  // namespace vow::seata
