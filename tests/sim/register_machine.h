// A state machine of a few registers. Every command is counted and chained into the hash, which exposes
// duplicated, skipped and reordered commands.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/node/state_machine.h"
#include "tests/sim/history.h"

namespace vow::sim {

// One attempt of an operation at one node. Its unique number identifies it in the log.
struct Command {
  std::uint64_t attempt = 0;
  Operation operation;
  std::uint32_t padding = 0;  // filler bytes that enlarge the entry
};
[[nodiscard]] std::string encode(const Command& command);
[[nodiscard]] std::optional<Command> decode_command(std::string_view bytes);

// The result of a command: whether a cas swapped, and the previous value.
struct RegisterResult {
  bool swapped = false;
  Value found = 0;
};
[[nodiscard]] std::string encode(const RegisterResult& result);
[[nodiscard]] std::optional<RegisterResult> decode_result(std::string_view bytes);

struct Registers {
  std::map<Key, Value> values;
  std::uint64_t applied = 0;  // number of commands
  std::uint64_t chain = 0;    // checksum of all commands and their positions
  std::uint64_t ballast = 0;  // filler bytes that enlarge the snapshot

  [[nodiscard]] std::uint64_t hash() const;
};

class RegisterMachine final : public node::StateMachine {
 public:
  explicit RegisterMachine(std::uint64_t ballast) { registers_.ballast = ballast; }

  std::string apply(storage::LogPosition at, std::string_view bytes) override;
  [[nodiscard]] std::unique_ptr<Frozen> freeze() override;
  [[nodiscard]] std::unique_ptr<Loader> begin_load() override;
  void adopt(std::unique_ptr<Loader> loaded) override;

  [[nodiscard]] Value get(Key key) const;
  [[nodiscard]] std::uint64_t hash() const { return registers_.hash(); }

 private:
  Registers registers_;
};

}  // namespace vow::sim
