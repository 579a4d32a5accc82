// Runs the command line in process and captures its output.
#pragma once

#include <sstream>
#include <string>
#include <vector>

#include "cli/command_line.h"
#include "coordinator/server/serve_config.h"

namespace vow::cli {

struct CliResult {
  Exit exit = Exit::ok;
  std::string out;
  std::string err;
  std::vector<server::ServeConfig> served;  // the arguments of each call to `serve`
};

inline CliResult run_vow(std::vector<std::string> arguments, const Environment& environment = {},
                         bool color = false) {
  std::ostringstream out;
  std::ostringstream err;
  CliResult result;
  Context context{out, err, environment, color};
  result.exit = run(std::move(arguments), context, [&result](const server::ServeConfig& config) {
    result.served.push_back(config);
    return 0;
  });
  result.out = out.str();
  result.err = err.str();
  return result;
}

}  // namespace vow::cli
