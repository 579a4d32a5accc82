// A fixture of real nodes that start empty and join asynchronously, driven through the command line and HTTP.
#pragma once

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <thread>

#include <curl/curl.h>
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "coordinator/server/config/config.h"
#include "coordinator/server/node_process.h"
#include "tests/cli/terminal.h"
#include "tests/support/certificates.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"

namespace vow::server {

class MembershipNodes : public ::testing::Test {
 protected:
  static constexpr std::size_t max_nodes = 5;
  static constexpr std::chrono::milliseconds interval{20};

  [[nodiscard]] std::string peer(std::size_t node) const {
    return fmt::format("127.0.0.1:{}", ports_[3 * node]);
  }
  [[nodiscard]] std::string client_address(std::size_t node) const {
    return fmt::format("127.0.0.1:{}", ports_[3 * node + 1]);
  }
  [[nodiscard]] std::string url(std::size_t node) const {
    return fmt::format("{}://127.0.0.1:{}", has_tls_ ? "https" : "http", ports_[3 * node + 2]);
  }
  // Returns the peer addresses of the first `count` nodes.
  [[nodiscard]] std::string peers(std::size_t count) const {
    return count == 1 ? peer(0) : peers(count - 1) + "," + peer(count - 1);
  }
  [[nodiscard]] std::string data(std::size_t node) const {
    return fmt::format("{}/{}", directory_.path(), node);
  }

  void start(std::size_t node, const std::string& initial) {
    std::map<std::string, std::string> values{
        {"node.data", data(node)},
        {"peer.listen", peer(node)},
        {"client.listen", client_address(node)},
        {"http.listen", fmt::format("127.0.0.1:{}", ports_[3 * node + 2])},
        {"audit.file", audit_file_},
        {"cluster.initial", initial},
        {"cluster.bootstrap", "manual"},
        {"cluster.replace_after", "500ms"}};
    if (has_tls_) {
      values.insert({{"tls.ca_file", authority_.ca_file()},
                     {"tls.cert_file", node_files_.cert_file},
                     {"tls.key_file", node_files_.key_file},
                     {"auth.admins", "admin"}});
    }
    std::vector<config::RawSetting> settings;
    for (const auto& [key, value] : values) settings.push_back({key, value, "this test"});
    threads_[node] =
        std::jthread([this, config = config::resolve(settings)->config](const std::stop_token& token) {
          std::atomic<bool> stopping = false;
          const std::stop_callback on_stop(token, [&] {
            stopping = true;
            stopping.notify_all();
          });
          const auto log = [this](LogLevel, const std::string& line) {
            const std::lock_guard lock(mutex_);
            log_ += line + "\n";
          };
          const auto started = NodeProcess::start(config, log, stopping);
          if (!started && !stopping) ADD_FAILURE() << started.error();
          stopping.wait(false);
        });
  }
  void stop(std::size_t node) { threads_.erase(node); }
  void wipe(std::size_t node) {
    stop(node);
    std::filesystem::remove_all(data(node));
  }
  void bootstrap(std::size_t count) {
    for (std::size_t node = 0; node < count; ++node) start(node, peers(count));
    administer({"init"});
    for (std::size_t node = 0; node < count; ++node) await_readyz(node, "200 ");
  }

  // Runs a subcommand of `vow cluster` at node 0.
  [[nodiscard]] cli::CliResult run(std::vector<std::string> arguments, const tls::Options& files) const {
    cli::Environment environment{{"VOW_ENDPOINTS", url(0)}};
    if (has_tls_) {
      environment.insert({{"VOW_CA_FILE", files.ca_file},
                          {"VOW_CERT_FILE", files.cert_file},
                          {"VOW_KEY_FILE", files.key_file}});
    }
    arguments.insert(arguments.begin(), "cluster");
    return cli::run_vow(std::move(arguments), environment);
  }
  // The same as the admin, with retries during elections. Returns the output.
  std::string administer(const std::vector<std::string>& arguments) const {
    cli::CliResult result;
    EXPECT_TRUE(eventually([&] { return (result = run(arguments, admin_)).exit == cli::Exit::ok; }, interval))
        << result.err;
    return result.out;
  }

  // Returns the HTTP status, a space and the body.
  [[nodiscard]] std::string get(std::size_t node, const std::string& path) const {
    const std::unique_ptr<CURL, void (*)(CURL*)> handle(curl_easy_init(), curl_easy_cleanup);
    std::string body;
    for (const auto& [option, value] : {std::pair(CURLOPT_URL, url(node) + path),
                                        {CURLOPT_PROXY, ""},
                                        {CURLOPT_CAINFO, admin_.ca_file},
                                        {CURLOPT_SSLCERT, admin_.cert_file},
                                        {CURLOPT_SSLKEY, admin_.key_file}})
      curl_easy_setopt(handle.get(), option, value.c_str());
    curl_easy_setopt(handle.get(), CURLOPT_WRITEDATA, &body);
    curl_easy_setopt(
        handle.get(), CURLOPT_WRITEFUNCTION, +[](char* bytes, std::size_t, std::size_t count, void* to) {
          static_cast<std::string*>(to)->append(bytes, count);
          return count;
        });
    curl_easy_perform(handle.get());
    long status = 0;
    curl_easy_getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &status);
    return fmt::format("{} {}", status, body);
  }
  // Waits until the response of /readyz starts with `status` and contains `text`, and returns it.
  std::string await_readyz(std::size_t node, const std::string& status, const std::string& text = "") {
    std::string response;
    const auto matches = [&] {
      response = get(node, "/readyz?verbose");
      return response.starts_with(status) && response.find(text) != std::string::npos;
    };
    EXPECT_TRUE(eventually(matches, interval))
        << "node " << node << " lacks '" << text << "': " << response << log();
    return response;
  }
  [[nodiscard]] std::string log() {
    const std::lock_guard lock(mutex_);
    return log_;
  }
  [[nodiscard]] bool logs(const std::string& text) {
    return eventually([&] { return log().find(text) != std::string::npos; });
  }
  // Waits for a line of the audit log that matches the regular expression.
  [[nodiscard]] bool audits(const std::string& pattern) const {
    return eventually([&] {
      std::ifstream file(audit_file_);
      for (std::string line; std::getline(file, line);) {
        if (::testing::Value(line, ::testing::ContainsRegex(pattern))) return true;
      }
      return false;
    });
  }

  bool has_tls_ = true;
  const vow::testing::TemporaryDirectory directory_;
  const std::string audit_file_ = directory_.path() + "/audit.log";
  vow::testing::Authority authority_;
  const tls::Options node_files_ = authority_.node();
  const tls::Options admin_ = authority_.client("admin");

 private:
  const std::vector<std::uint16_t> ports_ = vow::testing::free_ports(3 * max_nodes);
  std::mutex mutex_;  // guards log_
  std::string log_;   // of all nodes
  std::map<std::size_t, std::jthread> threads_;
};

}  // namespace vow::server
