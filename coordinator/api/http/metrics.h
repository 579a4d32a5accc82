// Figures for monitoring, in Prometheus' text format. Labels have few values: never a transaction's id.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/service/types/requests.h"

namespace vow::http {

// What the coordinator measures.
[[nodiscard]] std::string metrics_text(const std::vector<services::Metric>& metrics);

// Of connections, and why they were turned away or cut off.
struct Counts {
  std::size_t open = 0;
  std::size_t in_progress = 0;  // of them, those that wait for an answer
  std::uint64_t too_many = 0;
  std::uint64_t slow = 0;
  std::uint64_t crowded = 0;  // made room for others
};

// What the server measures of itself.
class Figures {
 public:
  Figures();
  ~Figures();
  // `route` is a pattern of the table, never a path.
  void answered(std::string_view method, std::string_view route, int status, double seconds);
  [[nodiscard]] std::string text(const Counts& counts) const;

 private:
  struct Families;
  std::unique_ptr<Families> families_;
};

}  // namespace vow::http
