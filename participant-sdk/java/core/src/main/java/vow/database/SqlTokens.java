package vow.database;

/**
 * A cursor over the tokens of SQL text, which skips spaces and comments. It follows the lexical rules of a server with
 * default settings, and reads each character a bounded number of times. An unterminated token ends with the text.
 */
final class SqlTokens {
  private enum Kind { WORD, QUOTED_NAME, LITERAL, SYMBOL, END }

  private final CharSequence sql;
  private final boolean isPostgres;

  private Kind kind;
  private int start;
  private int end;
  private boolean isInExecutableComment;

  /** Moves to the first token. The dialect is either that of PostgreSQL or that of MySQL. */
  SqlTokens(CharSequence sql, boolean isPostgres) {
    this.sql = sql;
    this.isPostgres = isPostgres;
    advance();
  }

  boolean isAtEnd() {
    return kind == Kind.END;
  }

  boolean isLiteral() {
    return kind == Kind.LITERAL;
  }

  /** Returns whether the token is this keyword or symbol, which must be in lowercase. */
  boolean is(String text) {
    return (kind == Kind.WORD || kind == Kind.SYMBOL) && matches(start, end, text);
  }

  /** Returns whether the token is this name, with or without quotes. */
  boolean isName(String name) {
    return kind == Kind.QUOTED_NAME ? matches(start + 1, end - 1, name) : is(name);
  }

  /** Returns the token as a name, without its quotes, and in lowercase unless the server respects its case. */
  String name() {
    boolean isQuoted = kind == Kind.QUOTED_NAME;
    var name = new StringBuilder();
    for (int index = isQuoted ? start + 1 : start; index < (isQuoted ? end - 1 : end); index++) {
      name.append(isQuoted && isPostgres ? at(index) : Character.toLowerCase(at(index)));
    }
    return name.toString();
  }

  /** Moves past the token if it is this keyword or symbol, and returns whether it was. */
  boolean accept(String text) {
    boolean isMatch = is(text);
    if (isMatch) {
      advance();
    }
    return isMatch;
  }

  void advance() {
    start = end;
    for (int next = skipBlank(start); next > start; next = skipBlank(start)) {
      start = next;
    }

    char first = at(start);
    int delimiterEnd = isPostgres && first == '$' ? endOfDollarDelimiter() : -1;
    if (start >= sql.length()) {
      found(Kind.END, start);
    } else if (first == (isPostgres ? '"' : '`')) {
      found(Kind.QUOTED_NAME, endOfQuote(start, false));
    } else if (first == '\'' || first == '"') {
      found(Kind.LITERAL, endOfQuote(start, !isPostgres));
    } else if (isPostgres && (first == 'e' || first == 'E') && at(start + 1) == '\'') {
      found(Kind.LITERAL, endOfQuote(start + 1, true));
    } else if (delimiterEnd >= 0) {
      found(Kind.LITERAL, endOfDollarQuote(delimiterEnd));
    } else if (isWordPart(first)) {
      found(Kind.WORD, endOfWord());
    } else {
      found(Kind.SYMBOL, start + 1);
    }
  }

  private void found(Kind tokenKind, int tokenEnd) {
    kind = tokenKind;
    end = tokenEnd;
  }

  /** Returns the index after the space or comment at this index, or the same index if there is none. */
  private int skipBlank(int index) {
    if (index >= sql.length()) {
      return index;
    }

    char first = at(index);
    if (first <= ' ') {
      return index + 1;
    }
    // In MySQL, 1--1 is a subtraction. In PostgreSQL, # is an operator.
    if (first == '-' && at(index + 1) == '-' && (isPostgres || at(index + 2) <= ' ') || first == '#' && !isPostgres) {
      return endOfLine(index);
    }
    if (first == '*' && isInExecutableComment && at(index + 1) == '/') {
      isInExecutableComment = false;
      return index + 2;
    }
    return first == '/' && at(index + 1) == '*' ? skipBlockComment(index + 2) : index;
  }

  private int skipBlockComment(int content) {
    // MySQL executes the content of a comment that starts with ! and an optional version. MariaDB also has M!.
    int mark = at(content) == 'M' ? content + 1 : content;
    if (!isPostgres && at(mark) == '!') {
      isInExecutableComment = true;
      int code = mark + 1;
      while (isDigit(at(code))) {
        code++;
      }
      return code;
    }

    int index = content;
    for (int depth = 1; depth > 0 && index < sql.length(); index++) {
      if (at(index) == '*' && at(index + 1) == '/') {
        depth--;
        index++;
      } else if (isPostgres && at(index) == '/' && at(index + 1) == '*') {
        depth++;
        index++;
      }
    }
    return index;
  }

  private int endOfLine(int from) {
    int index = from;
    while (index < sql.length() && at(index) != '\n' && !(isPostgres && at(index) == '\r')) {
      index++;
    }
    return index;
  }

  private int endOfWord() {
    int index = start;
    while (isWordPart(at(index))) {
      index++;
    }
    return index;
  }

  private int endOfQuote(int opening, boolean hasBackslashEscapes) {
    char quote = at(opening);
    for (int index = opening + 1; index < sql.length(); index++) {
      char next = at(index);
      if (next == '\\' && hasBackslashEscapes || next == quote && at(index + 1) == quote) {
        index++;
      } else if (next == quote) {
        return index + 1;
      }
    }
    return sql.length();
  }

  /** Returns the index after the $$ or $tag$ that starts the token, or -1 for a parameter such as $1. */
  private int endOfDollarDelimiter() {
    int index = start + 1;
    while (at(index) != '$' && isWordPart(at(index))) {
      index++;
    }
    return at(index) == '$' && !isDigit(at(start + 1)) ? index + 1 : -1;
  }

  /** A tag has no dollar sign, so a failed comparison ends at the next one at the latest. That keeps this linear. */
  private int endOfDollarQuote(int content) {
    int length = content - start;
    for (int index = content; index < sql.length(); index++) {
      int matched = 0;
      while (matched < length && at(index + matched) == at(start + matched)) {
        matched++;
      }
      if (matched == length) {
        return index + length;
      }
    }
    return sql.length();
  }

  private boolean matches(int from, int to, String lowercase) {
    if (to - from != lowercase.length()) {
      return false;
    }

    for (int index = from; index < to; index++) {
      if (Character.toLowerCase(at(index)) != lowercase.charAt(index - from)) {
        return false;
      }
    }
    return true;
  }

  /** Returns 0 beyond the end. */
  private char at(int index) {
    return index < sql.length() ? sql.charAt(index) : 0;
  }

  private static boolean isDigit(char character) {
    return character >= '0' && character <= '9';
  }

  private static boolean isWordPart(char character) {
    return character >= 0x80 || character == '_' || character == '$' || Character.isLetterOrDigit(character);
  }
}
