package vow.database;

import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The statements of a branch, for as long as each has been a read. */
final class Reads {
  /** A branch with more distinct statements counts as written, which is always safe. */
  private static final int MAX_STATEMENTS = 10_000;
  private static final Pattern WORD = Pattern.compile("[A-Za-z0-9_$]+");

  private final Set<String> statements = new HashSet<>();
  private volatile boolean hasWritten; // A call's thread reads it too.

  void add(String sql) {
    if (!hasWritten && statements.add(sql) && statements.size() > MAX_STATEMENTS) {
      onWrite();
    }
  }

  void onWrite() {
    hasWritten = true;
    statements.clear();
  }

  boolean hasWritten() {
    return hasWritten;
  }

  /** Returns whether all words of any of the names occur in the statements. So an empty name always does. */
  boolean mentionAny(List<String> names) {
    Set<String> words = statements.stream().flatMap(Reads::words).collect(Collectors.toSet());
    return names.stream().anyMatch(name -> words(name).allMatch(words::contains));
  }

  private static Stream<String> words(String text) {
    return WORD.matcher(text).results().map(word -> word.group().toLowerCase(Locale.ROOT));
  }
}
