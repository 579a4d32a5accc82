// Interface to a single durable lock server over one connection. Callbacks run on the connection's thread.
// Any failure exits the benchmark.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace vow::bench {

struct Holder {
  std::int64_t lease = 0;
  std::string name;         // the lock to acquire
  std::int64_t number = 0;  // Vow: the number of the last request
  std::string key;          // etcd: the key of the held lock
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

// Starts `etcd` with default settings and its data in `dir`.
[[nodiscard]] std::unique_ptr<LockService> start_etcd(const std::string& dir);

}  // namespace vow::bench
