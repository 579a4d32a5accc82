// The `vow` binary.
#include <iostream>

#include <unistd.h>

#include "cli/command_line.h"
#include "common/base/checksum.h"
#include "common/base/random.h"
#include "common/process/log.h"
#include "coordinator/server/serve.h"

int main(int argc, char** argv) {
  vow::set_hash_key(vow::random_seed());

  vow::cli::Context context{std::cout, std::cerr};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const std::size_t equals = text.find('=');
    if (equals != std::string::npos) context.environment[text.substr(0, equals)] = text.substr(equals + 1);
  }
  context.color = ::isatty(STDOUT_FILENO) == 1 && context.variable("NO_COLOR").empty();
  context.is_interactive = ::isatty(STDERR_FILENO) == 1;

  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (vow::cli::serves_with_json_log(arguments, context)) vow::server::convert_stderr_to_json();
  return static_cast<int>(vow::cli::run(arguments, context, vow::server::serve));
}
