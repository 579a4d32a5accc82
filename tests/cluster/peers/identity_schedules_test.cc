// Randomized tests in virtual time: a member's disk is copied, and its processes are started, killed, paused
// and partitioned. Safety: at most one process with the id can vote. Liveness: a sole remaining process is
// eventually accepted.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "coordinator/cluster/peers/identity.h"
#include "tests/support/sampled.h"

namespace vow::peers {
namespace {

using Decision = PeerIdentity::Decision;

constexpr std::uint64_t step_ms = 100;

// A process with the member's id.
struct Process {
  std::uint64_t number = 0;
  std::size_t host = 0;
  bool paused = false;
  bool confirmed = false;
};

// Another voter, which decides independently which process to accept.
struct Voter {
  PeerIdentity member{PeerIdentityOptions()};
  bool side = false;
  // The member's replicated address, and the version of that record.
  std::size_t host = 0;
  std::uint64_t record = 0;
};

class World {
 public:
  World(std::uint64_t seed, std::size_t voters) : random_(seed), voters_(voters) {
    for (Voter& voter : voters_) voter.member.set_known_address(host_address(0));
    start(0);
  }

  void random_event() {
    const std::size_t host = random_.below(hosts);
    switch (random_.below(12)) {
      case 0:
      case 1:
        return start(host);
      case 2:
      case 3:
        return kill(host);
      case 4:
        if (Process* process = process_on(host)) process->paused = !process->paused;
        return;
      case 5:  // the host disappears, so connections time out instead of being refused
        vanished_[host] = !vanished_[host];
        return kill(host);
      case 6:
        // Partition the hosts and voters into two sides.
        for (bool& side : host_sides_) side = random_.chance(0.5);
        for (Voter& voter : voters_) voter.side = random_.chance(0.5);
        return;
      case 7:
        return heal();
      case 8: {  // restart a voter, which retains only the replicated address
        Voter& voter = voters_[random_.below(voters_.size())];
        voter.member = PeerIdentity({});
        return voter.member.set_known_address(host_address(voter.host));
      }
      default:
        return;
    }
  }
  void heal() {
    for (bool& side : host_sides_) side = false;
    for (Voter& voter : voters_) voter.side = false;
  }
  void advance(std::uint64_t ms) {
    for (const std::uint64_t end = now_ + ms; now_ < end;) step();
  }
  // Heals the network and leaves exactly one running process.
  void leave_one() {
    heal();
    while (processes_.size() > 1) processes_.erase(processes_.begin());
    if (processes_.empty()) start(random_.below(hosts));
    processes_[0].paused = false;
  }
  [[nodiscard]] bool all_accept_survivor() const {
    return processes_.size() == 1 && accepted_by_ == voters_.size();
  }
  [[nodiscard]] std::uint64_t moves() const { return moves_; }
  [[nodiscard]] std::uint64_t rejections() const { return rejections_; }

 private:
  static constexpr std::size_t hosts = 3;
  static std::string host_address(std::size_t host) { return "host-" + std::to_string(host); }

  Process* process_on(std::size_t host) {
    const auto found = std::find_if(processes_.begin(), processes_.end(),
                                    [&](const Process& process) { return process.host == host; });
    return found == processes_.end() ? nullptr : &*found;
  }
  void kill(std::size_t host) {
    std::erase_if(processes_, [&](const Process& process) { return process.host == host; });
  }
  // Starts a process. A restart and a copied disk are indistinguishable.
  void start(std::size_t host) {
    if (process_on(host) != nullptr) return;
    vanished_[host] = false;
    processes_.push_back({.number = random_.next(), .host = host});
  }
  // Probes the peer's address and reports the result to `identity`.
  void probe(PeerIdentity& identity, bool side) {
    const auto host = static_cast<std::size_t>(identity.address().back() - '0');
    const Process* process = process_on(host);
    if (host_sides_[host] != side || vanished_[host])
      return identity.on_probe_failure(identity.address(), ProbeFailure::unreachable, now_);
    if (process == nullptr) return identity.on_probe_failure(identity.address(), ProbeFailure::refused, now_);
    if (process->paused) return identity.on_probe_failure(identity.address(), ProbeFailure::paused, now_);
    identity.on_response(identity.address(), process->number, now_);
  }

