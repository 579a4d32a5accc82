package vow.database;

import java.util.List;
import java.util.Locale;
import vow.internal.Errors;

/**
 * The check for statements that would end a branch, or that rely on its immediate commit. It accepts what it cannot
 * see, such as the body of a function, because the marker of a branch still detects a hidden commit.
 */
public final class SqlText {
  private static final List<String> POSTGRES_LOCKS =
      List.of("pg_advisory_lock", "pg_advisory_lock_shared", "pg_try_advisory_lock", "pg_try_advisory_lock_shared");
  private static final List<String> MYSQL_LOCKS = List.of("get_lock");

  /** The keywords of a statement that begins or ends a transaction, and a function that locks for the session. */
  record Findings(String control, String sessionLock) {}

  private final SqlTokens tokens;
  private final boolean isPostgres;
  private String sessionLock;
  /** In the body of a function that PostgreSQL opens with BEGIN ATOMIC, END closes that body. */
  private boolean isInBody;

  private SqlText(CharSequence sql, boolean isPostgres) {
    this.tokens = new SqlTokens(sql, isPostgres);
    this.isPostgres = isPostgres;
  }

  /** Throws if the statement is not allowed in a branch of the database. */
  public static void check(Database database, String sql) {
    Findings findings = scan(sql, database.isPostgres());
    if (findings.control() != null) {
      throw Errors.BAD_OPTIONS.with(
          "cannot run " + findings.control().toUpperCase(Locale.ROOT) + " on " + database.name() + " in a transaction",
          "remove the statement; Vow commits or rolls back the work");
    }
    if (findings.sessionLock() != null) {
      throw Errors.SESSION_LOCK.with(findings.sessionLock(), database.name());
    }
  }

  /** Reads the text up to its first transaction control. A finding that is absent is null. */
  static Findings scan(CharSequence sql, boolean isPostgres) {
    var text = new SqlText(sql, isPostgres);
    String control = null;
    while (control == null && !text.tokens.isAtEnd()) {
      control = text.readControl();
      text.readRestOfStatement();
    }
    return new Findings(control, text.sessionLock);
  }

  /** Reads the first words of a statement, and returns them if they control the transaction. */
  private String readControl() {
    if (tokens.accept("commit")) {
      return "commit";
    }
    if (tokens.accept("start")) {
      return tokens.is("transaction") ? "start transaction" : null;
    }
    if (tokens.accept("rollback")) {
      acceptNoiseWord();
      return tokens.is("to") ? null : "rollback";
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
    tokens.advance();
  }
}
