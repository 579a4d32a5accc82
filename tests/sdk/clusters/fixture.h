// Test fixture with several single-node clusters, of which the first is the home.
#pragma once

#include <deque>
#include <future>
#include <mutex>
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "common/types/xid.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/eventually.h"
#include "tests/support/in_process_cluster.h"
#include "tests/support/temporary_directory.h"

namespace vow::sdk {

using namespace std::chrono_literals;

class ClustersTest : public ::testing::Test {
 protected:
  using Indexes = std::set<std::size_t>;
  static constexpr std::size_t home = 0;

  // Starts a cluster, whose home is the first cluster unless `adjust` changes that.
  void add_cluster(const testing::InProcessCluster::Adjust& adjust = [](server::ServeConfig&) {}) {
    const std::uint32_t home_id = ids_.empty() ? 0 : ids_[home];
    clusters_.emplace_back(1, fmt::format("{}/{}", directory_.path(), clusters_.size()),
                           [=](server::ServeConfig& config) {
                             config.cluster.home = home_id;
                             adjust(config);
                           });
    client probe(options({ids_.size()}));
    ids_.push_back(txn::parse_xid(probe.begin("identify").xid())->cluster_id);
  }
  void start_active_clusters(std::size_t count) {
    while (clusters_.size() < count) {
      add_cluster();
      set_drained(clusters_.size() - 1, false);
    }
  }
  void set_drained(std::size_t index, bool drained) {
    std::promise<bool> succeeded;
    clusters_[index].on_loop([&](services::Coordinator& coordinator) {
      coordinator.admin().set_drained(drained, [&](const auto& result) { succeeded.set_value(result.ok()); });
    });
    ASSERT_TRUE(succeeded.get_future().get());
  }

  client_options options(const std::vector<std::size_t>& indexes) {
    client_options options;
    options.endpoints.clear();
    for (const std::size_t index : indexes)
      options.endpoints.push_back(fmt::format("c{}={}", index, clusters_[index].addresses().front()));
    if (indexes.size() > 1) options.cluster_id = ids_[home];
    options.coordinator_timeout = 2min;  // Tests restart nodes, possibly on a busy machine.
    options.recovery_interval = 50ms;
    options.log = [this](log_level level, std::string_view message) {
      const std::lock_guard lock(mutex_);
      if (level == log_level::error) errors_ += std::string(message) + '\n';
    };
    return options;
  }
  [[nodiscard]] bool has_logged(const std::string& text) {
    const std::lock_guard lock(mutex_);
    return errors_.find(text) != std::string::npos;
  }

  // Returns the index of the cluster of an xid or a saga's id.
  [[nodiscard]] std::size_t cluster_of(const std::string& id) const {
    const auto found = std::ranges::find(ids_, txn::parse_xid(id.substr(0, txn::Xid::text_size))->cluster_id);
    return static_cast<std::size_t>(found - ids_.begin());
  }
  [[nodiscard]] std::size_t place(client& app, const run_options& options = {}) const {
    return cluster_of(app.run("place", options, [](tx& txn) { return txn.xid(); }));
  }
  // Waits until the round robin uses exactly these clusters.
  [[nodiscard]] bool places_on(client& app, const Indexes& expected) const {
    return eventually([&] {
      Indexes used;
      for (int i = 0; i < 40; ++i) used.insert(place(app));
      return used == expected;
    });
  }
  // Same as places_on(), but first waits for the sessions that announce the client's last resource.
  [[nodiscard]] bool serves_on(client& app, const std::string& resource, const Indexes& expected) {
    const auto is_served = [&](std::size_t index) {
      bool found = false;
      clusters_[index].on_loop([&](services::Coordinator& coordinator) {
        found = std::ranges::any_of(coordinator.status().list_resources(),
                                    [&](const auto& item) { return item.resource == resource; });
      });
      return found;
    };
    return eventually([&] { return std::ranges::all_of(expected, is_served); }) && places_on(app, expected);
  }
  // Returns a routing key that prefers the cluster to the others that are eligible now.
  [[nodiscard]] std::string key_for(client& app, std::size_t index) const {
    int key = 0;
    EXPECT_TRUE(eventually([&] { return place(app, {.routing_key = std::to_string(++key)}) == index; }));
    return std::to_string(key);
  }

  testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  std::deque<testing::InProcessCluster> clusters_;
  std::vector<std::uint32_t> ids_;

 private:
  std::mutex mutex_;
  std::string errors_;  // guarded by mutex_
};

}  // namespace vow::sdk
