// Aggregated results of many runs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tests/sim/simulation.h"

namespace vow::sim {

struct InjectionResult {
  std::string bug;
  bool caught = false;
  std::string caught_by;
  std::uint64_t seeds_tried = 0;
};

class Report {
 public:
  void add(const RunResult& result);

  [[nodiscard]] std::uint64_t seeds() const { return seeds_; }
  [[nodiscard]] const std::vector<std::uint64_t>& failed() const { return failed_; }
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const Sometimes& sometimes() const { return sometimes_; }

  // Returns the report as a single-line JSON object.
  [[nodiscard]] std::string json(const std::optional<InjectionResult>& bug = {}) const;

 private:
  std::uint64_t seeds_ = 0;
  std::vector<std::uint64_t> failed_;
  Counters counters_;
  Sometimes sometimes_;
};

}  // namespace vow::sim
