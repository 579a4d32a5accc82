// Tests of PeerIdentity in virtual time: restarts, moves, pauses and copied disks.
#include "coordinator/cluster/peers/identity.h"

#include <gtest/gtest.h>

namespace vow::peers {
namespace {

using Decision = PeerIdentity::Decision;

const PeerIdentityOptions options;
const std::string home_address = "c:7401";
const std::string other_address = "d:7401";
const Claimant original{.process_id = 1000, .address = home_address};
const Claimant restarted{.process_id = 1001, .address = home_address};
const Claimant copy{.process_id = 2000, .address = other_address};

Claimant confirmed(Claimant claimant) {
  claimant.confirmed = true;
  return claimant;
}

class PeerIdentityTest : public ::testing::Test {
 protected:
  PeerIdentityTest() {
    peer.set_known_address(home_address);
    respond_as(original);
    EXPECT_EQ(receive_frame(original), Decision::accept);
  }

  Decision receive_frame(const Claimant& claimant) { return peer.on_frame(claimant, now); }
  // Makes the claimant respond to a new probe of the current address.
  void respond_as(const Claimant& claimant) { peer.on_response(peer.address(), claimant.process_id, ++now); }
  // Lets probes fail for `ms`, while the claimant keeps sending frames that must not be accepted.
  void fail_probes_for(std::uint64_t ms, ProbeFailure failure, const Claimant& claimant) {
    for (const std::uint64_t end = now + ms; now < end; now += 100) {
      peer.on_probe_failure(home_address, failure, now);
      ASSERT_EQ(receive_frame(claimant), Decision::wait);
    }
  }

  std::uint64_t now = 1'000'000;
  PeerIdentity peer{options};
};

TEST_F(PeerIdentityTest, AcceptsRestartAfterItResponds) {
  EXPECT_EQ(receive_frame(restarted), Decision::wait);
  respond_as(restarted);
  EXPECT_EQ(receive_frame(restarted), Decision::accept);
  EXPECT_EQ(receive_frame(original), Decision::wait) << "a delayed frame";
}

TEST_F(PeerIdentityTest, RejectsCopyAfterOriginalResponds) {
  EXPECT_EQ(receive_frame(copy), Decision::wait) << "the original may have exited since its last response";
  peer.on_response(home_address, original.process_id, now);  // same millisecond, so the order is unknown
  EXPECT_EQ(receive_frame(copy), Decision::wait);
  respond_as(original);
  EXPECT_EQ(receive_frame(copy), Decision::reject);
  EXPECT_EQ(receive_frame(confirmed(copy)), Decision::reject);
  EXPECT_EQ(receive_frame(original), Decision::accept);
  EXPECT_EQ(peer.address(), home_address);
}

TEST_F(PeerIdentityTest, RejectsCopyThatAdvertisesOriginalAddress) {
  const Claimant same_address_copy{.process_id = 2000, .address = home_address};
  EXPECT_EQ(receive_frame(same_address_copy), Decision::wait);
  respond_as(original);
  EXPECT_EQ(receive_frame(same_address_copy), Decision::reject);
}

TEST_F(PeerIdentityTest, AcceptsConfirmedMoveFromAbandonedAddress) {
  for (const ProbeFailure failure : {ProbeFailure::refused, ProbeFailure::unreachable}) {
    peer.set_known_address(home_address);
    respond_as(original);
    fail_probes_for(options.abandoned_ms, failure, copy);
    EXPECT_EQ(peer.address(), home_address);
    EXPECT_EQ(receive_frame(copy), Decision::wait);
    ASSERT_EQ(peer.address(), other_address);
    respond_as(copy);
    EXPECT_EQ(receive_frame(copy), Decision::handshake);
    EXPECT_EQ(receive_frame(confirmed(copy)), Decision::accept);
    // The original was only partitioned or paused, and returns.
    EXPECT_EQ(receive_frame(original), Decision::wait);
    respond_as(copy);
    EXPECT_EQ(receive_frame(original), Decision::reject);
  }
}

TEST_F(PeerIdentityTest, AcceptsReplicatedMoveWithoutConfirmation) {
  fail_probes_for(options.abandoned_ms + 100, ProbeFailure::refused, copy);
  respond_as(copy);
  EXPECT_EQ(receive_frame(copy), Decision::handshake);
  peer.set_known_address(other_address);
  EXPECT_EQ(receive_frame(copy), Decision::accept);
}

TEST_F(PeerIdentityTest, PrefersKnownAddressToUnconfirmedMove) {
  fail_probes_for(options.abandoned_ms + 100, ProbeFailure::refused, copy);
  respond_as(copy);
  EXPECT_EQ(receive_frame({.process_id = 3000, .address = "e:7401"}), Decision::wait);
  respond_as(copy);
  EXPECT_EQ(receive_frame({.process_id = 3000, .address = "e:7401"}), Decision::wait)
      << "other members may have chosen that process";
  EXPECT_EQ(peer.address(), other_address);
  EXPECT_EQ(receive_frame(restarted), Decision::wait);
  EXPECT_EQ(peer.address(), home_address);
}

TEST_F(PeerIdentityTest, PausedProcessRemainsMemberForMinutes) {
  fail_probes_for(options.paused_ms - 1'000, ProbeFailure::paused, copy);
  EXPECT_EQ(peer.address(), home_address);
  respond_as(original);
  EXPECT_EQ(receive_frame(original), Decision::accept);
  EXPECT_EQ(receive_frame(copy), Decision::reject);
}

TEST_F(PeerIdentityTest, PausedProcessIsEventuallyReplaced) {
  fail_probes_for(options.paused_ms + 100, ProbeFailure::paused, copy);
  EXPECT_EQ(peer.address(), other_address);
}

TEST_F(PeerIdentityTest, SlowRestartWinsOverCopy) {
  fail_probes_for(options.abandoned_ms - 1'000, ProbeFailure::refused, copy);
  EXPECT_EQ(receive_frame(restarted), Decision::wait);
  respond_as(restarted);
  EXPECT_EQ(receive_frame(restarted), Decision::accept);
  EXPECT_EQ(receive_frame(copy), Decision::reject);
}

TEST_F(PeerIdentityTest, KeepsProcessWhenAdvertisedAddressIsReplicated) {
  const Claimant renamed{.process_id = original.process_id, .address = "c.example:7401"};
  EXPECT_EQ(receive_frame(renamed), Decision::accept);
  peer.set_known_address(renamed.address);
  EXPECT_EQ(receive_frame(renamed), Decision::accept);
  peer.set_known_address(other_address);
  EXPECT_EQ(receive_frame(renamed), Decision::wait) << "the cluster lists a different address";
}

TEST_F(PeerIdentityTest, IgnoresResultsForPreviousAddress) {
  peer.set_known_address(other_address);
  peer.on_response(home_address, original.process_id, ++now);
  EXPECT_FALSE(peer.process_id());
  peer.on_probe_failure(home_address, ProbeFailure::refused, now);
  EXPECT_FALSE(peer.is_closed(now + options.closed_ms));
}

TEST_F(PeerIdentityTest, AcceptsNoProcessBeforeTheFirstResponse) {
  PeerIdentity identity(options);
  identity.set_known_address(home_address);
  EXPECT_EQ(identity.on_frame({.process_id = 0, .address = home_address}, now), Decision::wait);
  EXPECT_EQ(identity.on_frame(restarted, now), Decision::wait);
  identity.on_response(home_address, restarted.process_id, now + 1);
  EXPECT_EQ(identity.on_frame(restarted, now), Decision::accept);
}

}  // namespace
}  // namespace vow::peers
