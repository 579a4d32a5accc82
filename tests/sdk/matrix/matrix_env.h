// The environment of the crash matrix: a three-node cluster and two databases of one kind, each with an
// effect table.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sdk/matrix/effect_writer.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/mysql_server.h"
#include "tests/support/postgres_server.h"
#include "tests/support/temporary_directory.h"

namespace vow::sdk {

enum class Side : std::uint8_t { initiator, participant };

class MatrixEnv {
 public:
  explicit MatrixEnv(const std::string& database);
  virtual ~MatrixEnv() = default;

  [[nodiscard]] WriterOptions writer_options(Side side, const std::string& mode) const;
  [[nodiscard]] std::string endpoints() const;
  [[nodiscard]] std::string socket() const { return directory_.path() + "/participant"; }

  void kill_leader();
  // Does nothing for SQLite, which has no server.
  virtual void kill_database() {}
  virtual void heal();

  // Returns the number of committed effects with the given number.
  [[nodiscard]] int effects(Side side, int number) const;
  // Returns the number of prepared branches and tentative effects on both sides.
  [[nodiscard]] int leftovers() const;
  [[nodiscard]] std::uint64_t unfinished() { return cluster_.stats().unfinished; }

  static std::unique_ptr<MatrixEnv> make(const std::string& database);

 protected:
  // Runs `sql` on a separate connection to the side's database and returns its integer result.
  [[nodiscard]] virtual int query_int(Side side, const std::string& sql) const = 0;
  [[nodiscard]] virtual int prepared(Side side) const = 0;
  [[nodiscard]] virtual bool has_records(Side side) const = 0;
  [[nodiscard]] virtual std::string address(Side side) const = 0;
  [[nodiscard]] virtual std::string schema(Side) const { return "-"; }
  [[nodiscard]] std::string effects_dir(Side side) const {
    return directory_.path() + (side == Side::initiator ? "/here" : "/there");
  }

  testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};

 private:
  const std::string database_;
  testing::InProcessCluster cluster_{3, directory_.path()};
  std::optional<std::size_t> stopped_;
};

}  // namespace vow::sdk
