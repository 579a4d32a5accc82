# shellcheck shell=bash
# Lists commands and shows their help. The help is the header comment of the command's file: usage, summary, details.
# A suite counts as a command of two words, such as "test compose".

commands() { basename -s .sh tools/dev/commands/*.sh; }
suites() { basename -s .sh tools/dev/suites/*.sh | sed 's/^/test /'; }
is_command() { grep -qxF -e "$1" <<<"$(commands && suites)"; }

file_of_command() { # COMMAND
  case $1 in
    'test '*) echo "tools/dev/suites/${1#test }.sh" ;;
    *) echo "tools/dev/commands/$1.sh" ;;
  esac
}
header_comment() { sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$(file_of_command "$1")"; } # COMMAND

# Prints the summary of each command on standard input.
show_summaries() {
  local command
  while read -r command; do
    printf '  %-14s %s\n' "${command#test }" "$(header_comment "$command" | sed -n 2p)"
  done
}

show_help() { # [COMMAND [SUITE]]
  if [ $# -eq 0 ] || [ "$1" = help ]; then
    printf '%s\n\n' "Usage: ./dev COMMAND [ARGUMENTS]. Each command first installs the packages that it needs."
    commands | show_summaries
    printf '  %-14s %s\n' help "Shows this list; './dev help COMMAND' shows the options of a command."
    return
  fi

  is_command "$*" || usage_error "unknown command '$*'. Did you mean './dev help $(nearest_command "$*")'?"
  header_comment "$*"
  if [ "$*" = test ]; then
    printf '\n%s\n\n' "'./dev test SUITE' runs one of these suites instead; './dev help test SUITE' shows its options."
    suites | show_summaries
  fi
}

# Prints the command with the smallest edit distance from the word.
nearest_command() { # WORD
  { commands && suites && echo help; } | awk -v word="$1" '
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
    { edits = distance(word, $0) }
    NR == 1 || edits < best { best = edits; nearest = $0 }
    END { print nearest }'
}
