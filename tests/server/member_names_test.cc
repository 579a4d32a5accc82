#include <filesystem>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "coordinator/api/calls/cluster_view.h"
#include "tests/support/eventually.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::server {
namespace {

TEST(MemberNames, ReachTheApiFromTheConfigurationOfEachNode) {
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(3, directory.path(), [](ServeConfig& config) {
    config.node.name = "node-" + std::filesystem::path(config.node.data).filename().string();
  });
  EXPECT_TRUE(eventually([&] {
    std::set<std::string> names;
    cluster.on_loop([&](services::Coordinator& leader) {
      for (const wire::MemberInfo& member : api::view_cluster(leader).members) names.insert(member.name);
    });
    return names == std::set<std::string>{"node-0", "node-1", "node-2"};
  }));
}

}  // namespace
}  // namespace vow::server
