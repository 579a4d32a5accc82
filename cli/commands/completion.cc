// vow completion bash|zsh
#include <memory>

#include <fmt/ostream.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"

namespace vow::cli {
namespace {

// Appends one `case` branch per subcommand, listing the words that may follow it.
void add_cases(const CLI::App& app, const std::string& path, std::string& cases) {
  std::string words;
  std::string nested_cases;
  for (const CLI::App* subcommand : app.get_subcommands([](const CLI::App*) { return true; })) {
    words += subcommand->get_name() + " ";
    add_cases(*subcommand, path.empty() ? subcommand->get_name() : path + " " + subcommand->get_name(),
              nested_cases);
  }

  for (const CLI::Option* option : app.get_options()) {
    for (const std::string& name : option->get_lnames()) words += "--" + name + " ";
  }
  if (!path.empty()) words += "--output --endpoints --cluster ";
  words.pop_back();

  cases += fmt::format("    '{}') words='{}' ;;\n{}", path, words, nested_cases);
}

// The subcommand path consists of the words before the cursor, up to the first non-global flag. zsh can run
// bash's completions, but it has no mapfile.
std::string completion_script(const CLI::App& app, bool zsh) {
  const std::string preamble = zsh ? "#compdef vow\nautoload -U +X bashcompinit && bashcompinit\n" : "";
  const std::string matches = R"(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}")";
  const std::string reply =
      zsh ? "COMPREPLY=($(" + matches + "))" : "mapfile -t COMPREPLY < <(" + matches + ")";
  std::string cases;
  add_cases(app, "", cases);

  return preamble +
         "_vow() {\n"
         "  local words='' path='' word skip=''\n"
         "  for word in \"${COMP_WORDS[@]:1:$((COMP_CWORD-1))}\"; do\n"
         "    case $skip$word in\n"
         "      -o | --output | --endpoints | --cluster) skip=' '; continue ;;\n"
         "      ' '*) skip=''; continue ;;\n"
         "      -*) break ;;\n"
         "    esac\n"
         "    path+=\"${path:+ }$word\"\n"
         "  done\n"
         "  case $path in\n" +
         cases + "  esac\n  " + reply +
         "\n}\n"
         "complete -o default -F _vow vow\n";
}

}  // namespace

void add_completion(CLI::App& app, Context& context) {
  const auto shell = std::make_shared<std::string>();
  CLI::App* subcommand = add_subcommand(app, context, "completion", "Print a shell completion script",
                                        "source <(vow completion bash)", [&app, &context, shell] {
                                          context.out << completion_script(app, *shell == "zsh");
                                          return Exit::ok;
                                        });

  subcommand->add_option("shell", *shell, "bash or zsh")
      ->required()
      ->check([](const std::string& name) {
        return name == "bash" || name == "zsh" ? std::string()
                                               : fmt::format("must be bash or zsh, not '{}'", name);
      })
      ->option_text("SHELL");
}

}  // namespace vow::cli
