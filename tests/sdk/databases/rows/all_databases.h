// The list of databases for TYPED_TEST_SUITE.
#pragma once

#include <string>
#include <type_traits>

#include <gtest/gtest.h>

#include "tests/sdk/databases/rows/databases.h"

namespace vow::sdk {

using Databases = ::testing::Types<InPostgres, InMariadb, InSqlite>;
class NameOfDatabase {
 public:
  template <class Database>
  // NOLINTNEXTLINE(readability-identifier-naming): GoogleTest requires this name
  static std::string GetName(int) {
    if (std::is_same_v<Database, InPostgres>) return "Postgres";
    return std::is_same_v<Database, InMariadb> ? "Mariadb" : "Sqlite";
  }
};

}  // namespace vow::sdk
