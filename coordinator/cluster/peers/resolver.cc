#include "coordinator/cluster/peers/resolver.h"

#include <condition_variable>
#include <cstring>
#include <deque>
#include <mutex>
#include <thread>

#include <fmt/format.h>
#include <netdb.h>
#include <pthread.h>

namespace vow::peers {
namespace {

ResolveResult lookup(const Endpoint& address, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | flags;
  addrinfo* first = nullptr;
  const int error = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &first);
  if (error != 0)
    return Failure{fmt::format("cannot resolve host {}: {}", address.host, ::gai_strerror(error))};
  std::vector<SocketAddress> found;
  for (const addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    SocketAddress& next = found.emplace_back();
    std::memcpy(&next.storage, entry->ai_addr, entry->ai_addrlen);
    next.size = entry->ai_addrlen;
  }
  ::freeaddrinfo(first);
  return found;
}

}  // namespace

ResolveResult resolve(const Endpoint& address) { return lookup(address, 0); }

struct PeerResolver::Shared {
  struct Request {
    Endpoint address;
    Callback done;
  };
  std::mutex mutex;  // guards the members below; held during callbacks, so that none runs after destruction
  std::condition_variable wake;
  std::deque<Request> requests;
  bool closing = false;
};

PeerResolver::PeerResolver() : shared_(std::make_shared<Shared>()) {
  // The thread may still be blocked in a lookup at shutdown, so it refers only to the shared state.
  std::thread thread([shared = shared_] { run(shared); });
  pthread_setname_np(thread.native_handle(), "vow-names");
  thread.detach();
}

PeerResolver::~PeerResolver() {
  const std::lock_guard lock(shared_->mutex);
  shared_->closing = true;
  shared_->requests.clear();
  shared_->wake.notify_one();
}

void PeerResolver::resolve(const Endpoint& address, Callback done) {
  if (auto numeric = lookup(address, AI_NUMERICHOST); numeric.ok()) return done(std::move(numeric));
  const std::lock_guard lock(shared_->mutex);
  shared_->requests.push_back({address, std::move(done)});
  shared_->wake.notify_one();
}

void PeerResolver::run(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  while (true) {
    shared->wake.wait(lock, [&] { return shared->closing || !shared->requests.empty(); });
    if (shared->closing) return;
    const Shared::Request request = std::move(shared->requests.front());
    shared->requests.pop_front();
    lock.unlock();
    ResolveResult resolved = lookup(request.address, 0);
    lock.lock();
    if (shared->closing) return;
    request.done(std::move(resolved));
  }
}

}  // namespace vow::peers
