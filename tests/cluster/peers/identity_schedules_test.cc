// A member's disk is copied, and its processes are started, killed, paused and cut off in many orders, in
// virtual time. Of all processes with one id, never two may vote; and one that is alone must be listened to
// in the end.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "coordinator/cluster/peers/identity.h"
#include "coordinator/common/base/random.h"

namespace vow::peers {
namespace {

using Decision = PeerIdentity::Decision;

constexpr std::uint64_t step_ms = 100;

// One that has the member's id.
struct Process {
  std::uint64_t number = 0;
  std::size_t host = 0;
  bool paused = false;
  bool confirmed = false;
};

// One of the others, who decide each for itself whom they take for the member.
struct Voter {
  PeerIdentity member{PeerIdentityOptions()};
  bool side = false;
  // Where the member is on record; the how manieth record that is.
  std::size_t host = 0;
  std::uint64_t record = 0;
};

class World {
 public:
  World(std::uint64_t seed, std::size_t voters) : random_(seed), voters_(voters) {
    for (Voter& voter : voters_) voter.member.look_at(address_of(0));
    start(0);
  }

  void happen() {
    const std::size_t host = random_.below(hosts);
    switch (random_.below(12)) {
      case 0:
      case 1:
        return start(host);
      case 2:
      case 3:
        return kill(host);
      case 4:
        if (Process* process = at(host)) process->paused = !process->paused;
        return;
      case 5:  // its host is gone: nobody refuses connections any more
        vanished_[host] = !vanished_[host];
        return kill(host);
      case 6:
        // Two sides: each host and each voter is on one of them.
        for (bool& side : host_sides_) side = random_.chance(0.5);
        for (Voter& voter : voters_) voter.side = random_.chance(0.5);
        return;
      case 7:
        return heal();
      case 8: {  // a voter is restarted, and knows what is on its record
        Voter& voter = voters_[random_.below(voters_.size())];
        voter.member = PeerIdentity({});
        return voter.member.look_at(address_of(voter.host));
      }
      default:
        return;
    }
  }
  void heal() {
    for (bool& side : host_sides_) side = false;
    for (Voter& voter : voters_) voter.side = false;
  }
  void pass(std::uint64_t ms) {
    for (const std::uint64_t end = now_ + ms; now_ < end;) step();
  }
  // Only one process is left, and it runs.
  void leave_one() {
    heal();
    while (processes_.size() > 1) processes_.erase(processes_.begin());
    if (processes_.empty()) start(random_.below(hosts));
    processes_[0].paused = false;
  }
  [[nodiscard]] bool all_take_the_one() const {
    return processes_.size() == 1 && taken_by_ == voters_.size();
  }
  [[nodiscard]] std::uint64_t moves() const { return moves_; }
  [[nodiscard]] std::uint64_t refusals() const { return refusals_; }

 private:
  static constexpr std::size_t hosts = 3;
  static std::string address_of(std::size_t host) { return "host-" + std::to_string(host); }

  Process* at(std::size_t host) {
    const auto found = std::find_if(processes_.begin(), processes_.end(),
                                    [&](const Process& process) { return process.host == host; });
    return found == processes_.end() ? nullptr : &*found;
  }
  void kill(std::size_t host) {
    std::erase_if(processes_, [&](const Process& process) { return process.host == host; });
  }
  // With the data directory of the last one or with a copy: who can tell?
  void start(std::size_t host) {
    if (at(host) != nullptr) return;
    vanished_[host] = false;
    processes_.push_back({.number = random_.next(), .host = host});
  }
  // What comes of asking at the address.
  void ask(PeerIdentity& identity, bool side) {
    const auto host = static_cast<std::size_t>(identity.address().back() - '0');
    const Process* process = at(host);
    if (host_sides_[host] != side || vanished_[host])
      return identity.unanswered(identity.address(), Silence::unreachable, now_);
    if (process == nullptr) return identity.unanswered(identity.address(), Silence::refused, now_);
    if (process->paused) return identity.unanswered(identity.address(), Silence::paused, now_);
    identity.answered(identity.address(), process->number, now_);
  }

