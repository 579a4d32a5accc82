package vow.database;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import vow.internal.Errors;

/**
 * The scanner of the application's SQL. It finds statements that would end a branch or rely on its immediate commit,
 * and tells reads from writes. It accepts what it cannot see, such as the body of a function, because the marker of a
 * branch still detects a hidden commit, and the server a hidden write.
 */
public final class SqlText {
  private static final List<String> POSTGRES_LOCKS =
      List.of("pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock", "pg_try_advisory_lock_shared");
  private static final List<String> MYSQL_LOCKS = List.of("get_lock");
  private static final List<String> QUERIES = List.of("select", "with", "show");
  /** In a query, these belong to a write or to FOR UPDATE. An insert or a merge has INTO. */
  private static final List<String> WRITING_WORDS = List.of("into", "update", "delete");
  /** In MySQL, these commit the open transaction, unless they concern a temporary table. */
  private static final List<String> COMMITTING = List.of("alter", "check", "create", "drop", "flush", "grant", "lock",
      "optimize", "rename", "repair", "revoke", "truncate");
  private static final List<String> ANALYZED_TABLES = List.of("table", "tables", "local", "no_write_to_binlog");
  private static final Pattern EXECUTABLE_COMMENT = Pattern.compile("/\\*[Mm]?!");
  private static final Pattern UNCERTAIN_BOUNDARY = Pattern.compile("(?i)\\\\['\"]|--\\x7f|[0-9.](for|lock)\\b");
  private static final Pattern WRITE_OR_LOCK = Pattern.compile("(?i)\\b(update|delete|share)\\b");

  /** A statement on a savepoint. Its name is a string, or the object of JDBC. */
  public record SavepointCommand(Kind kind, Object name) {
    public enum Kind { SET, RELEASE, ROLLBACK }
  }

  /**
   * The result of a scan.
   *
   * @param control the keywords of a statement that begins or ends a transaction, or null
   * @param sessionLock a function that locks for the session, or null
   * @param isRead true if the text has only queries without a locking clause, and statements on savepoints
   * @param commitsImplicitly true if the text has a statement before which MySQL commits a local transaction
   */
  public record Findings(CharSequence sql, String control, String sessionLock, boolean isRead, boolean commitsImplicitly,
      List<SavepointCommand> savepoints) {
    /** Throws if the text is not allowed in a branch of the database. */
    public void requireAllowed(Database database) {
      if (control != null) {
        throw Errors.BAD_OPTIONS.with(
            "cannot run " + control.toUpperCase(Locale.ROOT) + " on " + database.name() + " in a transaction",
            "remove the statement; Vow commits or rolls back the work");
      }
      if (sessionLock != null) {
        throw Errors.SESSION_LOCK.with(sessionLock, database.name());
      }
    }

    /** Returns true if MySQL may run a part that the scanner skips. That depends on its version and its sql_mode. */
    public boolean isAmbiguous() {
      return EXECUTABLE_COMMENT.matcher(sql).find()
          || UNCERTAIN_BOUNDARY.matcher(sql).find() && WRITE_OR_LOCK.matcher(sql).find();
    }
  }

  private final SqlTokens tokens;
  private final boolean isPostgres;
  private final List<SavepointCommand> savepoints = new ArrayList<>();
  private String sessionLock;
  private boolean isRead = true;
  private boolean commitsImplicitly;
  /** In the body of a function that PostgreSQL opens with BEGIN ATOMIC, END closes that body. */
  private boolean isInBody;

  private SqlText(CharSequence sql, boolean isPostgres) {
    this.tokens = new SqlTokens(sql, isPostgres);
    this.isPostgres = isPostgres;
  }

  /** Scans the text in the dialect of a database that has had a branch. */
  public static Findings scan(Database database, String sql) {
    return scan(sql, database.isPostgres());
  }

