import java.sql.*;

/** Writes, waits for a line, and writes again on the same connection. Argument: a URL with several hosts. */
class MysqlFailover {
  public static void main(String[] args) throws Exception {
    try (Connection connection = DriverManager.getConnection(args[0], "anyone", "");
        Statement statement = connection.createStatement()) {
      statement.execute("CREATE TABLE visit (client TEXT)");
      statement.execute("INSERT INTO visit VALUES ('before')");
      System.out.println("connected");
      System.in.read();
      // A statement fails when its connection is lost, because the driver cannot know whether it ran.
      for (int attempt = 1;; attempt++) {
        try (Statement next = connection.createStatement()) {
          next.execute("INSERT INTO visit VALUES ('after')");
          break;
        } catch (SQLException error) {
          if (attempt == 5) throw error;
        }
      }
      try (Statement next = connection.createStatement(); ResultSet rows = next.executeQuery("SELECT count(*) FROM visit")) {
        rows.next();
        System.out.println(rows.getInt(1) + " rows");
      }
    }
  }
}
