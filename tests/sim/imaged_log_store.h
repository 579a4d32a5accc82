// A LogStore decorator that mirrors acknowledged writes in a LogImage.
#pragma once

#include <span>
#include <vector>

#include "storage/log/log_store.h"
#include "tests/sim/log_image.h"
#include "tests/sim/world.h"

namespace vow::sim {

// The contents that a node's log must have when it is next opened.
struct ExpectedLog {
  LogImage durable;
  // A batch that was neither acknowledged nor rejected. It must survive completely or not at all.
  std::vector<storage::LogWrite> in_doubt;
};

class ImagedLogStore final : public storage::LogStore {
 public:
  ImagedLogStore(World& world, storage::LogStore& inner, ExpectedLog& expected)
      : world_(world), inner_(inner), expected_(expected) {}

  [[nodiscard]] storage::Result<void> write(std::span<const storage::LogWrite> batch) override;
  [[nodiscard]] storage::Result<std::vector<storage::Entry>> read(Index first,
                                                                  std::size_t max_bytes) override {
    return inner_.read(first, max_bytes);
  }
  [[nodiscard]] storage::LogPosition base() const override { return inner_.base(); }
  [[nodiscard]] storage::LogPosition last() const override { return inner_.last(); }
  [[nodiscard]] storage::HardState hard_state() const override { return inner_.hard_state(); }
  [[nodiscard]] Index committed() const override { return inner_.committed(); }
  [[nodiscard]] storage::Identity identity() const override { return inner_.identity(); }

 private:
  World& world_;
  storage::LogStore& inner_;
  ExpectedLog& expected_;
};

}  // namespace vow::sim
