// Asks a cell what became of transactions, as a watcher: asking decides nothing.
//
// Any member can tell who leads. The leader is then asked, since no other member can tell about the
// transactions of the leader's own term.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/errors/error.h"
#include "coordinator/common/base/endpoint.h"

#include "vow/branch.h"

namespace vow::cli {

enum class Outcome : std::uint8_t {
  committed,
  rolled_back,
  open,      // not decided yet
  not_ours,  // of another cell, or of an incarnation that this one does not know
  // The transaction was committed so long ago that nobody remembers whether this preparation was part of it.
  // All preparations that were part of it had confirmed by then.
  transaction_committed,
  not_known,  // nobody remembers, or nobody could say in time
};
[[nodiscard]] const char* name(Outcome outcome);

class CellAsked {
 public:
  // Finds the leader; throws CommandFailed if nobody says who leads within `patience`.
  explicit CellAsked(std::vector<Endpoint> at, std::chrono::milliseconds patience = std::chrono::seconds(5));

  // The cell's number, which is part of its xids.
  [[nodiscard]] std::uint32_t cell() const { return cell_; }
  // Of exactly these preparations, in this order. Throws CommandFailed if the leader is lost for longer than
  // the patience.
  [[nodiscard]] std::vector<Outcome> outcomes(const std::vector<preparation>& of);

 private:
  void find_leader(std::chrono::steady_clock::time_point until);
  // Returns true if that node leads; then `leader_` is set. Otherwise `hint` is the leader that it names.
  [[nodiscard]] bool try_leader(const Endpoint& at, std::string& hint);
  [[nodiscard]] std::vector<Outcome> ask(const std::vector<preparation>& some);
  [[nodiscard]] CommandFailed nobody_says() const;

  const std::vector<Endpoint> at_;
  const std::chrono::milliseconds patience_;
  Endpoint leader_;
  std::uint32_t cell_ = 0;
  std::string problem_;
};

}  // namespace vow::cli
