#include "coordinator/cluster/peers/identity.h"

namespace vow::peers {
namespace {

constexpr std::size_t others_max = 16;
// A waiting process retries many times per second.
constexpr std::uint64_t other_silent_ms_max = 5'000;

}  // namespace

void PeerIdentity::look_at(const std::string& address) {
  known_address_ = address;
  move_to(address);
}

void PeerIdentity::move_to(const std::string& address) {
  if (address == address_) return;
  address_ = address;
  silent_since_ms_.reset();
  paused_at_ms_.reset();
  refused_ = false;
  if (process_address_ == address) return;  // the accepted process advertised this address
  process_.reset();
  process_address_.clear();
  confirmed_ = false;
  asked_ms_ = 0;
}

PeerIdentity::Decision PeerIdentity::heard(const Claimant& claimant, std::uint64_t now_ms) {
  if (process_.value_or(0) == claimant.process) {
    if (process_address_ != claimant.address) process_address_ = claimant.address;
    confirmed_ = confirmed_ || claimant.confirmed;
    return is_where_known() || claimant.confirmed || claimant.process == 0 ? Decision::take : Decision::greet;
  }
  std::erase_if(others_,
                [&](const auto& each) { return now_ms > each.second.last_ms + other_silent_ms_max; });
  if (others_.size() >= others_max && !others_.contains(claimant.process)) return Decision::wait;
  Other& other =
      others_.try_emplace(claimant.process, Other{.address = {}, .since_ms = now_ms}).first->second;
  other.address = claimant.address;
  other.last_ms = now_ms;
  if (asked_ms_ > other.since_ms && (is_where_known() || confirmed_)) return Decision::refuse;
  consider(other, now_ms);
  return Decision::wait;
}

void PeerIdentity::answered(const std::string& address, std::uint64_t process, std::uint64_t asked_ms) {
  if (address != address_) return;
  if (process_ != process) {
    process_ = process;
    process_address_.clear();
    confirmed_ = false;
  }
  asked_ms_ = asked_ms;
  silent_since_ms_.reset();
  paused_at_ms_.reset();
  others_.erase(process);
}

void PeerIdentity::unanswered(const std::string& address, Silence silence, std::uint64_t now_ms) {
  if (address != address_) return;
  if (!silent_since_ms_) silent_since_ms_ = now_ms;
  if (silence == Silence::paused) paused_at_ms_ = now_ms;
  refused_ = silence == Silence::refused;
}

bool PeerIdentity::is_deserted(std::uint64_t now_ms) const {
  if (!silent_since_ms_ || now_ms < *silent_since_ms_ + options_.deserted_ms) return false;
  const bool is_paused = paused_at_ms_ && now_ms < *paused_at_ms_ + options_.deserted_ms;
  return !is_paused || now_ms >= *silent_since_ms_ + options_.paused_ms;
}

bool PeerIdentity::is_closed(std::uint64_t now_ms) const {
  return refused_ && silent_since_ms_ && now_ms >= *silent_since_ms_ + options_.closed_ms;
}

// Other members may have chosen a different process. The leader's choice is replicated and overrides theirs.
void PeerIdentity::consider(const Other& other, std::uint64_t now_ms) {
  const bool is_at_home = other.address == known_address_ && !is_where_known() && !confirmed_;
  const bool may_have_moved = is_deserted(now_ms) && !other.address.empty();
  if (is_at_home || may_have_moved) move_to(other.address);
}

}  // namespace vow::peers
