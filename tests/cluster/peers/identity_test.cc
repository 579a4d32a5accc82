// Which process a peer is, in virtual time: restarts, moves, pauses and copied disks, seen by one member.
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
  // At the address where the peer is looked for now, to a question that is asked now.
  void answers(const Claimant& claimant) { peer.answered(peer.address(), claimant.process, ++now); }
  // Nobody answers for so long. The claimant calls all the time, and is not listened to.
  void silent_for(std::uint64_t ms, Silence silence, const Claimant& claimant) {
    for (const std::uint64_t end = now + ms; now < end; now += 100) {
      peer.unanswered(home, silence, now);
      ASSERT_EQ(heard(claimant), Decision::wait);
    }
  }

  std::uint64_t now = 1'000'000;
  PeerIdentity peer{options};
};

TEST_F(PeerIdentityTest, ARestartIsTakenOnceItAnswersAtTheAddress) {
  EXPECT_EQ(heard(restarted), Decision::wait);
  answers(restarted);
  EXPECT_EQ(heard(restarted), Decision::take);
  EXPECT_EQ(heard(original), Decision::wait) << "what was still on its way";
}

TEST_F(PeerIdentityTest, ACopyIsRefusedOnceTheOriginalHasAnsweredAfterItsCall) {
  EXPECT_EQ(heard(copy), Decision::wait) << "the original may have ended since it answered last";
  peer.answered(home, original.process, now);  // asked before the call or after it: nobody knows
  EXPECT_EQ(heard(copy), Decision::wait);
  answers(original);
  EXPECT_EQ(heard(copy), Decision::refuse);
  EXPECT_EQ(heard(confirmed(copy)), Decision::refuse);
  EXPECT_EQ(heard(original), Decision::take);
  EXPECT_EQ(peer.address(), home);
}

TEST_F(PeerIdentityTest, ACopyThatNamesTheOriginalsAddressIsRefusedToo) {
  const Claimant with_its_settings{.process = 2000, .address = home};
  EXPECT_EQ(heard(with_its_settings), Decision::wait);
  answers(original);
  EXPECT_EQ(heard(with_its_settings), Decision::refuse);
}

TEST_F(PeerIdentityTest, AMoveIsTakenOnceNobodyAnswersAtTheOldAddressAndAllVotersAgree) {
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
    // The old one was only cut off, or paused, and is back.
    EXPECT_EQ(heard(original), Decision::wait);
    answers(copy);
    EXPECT_EQ(heard(original), Decision::refuse);
  }
}

TEST_F(PeerIdentityTest, AMoveNeedsNoConfirmationOnceItIsOnRecord) {
  silent_for(options.deserted_ms + 100, Silence::refused, copy);
  answers(copy);
  EXPECT_EQ(heard(copy), Decision::greet);
  peer.look_at(elsewhere);
  EXPECT_EQ(heard(copy), Decision::take);
}

TEST_F(PeerIdentityTest, AMoveThatIsNotConfirmedGivesWayToOneWhoCallsFromTheKnownAddress) {
  silent_for(options.deserted_ms + 100, Silence::refused, copy);
  answers(copy);
  EXPECT_EQ(heard({.process = 3000, .address = "e:7401"}), Decision::wait);
  answers(copy);
  EXPECT_EQ(heard({.process = 3000, .address = "e:7401"}), Decision::wait)
      << "others may have chosen that one";
  EXPECT_EQ(peer.address(), elsewhere);
  EXPECT_EQ(heard(restarted), Decision::wait);
  EXPECT_EQ(peer.address(), home);
}

TEST_F(PeerIdentityTest, APausedProcessKeepsItsPlaceForMinutes) {
  silent_for(options.paused_ms - 1'000, Silence::paused, copy);
  EXPECT_EQ(peer.address(), home);
  answers(original);
  EXPECT_EQ(heard(original), Decision::take);
  EXPECT_EQ(heard(copy), Decision::refuse);
}

TEST_F(PeerIdentityTest, APausedProcessDoesNotKeepItForEver) {
  silent_for(options.paused_ms + 100, Silence::paused, copy);
  EXPECT_EQ(peer.address(), elsewhere);
}

TEST_F(PeerIdentityTest, ARestartThatTakesAWhileIsNotOvertakenByACopy) {
  silent_for(options.deserted_ms - 1'000, Silence::refused, copy);
  EXPECT_EQ(heard(restarted), Decision::wait);
  answers(restarted);
  EXPECT_EQ(heard(restarted), Decision::take);
  EXPECT_EQ(heard(copy), Decision::refuse);
}

TEST_F(PeerIdentityTest, KeepsItsProcessWhenTheCellLearnsTheAddressThatItNamed) {
  const Claimant renamed{.process = original.process, .address = "c.example:7401"};
  EXPECT_EQ(heard(renamed), Decision::take);
  peer.look_at(renamed.address);
  EXPECT_EQ(heard(renamed), Decision::take);
  peer.look_at(elsewhere);
  EXPECT_EQ(heard(renamed), Decision::wait) << "the cell has another one";
}

TEST_F(PeerIdentityTest, IgnoresWhatComesOfAnAddressWhereItIsNotLookedForAnyMore) {
  peer.look_at(elsewhere);
  peer.answered(home, original.process, ++now);
  EXPECT_FALSE(peer.process());
  peer.unanswered(home, Silence::refused, now);
  EXPECT_FALSE(peer.is_closed(now + options.closed_ms));
}

TEST_F(PeerIdentityTest, AnOlderProgramThatDoesNotSayItsProcessIsListenedTo) {
  const Claimant older{.process = 0, .address = home};
  PeerIdentity its(options);
  its.look_at(home);
  EXPECT_EQ(its.heard(older, now), Decision::take);
  its.answered(home, 0, now);
  EXPECT_EQ(its.heard(older, now), Decision::take);
  // It is started again with this program.
  EXPECT_EQ(its.heard(restarted, now), Decision::wait);
  its.answered(home, restarted.process, now + 1);
  EXPECT_EQ(its.heard(restarted, now), Decision::take);
}

}  // namespace
}  // namespace vow::peers
