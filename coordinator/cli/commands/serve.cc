// vow serve
#include <memory>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/config_flags.h"

namespace vow::cli {
namespace {

Exit serve_with(const Context& context, const ConfigFlags& flags, const ServeFunction& serve) {
  const server::ServeConfig config = effective_config(context, flags).config;
  if (config.node.data.empty()) {
    throw CommandFailed(
        {"node.data is not set", "", "the node would not know where to keep what it must not forget",
         "Set it to a directory that outlives the process, or try `vow serve --dev`.", "VOW-1005"});
  }
  return static_cast<Exit>(serve(config));
}

}  // namespace

void add_serve(CLI::App& app, Context& context, ServeFunction serve) {
  const auto flags = std::make_shared<ConfigFlags>();
  CLI::App* verb =
      add_verb(app, context, "serve", "Runs a coordinator node until it is told to end (SIGTERM)",
               "vow serve --dev\n  vow serve --config /etc/vow/vow.toml --client.threads 4",
               [&context, flags, serve = std::move(serve)] { return serve_with(context, *flags, serve); });
  add_config_flags(*verb, *flags);
}

}  // namespace vow::cli