  void step() {
    now_ += step_ms;
    for (Voter& voter : voters_) {
      if (random_.chance(0.5)) ask(voter.member, voter.side);
    }
    // Whose votes are counted. A voter that lacks the last record is elected by nobody, as its log is behind.
    std::set<std::uint64_t> heard;
    std::set<std::uint64_t> refused;
    for (Process& process : processes_) {
      if (process.paused) continue;
      std::size_t greeted_by = 0;
      taken_by_ = 0;
      for (Voter& voter : voters_) {
        if (voter.side != host_sides_[process.host]) continue;
        const Decision word = voter.member.heard(
            {.process = process.number, .address = address_of(process.host), .confirmed = process.confirmed},
            now_);
        taken_by_ += word == Decision::take ? 1 : 0;
        greeted_by += word == Decision::take || word == Decision::greet ? 1 : 0;
        if (word == Decision::take && voter.record == records_) heard.insert(process.number);
        if (word == Decision::refuse) refused.insert(process.number);
      }
      process.confirmed = greeted_by == voters_.size();
    }
    ASSERT_LE(heard.size(), 1U) << "two vote";
    refusals_ += refused.size();
    std::erase_if(processes_, [&](const Process& process) { return refused.contains(process.number); });
    for (const bool side : {false, true}) lead(side);
  }

  // A side with a quorum without the member has a leader, who puts on record where the member has been found.
  void lead(bool side) {
    const auto is_here = [&](const Voter& voter) { return voter.side == side; };
    const auto count = static_cast<std::size_t>(std::count_if(voters_.begin(), voters_.end(), is_here));
    if (count < (voters_.size() + 1) / 2 + 1) return;
    const Voter& leader = *std::find_if(voters_.begin(), voters_.end(), [&](const Voter& voter) {
      return is_here(voter) && voter.record == records_;
    });
    std::size_t host = leader.host;
    for (const Process& process : processes_) {
      if (leader.member.process() == process.number) host = process.host;
    }
    if (host != leader.host) {
      ++records_;
      ++moves_;
    }
    for (Voter& voter : voters_) {
      if (!is_here(voter) || voter.record == records_) continue;
      voter.host = host;
      voter.record = records_;
      voter.member.look_at(address_of(host));
    }
  }

  Random random_;
  std::uint64_t now_ = 1'000'000;
  std::vector<Voter> voters_;
  std::vector<Process> processes_;
  std::size_t taken_by_ = 0;   // the last process that called
  std::uint64_t records_ = 0;  // so many changes of the member's address
  bool vanished_[hosts] = {};
  bool host_sides_[hosts] = {};
  std::uint64_t moves_ = 0;
  std::uint64_t refusals_ = 0;
};

TEST(PeerIdentitySchedules, NeverTwoVoteAndWhoIsAloneIsTaken) {
  std::uint64_t moves = 0;
  std::uint64_t refusals = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    World world(seed, seed % 2 == 0 ? 2 : 4);
    for (int i = 0; i < 40; ++i) {
      world.happen();
      world.pass(random.chance(0.05) ? random.below(400'000) : random.below(15'000));
      ASSERT_FALSE(HasFatalFailure()) << "seed " << seed;
    }
    world.leave_one();
    world.pass(10'000);  // it may be refused for a moment in which there were two, and is started again
    world.leave_one();
    world.pass(PeerIdentityOptions().paused_ms + 30'000);
    ASSERT_TRUE(world.all_take_the_one()) << "seed " << seed;
    moves += world.moves();
    refusals += world.refusals();
  }
  EXPECT_GT(moves, 100U);
  EXPECT_GT(refusals, 100U);
}

}  // namespace
}  // namespace vow::peers
