#include "coordinator/cluster/peers/identity.h"

namespace vow::peers {
namespace {

constexpr std::size_t max_others = 16;
// Another process with the peer's id is forgotten after this silence; a live one retries many times a second.
constexpr std::uint64_t other_expiry_ms = 5'000;

}  // namespace

void PeerIdentity::set_known_address(const std::string& address) {
  known_address_ = address;
  move_to(address);
}

void PeerIdentity::move_to(const std::string& address) {
  if (address == address_) return;

  address_ = address;
  unresponsive_since_ms_.reset();
  paused_at_ms_.reset();
  refused_ = false;

  if (process_address_ == address) return;  // the accepted process advertised this address
  process_id_.reset();
  process_address_.clear();
  confirmed_ = false;
  last_request_ms_ = 0;
}

PeerIdentity::Decision PeerIdentity::on_frame(const Claimant& claimant, std::uint64_t now_ms) {
  if (process_id_ == claimant.process_id) {
    if (process_address_ != claimant.address) process_address_ = claimant.address;
    confirmed_ = confirmed_ || claimant.confirmed;
    return is_at_known_address() || claimant.confirmed ? Decision::accept : Decision::handshake;
  }

  // Remember the other process, and since when it has been running.
  std::erase_if(others_, [&](const auto& entry) { return now_ms > entry.second.last_ms + other_expiry_ms; });
  if (others_.size() >= max_others && !others_.contains(claimant.process_id)) return Decision::wait;
  OtherProcess& other =
      others_.try_emplace(claimant.process_id, OtherProcess{.address = {}, .since_ms = now_ms}).first->second;
  other.address = claimant.address;
  other.last_ms = now_ms;

  // The accepted process responded to a request that was sent after the other one appeared, so both are
  // running.
  if (last_request_ms_ > other.since_ms && (is_at_known_address() || confirmed_)) return Decision::reject;
  maybe_follow(other, now_ms);
  return Decision::wait;
}

void PeerIdentity::on_response(const std::string& address, std::uint64_t process_id, std::uint64_t sent_ms) {
  if (address != address_) return;

  if (process_id_ != process_id) {
    process_id_ = process_id;
    process_address_.clear();
    confirmed_ = false;
  }

  last_request_ms_ = sent_ms;
  unresponsive_since_ms_.reset();
  paused_at_ms_.reset();
  others_.erase(process_id);
}

void PeerIdentity::on_probe_failure(const std::string& address, ProbeFailure failure, std::uint64_t now_ms) {
  if (address != address_) return;
  if (!unresponsive_since_ms_) unresponsive_since_ms_ = now_ms;
  if (failure == ProbeFailure::paused) paused_at_ms_ = now_ms;
  refused_ = failure == ProbeFailure::refused;
}

bool PeerIdentity::is_abandoned(std::uint64_t now_ms) const {
  if (!unresponsive_since_ms_ || now_ms < *unresponsive_since_ms_ + options_.abandoned_ms) return false;
  const bool is_paused = paused_at_ms_ && now_ms < *paused_at_ms_ + options_.abandoned_ms;
  return !is_paused || now_ms >= *unresponsive_since_ms_ + options_.paused_ms;
}

bool PeerIdentity::is_closed(std::uint64_t now_ms) const {
  return refused_ && unresponsive_since_ms_ && now_ms >= *unresponsive_since_ms_ + options_.closed_ms;
}

// Other members may have chosen a different process. The leader's choice is replicated and overrides theirs.
void PeerIdentity::maybe_follow(const OtherProcess& other, std::uint64_t now_ms) {
  const bool prefers_known_address = other.address == known_address_ && !is_at_known_address() && !confirmed_;
  const bool may_have_moved = is_abandoned(now_ms) && !other.address.empty();
  if (prefers_known_address || may_have_moved) move_to(other.address);
}

}  // namespace vow::peers
