# shellcheck shell=bash
# Extracts code blocks from Markdown pages. Sourced by test scripts.

# Writes each code block to NUMBER.LANGUAGE. NUMBER.at gets the block's section and, if the line above the block names a
# file, that name.
extract_blocks() { # PAGE DIRECTORY
  mkdir -p "$2"
  awk -v into="$2" '
    /^## / { section = substr($0, 4) }
    /^`[^`]+`:$/ { split($0, part, "`"); name = part[2] }
    /^```[a-z]/ {
      to = sprintf("%s/%02d.", into, ++count)
      print section "\t" name >(to "at")
      out = to substr($0, 4)
      printf "" >out
      inside = 1
      next
    }
    /^```$/ { inside = 0; name = "" }
    inside { print >out }' "$1"
}
