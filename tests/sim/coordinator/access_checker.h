// Checks that the grants and tokens with which a node would authenticate callers are exactly those that the log defines
// at its applied index, also after a restart or a snapshot.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "coordinator/state/machine/machine.h"
#include "storage/entry.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class AccessChecker {
 public:
  explicit AccessChecker(World& world) : world_(world) {}

  // Called before any replica applies a command.
  void applying(storage::LogPosition at, std::string_view command);
  void restored(const machine::Machine& state);
  void check(NodeId node, Index applied, const access::AccessTable& published) const;

 private:
  struct Model {
    std::map<std::string, access::Grant> grants;
    std::map<std::string, access::Token> tokens;
    bool operator==(const Model&) const = default;
  };

  [[nodiscard]] static Model model_of(const access::AccessTable& table);

  World& world_;
  Index applied_;
  std::uint64_t applied_in_event_ = 0;
  std::map<Index, Model> models_{{Index(), {}}};  // after each entry that has an access record
};

}  // namespace vow::sim::coordinator
