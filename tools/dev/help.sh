# shellcheck shell=bash
# Lists commands and shows their help. The help is the header comment of the command's file: usage, summary, details.

commands() { basename -s .sh tools/dev/commands/*.sh; }
is_command() { commands | grep -qxF -e "$1"; }
header_comment() { sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "tools/dev/commands/$1.sh"; }

show_help() { # [COMMAND]
  local command
  if [ $# -gt 0 ] && [ "$1" != help ]; then
    is_command "$1" || usage_error "unknown command '$1'. Did you mean './dev help $(nearest_command "$1")'?"
    header_comment "$1"
    return
  fi
  echo "Usage: ./dev COMMAND [ARGUMENTS]. Each command first installs the packages that it needs."
  echo
  for command in $(commands); do printf '  %-12s %s\n' "$command" "$(header_comment "$command" | sed -n 2p)"; done
  printf '  %-12s %s\n' help "Shows this list; './dev help COMMAND' shows the options of a command."
}

# Prints the command with the smallest edit distance from the word.
nearest_command() { # WORD
  { commands && echo help; } | awk -v word="$1" '
    function min(a, b, c) { a = a < b ? a : b; return a < c ? a : c }
    function distance(s, t,    i, j, d) {
      for (i = 0; i <= length(s); i++) d[i, 0] = i
      for (j = 0; j <= length(t); j++) d[0, j] = j
      for (i = 1; i <= length(s); i++)
        for (j = 1; j <= length(t); j++)
          d[i, j] = min(d[i - 1, j] + 1, d[i, j - 1] + 1,
                        d[i - 1, j - 1] + (substr(s, i, 1) != substr(t, j, 1)))
      return d[length(s), length(t)]
    }
    { edits = distance(word, $1) }
    NR == 1 || edits < best { best = edits; nearest = $1 }
    END { print nearest }'
}
