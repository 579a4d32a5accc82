// The validated settings of a named service.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace vow::server {

// A service that HTTP steps and sinks call by name. It holds the locations of secrets, never the secrets.
struct ServiceConfig {
  using Headers = std::map<std::string, std::string>;  // by lowercase header name

  std::string url{};      // the base URL
  std::string ca_file{};  // empty selects the authorities of the system
  std::string cert_file{};
  std::string key_file{};
  std::uint64_t max_concurrent_requests = 0;  // 0 selects sagas.max_concurrent_requests
  Headers header_files{};                     // paths of files with secret values
  Headers header_env{};                       // names of environment variables with secret values
  Headers headers{};                          // values that are not secret
  std::string allowed_headers{};              // comma-separated; further headers that a step may set
};

}  // namespace vow::server
