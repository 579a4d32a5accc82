// Test fixture with a single-node cluster and client options that point to it.
#pragma once

#include <chrono>
#include <cstdio>
#include <functional>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "tests/support/eventually.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"

namespace vow::sdk {

class ClusterFixture : public ::testing::Test {
 protected:
  client_options options(const std::string& process = "the test") {
    client_options options;
    options.endpoints = cluster_.addresses();
    options.process = process;
    options.coordinator_timeout =
        std::chrono::minutes(2);  // Tests restart nodes, possibly on a busy machine.
    options.lease_ttl = std::chrono::minutes(10);
    options.recovery_interval = std::chrono::milliseconds(50);
    options.log = [](log_level level, std::string_view message) {
      if (level >= log_level::warning) std::printf("%s\n", std::string(message).c_str());
    };
    return options;
  }
  // Blocks until the client has a session, so that connecting does not count against later deadlines.
  static void connect(client& app) { (void)app.begin("connect"); }
  std::uint64_t unfinished() { return cluster_.stats().unfinished; }

  testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  testing::InProcessCluster cluster_{1, directory_.path()};
};

}  // namespace vow::sdk
