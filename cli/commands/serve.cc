// vow serve
#include <memory>

#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"

namespace vow::cli {
namespace {

Exit run_server(const Context& context, const ConfigFlags& flags, const ServeFunction& serve) {
  const server::ServeConfig config = effective_config(context, flags).config;
  if (config.node.data.empty()) {
    throw CommandFailed({"node.data is not set", "", "the node needs a data directory",
                         "Set it to a directory on persistent storage, or use `vow serve --dev`.",
                         "VOW-1001"});
  }
  return static_cast<Exit>(serve(config));
}

}  // namespace

void add_serve(CLI::App& app, Context& context, ServeFunction serve) {
  const auto flags = std::make_shared<ConfigFlags>();
  CLI::App* subcommand = add_subcommand(
      app, context, "serve", "Run a coordinator node",
      "vow serve --dev\n  vow serve --config /etc/vow/vow.toml --client.threads 4",
      [&context, flags, serve = std::move(serve)] { return run_server(context, *flags, serve); });
  add_config_flags(*subcommand, *flags);
}

}  // namespace vow::cli
