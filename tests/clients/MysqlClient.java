import java.sql.*;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Uses a JDBC driver as DBeaver and other tools do. Argument: the URL of a database without tables. */
class MysqlClient {
  static final String ATTACK = "x'y\\z\" OR 1=1 -- é";

  static void check(Object found, Object expected) {
    if (!String.valueOf(found).equals(String.valueOf(expected))) {
      throw new AssertionError("found " + found + ", expected " + expected);
    }
  }

  /** Returns the selected columns of every row. */
  static String rows(ResultSet rows, String... columns) throws SQLException {
    List<String> found = new ArrayList<>();
    while (rows.next()) {
      List<String> values = new ArrayList<>();
      for (String column : columns) values.add(rows.getString(column));
      found.add(String.join(" ", values));
    }
    return String.join(", ", found);
  }

  static void browse(Connection connection, String database) throws SQLException {
    DatabaseMetaData meta = connection.getMetaData();
    check(rows(meta.getCatalogs(), "TABLE_CAT").contains(database), true);
    check(rows(meta.getTables(database, null, "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE"),
        "author TABLE, book TABLE, old VIEW");
    check(rows(meta.getColumns(database, null, "author", "%"), "COLUMN_NAME", "DATA_TYPE", "COLUMN_SIZE", "IS_NULLABLE"),
        "id 4 10 NO, name 12 20 NO, born 91 10 YES");
    check(rows(meta.getPrimaryKeys(database, null, "book"), "COLUMN_NAME", "KEY_SEQ"), "author 1, n 2");
    check(rows(meta.getImportedKeys(database, null, "book"), "PKTABLE_NAME", "PKCOLUMN_NAME", "FKCOLUMN_NAME", "DELETE_RULE"),
        "author id author 0");
    // Connector/J counts the unique columns of the table, too.
    check(rows(meta.getExportedKeys(database, null, "author"), "FKTABLE_NAME").startsWith("book"), true);
    check(rows(meta.getIndexInfo(database, null, "book", false, true), "INDEX_NAME", "COLUMN_NAME", "NON_UNIQUE")
        .contains("by_title title "), true);
    rows(meta.getTypeInfo(), "TYPE_NAME");
    check(rows(meta.getProcedures(database, null, "%"), "PROCEDURE_NAME"), "");
    check(rows(meta.getFunctions(database, null, "%"), "FUNCTION_NAME"), "");
    rows(meta.getTablePrivileges(database, null, "%"), "TABLE_NAME");
    rows(meta.getSchemas(), "TABLE_SCHEM");
    meta.getSQLKeywords();
  }

  static void query(Connection connection) throws Exception {
    try (PreparedStatement insert = connection.prepareStatement(
        "INSERT INTO author (name, born) VALUES (?, ?)", Statement.RETURN_GENERATED_KEYS)) {
      insert.setString(1, ATTACK);
      insert.setDate(2, Date.valueOf("1929-10-21"));
      check(insert.executeUpdate(), 1);
      check(rows(insert.getGeneratedKeys(), "GENERATED_KEY".equals(insert.getGeneratedKeys().getMetaData().getColumnName(1))
          ? "GENERATED_KEY" : "insert_id"), 1);
      try {
        insert.executeUpdate();
        throw new AssertionError("an error was expected");
      } catch (SQLIntegrityConstraintViolationException error) {
        check(error.getErrorCode(), 1062);
      }
    }
    try (PreparedStatement select = connection.prepareStatement("SELECT * FROM author WHERE name = ? AND id < ?")) {
      select.setString(1, ATTACK);
      select.setLong(2, Long.MAX_VALUE);
      ResultSet found = select.executeQuery();
      check(found.next(), true);
      check(found.getLong("id") + found.getString("name") + found.getDate("born"), 1 + ATTACK + "1929-10-21");
    }
    connection.setAutoCommit(false);
    try (Statement statement = connection.createStatement()) {
      statement.executeUpdate("DELETE FROM author");
      connection.rollback();
      statement.executeUpdate("INSERT INTO author (name) VALUES ('b'), ('c')");
      connection.commit();
      connection.setAutoCommit(true);
      statement.setMaxRows(2);
      check(rows(statement.executeQuery("SELECT id FROM author ORDER BY id"), "id"), "1, 2");
      statement.setMaxRows(0);
      check(rows(statement.executeQuery("SELECT count(*) AS n FROM author"), "n"), "3");
      statement.setQueryTimeout(1);
      statement.executeQuery("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n");
      throw new AssertionError("a timeout was expected");
    } catch (SQLTimeoutException error) {
      check(connection.isValid(120), true);
    }
  }

  public static void main(String[] arguments) throws Exception {
    String url = arguments[0];
    String database = url.replaceAll(".*/|\\?.*", "");
    try (Connection connection = DriverManager.getConnection(url, "anyone", "")) {
      try (Statement statement = connection.createStatement()) {
        statement.execute("CREATE TABLE author (id INTEGER PRIMARY KEY, name VARCHAR(20) NOT NULL UNIQUE, born DATE)");
        statement.execute("CREATE TABLE book (author INT REFERENCES author (id) ON DELETE CASCADE, n INT, title TEXT, "
            + "PRIMARY KEY (author, n))");
        statement.execute("CREATE INDEX by_title ON book (title)");
        statement.execute("CREATE VIEW old AS SELECT * FROM author WHERE born < '1900'");
      }
      browse(connection, database);
      query(connection);
    }
  }
}
