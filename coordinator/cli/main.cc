// The `vow` binary.
#include <iostream>

#include <unistd.h>

#include "coordinator/cli/command_line.h"
#include "coordinator/server/serve.h"

namespace {

vow::cli::Environment process_environment() {
  vow::cli::Environment environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const std::size_t equals = text.find('=');
    if (equals != std::string::npos) environment[text.substr(0, equals)] = text.substr(equals + 1);
  }
  return environment;
}

}  // namespace

int main(int argc, char** argv) {
  vow::cli::Context context{std::cout, std::cerr, process_environment()};
  const auto no_color = context.environment.find("NO_COLOR");
  context.color =
      ::isatty(STDOUT_FILENO) == 1 && (no_color == context.environment.end() || no_color->second.empty());
  return static_cast<int>(vow::cli::run({argv + 1, argv + argc}, context, vow::server::serve));
}
