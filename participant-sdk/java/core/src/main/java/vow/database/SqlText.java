package vow.database;

import static java.util.regex.Pattern.CASE_INSENSITIVE;
import static java.util.regex.Pattern.DOTALL;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import vow.internal.Errors;

/** The check for statements that would end a branch, or that rely on its immediate commit. */
public final class SqlText {
  private static final String COMMENTS = "--[^\\n]*+|/\\*.*?\\*/";
  private static final Pattern POSTGRES_LITERALS = Pattern.compile(
      COMMENTS + "|\\b[eE]'(?:[^'\\\\]++|\\\\.|'')*+'|'[^']*+'|\"[^\"]*+\"|(\\$(?:[A-Za-z_]\\w*+)?\\$).*?\\1", DOTALL);
  private static final Pattern MYSQL_LITERALS = Pattern.compile(
      COMMENTS + "|#[^\\n]*+|'(?:[^'\\\\]++|\\\\.)*+'|\"(?:[^\"\\\\]++|\\\\.)*+\"|`[^`]*+`", DOTALL);

  private static final Pattern ORDINARY_START =
      Pattern.compile("\\s*+(?:select|insert|update|delete|with)\\b", CASE_INSENSITIVE);
  private static final Pattern TRANSACTION_CONTROL = Pattern.compile("(?:^|;)\\s*+(begin|commit|end|abort|xa"
      + "|(?:start|prepare)\\s+transaction|rollback(?!(?:\\s+work|\\s+transaction)?\\s+to\\b))\\b", CASE_INSENSITIVE);
  private static final Pattern SESSION_LOCK =
      Pattern.compile("\\b(pg_(?:try_)?advisory_lock(?:_shared)?|get_lock)\\s*\\(", CASE_INSENSITIVE);

  private SqlText() {}

  /** Throws if the statement is not allowed in a branch of the database. */
  public static void check(Database database, String sql) {
    if (isOrdinary(sql)) {
      return;
    }

    String code = (database.isPostgres() ? POSTGRES_LITERALS : MYSQL_LITERALS).matcher(sql).replaceAll(" ");
    Matcher control = TRANSACTION_CONTROL.matcher(code);
    if (control.find()) {
      throw Errors.BAD_OPTIONS.with("cannot run " + control.group(1) + " on " + database.name() + " in a transaction",
          "remove the statement; Vow commits or rolls back the work");
    }

    Matcher lock = SESSION_LOCK.matcher(code);
    if (lock.find()) {
      throw Errors.SESSION_LOCK.with(lock.group(1), database.name());
    }
  }

  /** A cheap filter that passes most statements. */
  private static boolean isOrdinary(String sql) {
    for (int index = sql.indexOf('_'); index >= 0; index = sql.indexOf('_', index + 1)) {
      if (sql.regionMatches(true, index, "_lock", 0, 5)) {
        return false;
      }
    }
    return sql.indexOf(';') < 0 && ORDINARY_START.matcher(sql).lookingAt();
  }
}
