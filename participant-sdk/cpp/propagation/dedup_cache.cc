#include "participant-sdk/cpp/propagation/dedup_cache.h"

namespace vow::sdk {
namespace {

constexpr std::chrono::minutes dedup_ttl{10};
constexpr std::size_t max_dedup_entries = 100'000;
constexpr std::size_t max_body_bytes = 64 << 20;

}  // namespace

std::optional<DedupCache::Served> DedupCache::run_once(const Context& call, std::string_view handler,
                                                       Instant until, const std::function<Response()>& run) {
  // Wait while a request with the same key is running, and replay its response if it has succeeded.
  const Key key{call.xid, call.path};
  const std::size_t handler_hash = std::hash<std::string_view>()(handler);
  {
    std::unique_lock lock(mutex_);
    const bool is_ready = changed_.wait_until(lock, until, [&] {
      const auto it = calls_.find(key);
      return it == calls_.end() || it->second.has_value();
    });
    if (!is_ready) return std::nullopt;

    const auto [it, is_new] = calls_.try_emplace(key);  // Duplicates wait from now on.
    if (!is_new) {
      Served replay = it->second->served;
      replay.is_for_another_handler = it->second->handler_hash != handler_hash;
      return replay;
    }
  }

  // Run the request without the mutex. Forget a failure, so that a duplicate runs the request again.
  try {
    Response response = run();
    store(key, handler_hash, response);
    return Served{
        .headers = std::move(response.headers), .body = std::move(response.body), .replayed = false};
  } catch (...) {
    const std::lock_guard lock(mutex_);
    calls_.erase(key);
    changed_.notify_all();
    throw;
  }
}

// A claim has no size limit, because an early eviction would let a duplicate run.
bool DedupCache::claim(const Context& call, Instant deadline) {
  const std::lock_guard lock(mutex_);
  const Instant now = std::chrono::steady_clock::now();
  while (!claim_deadlines_.empty() && claim_deadlines_.begin()->first < now) {
    claimed_.erase(claim_deadlines_.begin()->second);
    claim_deadlines_.erase(claim_deadlines_.begin());
  }

  const auto [entry, is_new] = claimed_.emplace(call.xid, call.path);
  if (is_new) claim_deadlines_.emplace(deadline, entry);
  return is_new;
}

void DedupCache::store(const Key& key, std::size_t handler_hash, const Response& response) {
  const std::lock_guard lock(mutex_);
  Served replay{.headers = response.headers, .body = std::nullopt, .replayed = true};
  if (response.body.size() <= max_body) {
    replay.body = response.body;
    body_bytes_ += response.body.size();
  }
  calls_[key] = Stored{std::move(replay), handler_hash};

  const Instant now = std::chrono::steady_clock::now();
  done_.emplace_back(now, key);
  evict(now);
  changed_.notify_all();
}

void DedupCache::evict(Instant now) {
  while (!done_.empty()) {
    const bool is_expired = now - done_.front().first > dedup_ttl;
    const bool is_full = done_.size() > max_dedup_entries || body_bytes_ > max_body_bytes;
    if (!is_expired && !is_full) break;

    const auto it = calls_.find(done_.front().second);
    body_bytes_ -= it->second->served.body.value_or(std::string()).size();
    calls_.erase(it);
    done_.pop_front();
  }
}

}  // namespace vow::sdk
