#include "tests/sim/register_machine.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/checksum.h"

namespace vow::sim {
namespace {

constexpr std::uint64_t ballast_chunk_bytes = 64 << 10;

// Returns filler that depends on its offset, so that a misplaced chunk is detected.
std::string ballast_chunk(std::uint64_t offset, std::uint64_t end) {
  const std::uint64_t bytes = (std::min(end - offset, ballast_chunk_bytes) + 7) / 8 * 8;
  std::string chunk(bytes, '\0');
  char* const out = chunk.data();
  for (std::uint64_t pos = 0; pos < bytes; pos += 8) {
    const std::uint64_t word = (offset + pos) * 0x9e3779b97f4a7c15ULL;
    std::memcpy(out + pos, &word, 8);
  }
  return chunk;
}

class FrozenRegisters final : public node::StateMachine::Frozen {
 public:
  explicit FrozenRegisters(Registers registers) : registers_(std::move(registers)) {}

  std::optional<std::string> next_chunk() override {
    if (!started_) {
      started_ = true;
      return head();
    }
    if (offset_ >= registers_.ballast) return std::nullopt;
    std::string chunk = ballast_chunk(offset_, registers_.ballast);
    offset_ += ballast_chunk_bytes;
    return chunk;
  }

 private:
  [[nodiscard]] std::string head() const {
    ByteWriter out;
    out.u64(registers_.applied);
    out.u64(registers_.chain);
    out.u64(registers_.ballast);
    out.u64(registers_.values.size());
    for (const auto& [key, value] : registers_.values) {
      out.u32(key);
      out.u64(value);
    }
    return out.take();
  }

  Registers registers_;
  bool started_ = false;
  std::uint64_t offset_ = 0;
};

class RegistersLoader final : public node::StateMachine::Loader {
 public:
  bool add_chunk(std::string_view chunk) override {
    if (started_) return take_ballast(chunk);
    started_ = true;
    ByteReader in(chunk);
    registers_.applied = in.u64();
    registers_.chain = in.u64();
    registers_.ballast = in.u64();
    for (std::uint64_t remaining = in.u64(); remaining > 0 && in.ok(); --remaining) {
      const Key key = in.u32();
      registers_.values[key] = in.u64();
    }
    return in.at_end();
  }

  [[nodiscard]] bool complete() const { return started_ && offset_ >= registers_.ballast; }
  [[nodiscard]] const Registers& registers() const { return registers_; }

 private:
  bool take_ballast(std::string_view chunk) {
    if (offset_ >= registers_.ballast || chunk != ballast_chunk(offset_, registers_.ballast)) return false;
    offset_ += ballast_chunk_bytes;
    return true;
  }

  Registers registers_;
  bool started_ = false;
  std::uint64_t offset_ = 0;
};

}  // namespace

std::string encode(const Command& command) {
  ByteWriter out;
  out.u64(command.attempt);
  out.u8(static_cast<std::uint8_t>(command.operation.kind));
  out.u32(command.operation.key);
  out.u64(command.operation.expected);
  out.u64(command.operation.value);
  out.bytes(std::string(command.padding, static_cast<char>('a' + command.attempt % 26)));
  return out.take();
}

std::optional<Command> decode_command(std::string_view bytes) {
  ByteReader in(bytes);
  Command command;
  command.attempt = in.u64();
  const std::uint8_t kind = in.u8();
  command.operation.key = in.u32();
  command.operation.expected = in.u64();
  command.operation.value = in.u64();
  command.padding = static_cast<std::uint32_t>(in.bytes().size());
  if (!in.at_end() || kind > static_cast<std::uint8_t>(OperationKind::cas)) return std::nullopt;
  command.operation.kind = static_cast<OperationKind>(kind);
  return command;
}

std::string encode(const RegisterResult& result) {
  ByteWriter out;
  out.u8(result.swapped ? 1 : 0);
  out.u64(result.found);
  return out.take();
}

std::optional<RegisterResult> decode_result(std::string_view bytes) {
  ByteReader in(bytes);
  RegisterResult result;
  result.swapped = in.u8() != 0;
  result.found = in.u64();
  if (!in.at_end()) return std::nullopt;
  return result;
}

std::uint64_t Registers::hash() const {
  ByteWriter out;
  out.u64(applied);
  out.u64(chain);
  for (const auto& [key, value] : values) {
    out.u32(key);
    out.u64(value);
  }
  return checksum(out.view());
}

std::string RegisterMachine::apply(storage::LogPosition at, std::string_view bytes) {
  const std::optional<Command> command = decode_command(bytes);
  VOW_CHECK(command.has_value(), "entry {} holds an undecodable command of {} bytes", to_string(at.index),
            bytes.size());
  const Operation& op = command->operation;
  Value& value = registers_.values[op.key];
  const RegisterResult result{op.kind == OperationKind::cas && value == op.expected, value};
  if (op.kind == OperationKind::put || result.swapped) value = op.value;
  ++registers_.applied;
  registers_.chain = checksum(bytes, registers_.chain ^ at.index.value());
  return encode(result);
}

std::unique_ptr<node::StateMachine::Frozen> RegisterMachine::freeze() {
  return std::make_unique<FrozenRegisters>(registers_);
}

std::unique_ptr<node::StateMachine::Loader> RegisterMachine::begin_load() {
  return std::make_unique<RegistersLoader>();
}

void RegisterMachine::adopt(std::unique_ptr<Loader> loaded) {
  const auto* loader = dynamic_cast<const RegistersLoader*>(loaded.get());
  VOW_CHECK(loader != nullptr, "the loader belongs to another state machine");
  VOW_CHECK(loader->complete(), "the loaded snapshot is incomplete");
  registers_ = loader->registers();
}

Value RegisterMachine::get(Key key) const {
  const auto found = registers_.values.find(key);
  return found == registers_.values.end() ? 0 : found->second;
}

}  // namespace vow::sim
