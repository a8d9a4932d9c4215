import java.sql.DriverManager;

/** Calls a procedure with the given input, both as a prepared statement and as plain SQL. */
public class MysqlCall {
  public static void main(String[] arguments) throws Exception {
    try (
      var connection = DriverManager.getConnection(arguments[0], "anyone", "");
      var prepared = connection.prepareStatement("CALL orders_buy(?)");
      var plain = connection.createStatement()
    ) {
      prepared.setString(1, arguments[1]);
      try (var rows = prepared.executeQuery()) {
        rows.next();
        System.out.println(rows.getString("result"));
      }
      if (!plain.execute("CALL orders.buy('" + arguments[1] + "')")) throw new Exception("no rows");
      try (var rows = plain.getResultSet()) {
        rows.next();
        System.out.println(rows.getString(1));
      }
      if (plain.getMoreResults() || plain.getUpdateCount() != 0) throw new Exception("the end is missing");
    }
  }
}