  void step() {
    now_ += step_ms;
    for (Voter& voter : voters_) {
      if (random_.chance(0.5)) probe(voter.member, voter.side);
    }
    // Collect the processes whose votes count. A voter without the latest record cannot win an election.
    std::set<std::uint64_t> counted;
    std::set<std::uint64_t> rejected;
    for (Process& process : processes_) {
      if (process.paused) continue;
      std::size_t admitted_by = 0;
      accepted_by_ = 0;
      for (Voter& voter : voters_) {
        if (voter.side != host_sides_[process.host]) continue;
        const Decision decision = voter.member.on_frame({.process_id = process.number,
                                                         .address = host_address(process.host),
                                                         .confirmed = process.confirmed},
                                                        now_);
        accepted_by_ += decision == Decision::accept ? 1 : 0;
        admitted_by += decision == Decision::accept || decision == Decision::handshake ? 1 : 0;
        if (decision == Decision::accept && voter.record == records_) counted.insert(process.number);
        if (decision == Decision::reject) rejected.insert(process.number);
      }
      process.confirmed = admitted_by == voters_.size();
    }
    ASSERT_LE(counted.size(), 1U) << "two processes can vote";
    rejections_ += rejected.size();
    std::erase_if(processes_, [&](const Process& process) { return rejected.contains(process.number); });
    for (const bool side : {false, true}) run_leader(side);
  }

  // A side that has a quorum without the member elects a leader, which replicates the member's new address.
  void run_leader(bool side) {
    const auto is_on_side = [&](const Voter& voter) { return voter.side == side; };
    const auto count = static_cast<std::size_t>(std::count_if(voters_.begin(), voters_.end(), is_on_side));
    if (count < (voters_.size() + 1) / 2 + 1) return;
    const Voter& leader = *std::find_if(voters_.begin(), voters_.end(), [&](const Voter& voter) {
      return is_on_side(voter) && voter.record == records_;
    });
    std::size_t host = leader.host;
    for (const Process& process : processes_) {
      if (leader.member.process_id() == process.number) host = process.host;
    }
    if (host != leader.host) {
      ++records_;
      ++moves_;
    }
    for (Voter& voter : voters_) {
      if (!is_on_side(voter) || voter.record == records_) continue;
      voter.host = host;
      voter.record = records_;
      voter.member.set_known_address(host_address(host));
    }
  }

  Random random_;
  std::uint64_t now_ = 1'000'000;
  std::vector<Voter> voters_;
  std::vector<Process> processes_;
  std::size_t accepted_by_ = 0;  // voters that accepted the last process
  std::uint64_t records_ = 0;    // number of replicated address changes
  bool vanished_[hosts] = {};
  bool host_sides_[hosts] = {};
  std::uint64_t moves_ = 0;
  std::uint64_t rejections_ = 0;
};

TEST(PeerIdentitySchedules, AcceptsAtMostOneProcessAndConverges) {
  std::uint64_t moves = 0;
  std::uint64_t rejections = 0;
  for (std::uint64_t seed = 1; seed <= sampled(300); ++seed) {
    Random random(seed);
    World world(seed, seed % 2 == 0 ? 2 : 4);
    for (int i = 0; i < 40; ++i) {
      world.random_event();
      world.advance(random.chance(0.05) ? random.below(400'000) : random.below(15'000));
      ASSERT_FALSE(HasFatalFailure()) << "seed " << seed;
    }
    world.leave_one();
    world.advance(10'000);  // a process rejected while there were two is restarted
    world.leave_one();
    world.advance(PeerIdentityOptions().paused_ms + 30'000);
    ASSERT_TRUE(world.all_accept_survivor()) << "seed " << seed;
    moves += world.moves();
    rejections += world.rejections();
  }
  EXPECT_GT(moves, sampled(100));
  EXPECT_GT(rejections, sampled(100));
}

}  // namespace
}  // namespace vow::peers
