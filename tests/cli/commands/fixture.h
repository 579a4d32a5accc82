// Runs subcommands against a scripted node that leads a cluster of one.
#pragma once

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/json_view.h"
#include "tests/cli/scripted_node.h"
#include "tests/cli/terminal.h"

namespace vow::cli {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

inline const std::string xid = "0000000000000000000000000000000000000001";

class Subcommands : public ::testing::Test {
 protected:
  Subcommands() { node_.act_as_leader(); }

  CliResult run_cli(std::vector<std::string> arguments) {
    return run_vow(std::move(arguments), {{"VOW_ENDPOINTS", "http://" + node_.address()}});
  }

  ScriptedNode node_;
};

}  // namespace vow::cli
