package vow.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import vow.Resource;
import vow.TccAction;
import vow.Vow;
import vow.Work;

/** Assertions about TCC actions. */
public final class TccAssertions {
  private static final class Rollback extends RuntimeException {}

  private TccAssertions() {}

  /**
   * Runs the try of an action, rolls its transaction back, and compares the tables. It fails unless the try has changed
   * one of them, and the cancel has restored all. The default is every table of the resource's schema.
   *
   * <pre>{@code
   * TccAction<Integer> reserve = vow.action("stock", "reserve", Integer.class)
   *     .onTry(count -> jdbc.update("UPDATE stock SET quantity = quantity - ?", count))
   *     .onCancel(count -> jdbc.update("UPDATE stock SET quantity = quantity + ?", count))
   *     .register();
   *
   * TccAssertions.assertCancelRevertsTry(vow, reserve, 2);
   * }</pre>
   */
  public static <P> void assertCancelRevertsTry(Vow vow, TccAction<P> action, P payload, String... tables)
      throws SQLException {
    Work<Map<String, List<String>>, SQLException> readRows = () -> readTables(action.resource(), List.of(tables));
    Map<String, List<String>> before = readRows.call();

    try {
      vow.run("cancel-test", () -> {
        action.call(payload);
        assertNotEquals(before, vow.withoutTransaction(readRows), "the try has changed none of the tables");
        throw new Rollback();
      });
    } catch (Rollback expected) {
      Map<String, List<String>> after = readRows.call();
      before.forEach((table, rows) -> assertEquals(rows, after.get(table), "the cancel has not restored " + table));
    }
  }

  /** Returns the sorted rows of each table. */
  private static Map<String, List<String>> readTables(Resource resource, List<String> tables) throws SQLException {
    Map<String, List<String>> contents = new TreeMap<>();
    try (Connection connection = resource.getConnection(); Statement statement = connection.createStatement()) {
      for (String table : tables.isEmpty() ? listTables(connection) : tables) {
        contents.put(table, readRows(statement.executeQuery("select * from " + table)));
      }
    }
    return contents;
  }

  private static List<String> listTables(Connection connection) throws SQLException {
    DatabaseMetaData metadata = connection.getMetaData();
    String quote = metadata.getIdentifierQuoteString();

    List<String> names = new ArrayList<>();
    String[] types = {"TABLE"};
    try (ResultSet rows = metadata.getTables(connection.getCatalog(), connection.getSchema(), "%", types)) {
      while (rows.next()) {
        names.add(rows.getString("TABLE_NAME"));
      }
    }
    return names.stream().filter(name -> !name.startsWith("vow_")).map(name -> quote + name + quote).toList();
  }

  private static List<String> readRows(ResultSet rows) throws SQLException {
    List<String> all = new ArrayList<>();
    while (rows.next()) {
      List<String> values = new ArrayList<>();
      for (int column = 1; column <= rows.getMetaData().getColumnCount(); column++) {
        values.add(rows.getString(column));
      }
      all.add(values.toString());
    }

    all.sort(null);
    return all;
  }
}
