// One durable node that grants locks, and one connection to it. `done` is called on the connection's thread. Any failure
// ends the benchmark.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace vow::bench {

struct Holder {
  std::int64_t lease = 0;
  std::string name;         // of the lock that it wants
  std::int64_t number = 0;  // Vow's name for its last request
  std::string key;          // etcd's
};

class LockService {
 public:
  using Done = std::function<void()>;
  static constexpr int lease_s = 600;

  virtual ~LockService() = default;
  virtual void open_lease(Holder& holder, Done done) = 0;
  virtual void renew(Holder& holder, Done done) = 0;
  virtual void acquire(Holder& holder, Done done) = 0;
  virtual void release(Holder& holder, Done done) = 0;
};

// Starts the program `etcd` with its default settings, and its data in `dir`.
[[nodiscard]] std::unique_ptr<LockService> start_etcd(const std::string& dir);

}  // namespace vow::bench
