// Tests of PeerIdentity in virtual time: restarts, moves, pauses and copied disks.
#include "coordinator/cluster/peers/identity.h"

#include <gtest/gtest.h>

namespace vow::peers {
namespace {

using Decision = PeerIdentity::Decision;

const PeerIdentityOptions options;
const std::string home = "c:7401";
const std::string elsewhere = "d:7401";
const Claimant original{.process = 1000, .address = home};
const Claimant restarted{.process = 1001, .address = home};
const Claimant copy{.process = 2000, .address = elsewhere};

Claimant confirmed(Claimant claimant) {
  claimant.confirmed = true;
  return claimant;
}

class PeerIdentityTest : public ::testing::Test {
 protected:
  PeerIdentityTest() {
    peer.look_at(home);
    answers(original);
    EXPECT_EQ(heard(original), Decision::take);
  }

  Decision heard(const Claimant& claimant) { return peer.heard(claimant, now); }
  // Makes the claimant respond to a new probe of the current address.
  void answers(const Claimant& claimant) { peer.answered(peer.address(), claimant.process, ++now); }
  // Lets probes fail for `ms`, while the claimant keeps sending frames that must not be accepted.
  void silent_for(std::uint64_t ms, Silence silence, const Claimant& claimant) {
    for (const std::uint64_t end = now + ms; now < end; now += 100) {
      peer.unanswered(home, silence, now);
      ASSERT_EQ(heard(claimant), Decision::wait);
    }
  }

  std::uint64_t now = 1'000'000;
  PeerIdentity peer{options};
};

TEST_F(PeerIdentityTest, AcceptsRestartAfterItResponds) {
  EXPECT_EQ(heard(restarted), Decision::wait);
  answers(restarted);
  EXPECT_EQ(heard(restarted), Decision::take);
  EXPECT_EQ(heard(original), Decision::wait) << "a delayed frame";
}

TEST_F(PeerIdentityTest, RejectsCopyAfterOriginalResponds) {
  EXPECT_EQ(heard(copy), Decision::wait) << "the original may have exited since its last response";
  peer.answered(home, original.process, now);  // same millisecond, so the order is unknown
  EXPECT_EQ(heard(copy), Decision::wait);
  answers(original);
  EXPECT_EQ(heard(copy), Decision::refuse);
  EXPECT_EQ(heard(confirmed(copy)), Decision::refuse);
  EXPECT_EQ(heard(original), Decision::take);
  EXPECT_EQ(peer.address(), home);
}

TEST_F(PeerIdentityTest, RejectsCopyThatAdvertisesOriginalAddress) {
  const Claimant with_its_settings{.process = 2000, .address = home};
  EXPECT_EQ(heard(with_its_settings), Decision::wait);
  answers(original);
  EXPECT_EQ(heard(with_its_settings), Decision::refuse);
}

TEST_F(PeerIdentityTest, AcceptsConfirmedMoveFromAbandonedAddress) {
  for (const Silence silence : {Silence::refused, Silence::unreachable}) {
    peer.look_at(home);
    answers(original);
    silent_for(options.deserted_ms, silence, copy);
    EXPECT_EQ(peer.address(), home);
    EXPECT_EQ(heard(copy), Decision::wait);
    ASSERT_EQ(peer.address(), elsewhere);
    answers(copy);
    EXPECT_EQ(heard(copy), Decision::greet);
    EXPECT_EQ(heard(confirmed(copy)), Decision::take);
    // The original was only partitioned or paused, and returns.
    EXPECT_EQ(heard(original), Decision::wait);
    answers(copy);
    EXPECT_EQ(heard(original), Decision::refuse);
  }
}

TEST_F(PeerIdentityTest, AcceptsReplicatedMoveWithoutConfirmation) {
  silent_for(options.deserted_ms + 100, Silence::refused, copy);
  answers(copy);
  EXPECT_EQ(heard(copy), Decision::greet);
  peer.look_at(elsewhere);
  EXPECT_EQ(heard(copy), Decision::take);
}

TEST_F(PeerIdentityTest, PrefersKnownAddressToUnconfirmedMove) {
  silent_for(options.deserted_ms + 100, Silence::refused, copy);
  answers(copy);
  EXPECT_EQ(heard({.process = 3000, .address = "e:7401"}), Decision::wait);
  answers(copy);
  EXPECT_EQ(heard({.process = 3000, .address = "e:7401"}), Decision::wait)
      << "other members may have chosen that process";
  EXPECT_EQ(peer.address(), elsewhere);
  EXPECT_EQ(heard(restarted), Decision::wait);
  EXPECT_EQ(peer.address(), home);
}

TEST_F(PeerIdentityTest, PausedProcessRemainsMemberForMinutes) {
  silent_for(options.paused_ms - 1'000, Silence::paused, copy);
  EXPECT_EQ(peer.address(), home);
  answers(original);
  EXPECT_EQ(heard(original), Decision::take);
  EXPECT_EQ(heard(copy), Decision::refuse);
}

TEST_F(PeerIdentityTest, PausedProcessIsEventuallyReplaced) {
  silent_for(options.paused_ms + 100, Silence::paused, copy);
  EXPECT_EQ(peer.address(), elsewhere);
}

TEST_F(PeerIdentityTest, SlowRestartWinsOverCopy) {
  silent_for(options.deserted_ms - 1'000, Silence::refused, copy);
  EXPECT_EQ(heard(restarted), Decision::wait);
  answers(restarted);
  EXPECT_EQ(heard(restarted), Decision::take);
  EXPECT_EQ(heard(copy), Decision::refuse);
}

TEST_F(PeerIdentityTest, KeepsProcessWhenAdvertisedAddressIsReplicated) {
  const Claimant renamed{.process = original.process, .address = "c.example:7401"};
  EXPECT_EQ(heard(renamed), Decision::take);
  peer.look_at(renamed.address);
  EXPECT_EQ(heard(renamed), Decision::take);
  peer.look_at(elsewhere);
  EXPECT_EQ(heard(renamed), Decision::wait) << "the cluster lists a different address";
}

TEST_F(PeerIdentityTest, IgnoresResultsForPreviousAddress) {
  peer.look_at(elsewhere);
  peer.answered(home, original.process, ++now);
  EXPECT_FALSE(peer.process());
  peer.unanswered(home, Silence::refused, now);
  EXPECT_FALSE(peer.is_closed(now + options.closed_ms));
}

TEST_F(PeerIdentityTest, AcceptsVersionWithoutProcessId) {
  const Claimant older{.process = 0, .address = home};
  PeerIdentity its(options);
  its.look_at(home);
  EXPECT_EQ(its.heard(older, now), Decision::take);
  its.answered(home, 0, now);
  EXPECT_EQ(its.heard(older, now), Decision::take);
  // The peer is upgraded and restarted.
  EXPECT_EQ(its.heard(restarted, now), Decision::wait);
  its.answered(home, restarted.process, now + 1);
  EXPECT_EQ(its.heard(restarted, now), Decision::take);
}

}  // namespace
}  // namespace vow::peers
