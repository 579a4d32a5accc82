// Interface of the replicated state machine. All replicas apply the same commands in the same order and must
// produce the same state and responses, so these must not depend on clocks, randomness or iteration order.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/entry.h"

namespace vow::node {

class StateMachine {
 public:
  // A point-in-time view of the state, unaffected by later commands. Used on another thread.
  class Frozen {
   public:
    virtual ~Frozen() = default;
    // Returns the next chunk of the snapshot, or nullopt at the end.
    [[nodiscard]] virtual std::optional<std::string> next_chunk() = 0;
  };

  // A state that is being rebuilt from snapshot chunks. Used on another thread.
  class Loader {
   public:
    virtual ~Loader() = default;
    // Returns false if the chunk cannot be decoded, which means that another program wrote the snapshot.
    [[nodiscard]] virtual bool add_chunk(std::string_view chunk) = 0;
    // Returns the reason why this node cannot adopt the state, if any. Called after the last chunk.
    [[nodiscard]] virtual std::optional<std::string> error() const { return std::nullopt; }
  };

  virtual ~StateMachine() = default;

  // Applies one command and returns the response for its proposer.
  virtual std::string apply(storage::LogPosition position, std::string_view command) = 0;
  // Reports that the state reflects the log up to this position. Called after every entry, including entries
  // without commands, and after a snapshot is loaded.
  virtual void applied_to(storage::LogPosition /*position*/) {}
  [[nodiscard]] virtual std::unique_ptr<Frozen> freeze() = 0;
  [[nodiscard]] virtual std::unique_ptr<Loader> begin_load() = 0;
  // Replaces the state with `loaded`, which must come from begin_load() and have received a whole snapshot.
  virtual void adopt(std::unique_ptr<Loader> loaded) = 0;
};

}  // namespace vow::node