  /** Reads the text up to its first transaction control. */
  static Findings scan(CharSequence sql, boolean isPostgres) {
    var text = new SqlText(sql, isPostgres);
    String control = null;
    while (control == null && !text.tokens.isAtEnd()) {
      control = text.readStart();
      text.readRestOfStatement();
    }
    boolean isRead = text.isRead && control == null;
    return new Findings(sql, control, text.sessionLock, isRead, text.commitsImplicitly, text.savepoints);
  }

  /** Reads the first words of a statement, and returns them if they control the transaction. */
  private String readStart() {
    if (tokens.accept("savepoint")) {
      savepoints.add(new SavepointCommand(SavepointCommand.Kind.SET, tokens.name()));
      return null;
    }
    if (tokens.accept("release")) {
      readSavepointName(SavepointCommand.Kind.RELEASE);
      return null;
    }
    if (tokens.accept("rollback")) {
      acceptNoiseWord();
      if (!tokens.accept("to")) {
        return "rollback";
      }
      readSavepointName(SavepointCommand.Kind.ROLLBACK);
      return null;
    }

    while (tokens.is("(")) {
      tokens.advance();
    }
    isRead &= tokens.isAtEnd() || tokens.is(";") || isAnyOf(QUERIES);
    return readControl();
  }

  private void readSavepointName(SavepointCommand.Kind kind) {
    tokens.accept("savepoint");
    savepoints.add(new SavepointCommand(kind, tokens.name()));
  }

  private String readControl() {
    if (tokens.accept("commit")) {
      return "commit";
    }
    if (tokens.accept("start")) {
      return tokens.is("transaction") ? "start transaction" : null;
    }
    return isPostgres ? readPostgresControl() : readMysqlControl();
  }

  private String readPostgresControl() {
    if (tokens.accept("end")) {
      boolean closesBody = isInBody;
      isInBody = false;
      return closesBody ? null : "end";
    }
    if (tokens.accept("prepare")) { // A prepared statement may have the name "transaction".
      return tokens.accept("transaction") && tokens.isLiteral() ? "prepare transaction" : null;
    }
    if (tokens.accept("abort")) {
      return "abort";
    }
    return tokens.accept("begin") ? "begin" : null;
  }

  private String readMysqlControl() {
    if (tokens.accept("analyze")) { // MariaDB also analyzes queries.
      commitsImplicitly |= isAnyOf(ANALYZED_TABLES);
      return null;
    }
    if (isAnyOf(COMMITTING)) {
      tokens.advance();
      commitsImplicitly |= !tokens.is("temporary");
      return null;
    }

    if (tokens.accept("begin")) { // With any other continuation, it opens a compound statement.
      acceptNoiseWord();
      return tokens.isAtEnd() || tokens.is(";") ? "begin" : null;
    }
    return tokens.accept("xa") ? "xa" : null;
  }

  private void acceptNoiseWord() {
    if (!tokens.accept("work")) {
      tokens.accept("transaction");
    }
  }

  /** Moves to the start of the next statement, which may be the first one of a function's body. */
  private void readRestOfStatement() {
    boolean mayHaveBody = isPostgres && tokens.is("create");
    while (!tokens.isAtEnd() && !tokens.accept(";")) {
      if (!mayHaveBody || !tokens.accept("begin")) {
        readToken();
      } else if (tokens.accept("atomic")) {
        isInBody = true;
        return;
      }
    }
  }

  private void readToken() {
    for (String function : isPostgres ? POSTGRES_LOCKS : MYSQL_LOCKS) {
      if (tokens.isName(function)) {
        tokens.advance();
        if (sessionLock == null && tokens.is("(")) {
          sessionLock = function;
        }
        return;
      }
    }

    if (tokens.accept("for")) {
      isRead &= !tokens.is("share") && !tokens.is("key");
    } else if (tokens.accept("lock")) { // LOCK IN SHARE MODE
      isRead &= !tokens.is("in");
    } else {
      isRead = isRead && !isAnyOf(WRITING_WORDS);
      tokens.advance();
    }
  }

  private boolean isAnyOf(List<String> keywords) {
    for (String keyword : keywords) {
      if (tokens.is(keyword)) {
        return true;
      }
    }
    return false;
  }
}
