// Runs a script of the value tests; see values/script.ts.
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.HexFormat;

public class MysqlValues {
  static final HexFormat HEX = HexFormat.of();

  static Object decode(String text) {
    var content = text.substring(text.indexOf(':') + 1);
    return switch (text.substring(0, text.indexOf(':'))) {
      case "integer" -> Long.valueOf(content);
      case "real" -> Double.longBitsToDouble(HexFormat.fromHexDigitsToLong(content));
      case "text" -> new String(HEX.parseHex(content), StandardCharsets.UTF_8);
      case "blob" -> HEX.parseHex(content);
      case "boolean" -> Boolean.valueOf(content);
      default -> null;
    };
  }

  static String encode(Object value) throws SQLException {
    if (value instanceof Double real) return "real:" + HEX.toHexDigits(Double.doubleToRawLongBits(real));
    if (value instanceof Number) return "integer:" + value;
    if (value instanceof String text) return "text:" + HEX.formatHex(text.getBytes(StandardCharsets.UTF_8));
    if (value instanceof byte[] bytes) return "blob:" + HEX.formatHex(bytes);
    if (value instanceof java.sql.Blob blob) return encode(blob.length() == 0 ? new byte[0] : blob.getBytes(1, (int) blob.length()));
    if (value instanceof Boolean) return "boolean:" + value;
    return value == null ? "null:" : value.getClass().getName();
  }

  static String run(Connection db, String[] fields) throws SQLException {
    switch (fields[0]) {
      case "commit" -> db.commit();
      case "rollback" -> db.rollback();
      case "execute", "query" -> {
        try (var statement = db.prepareStatement(fields[1])) {
          for (int at = 2; at < fields.length; at++) statement.setObject(at - 1, decode(fields[at]));
          if (!statement.execute()) return "ok";
          var rows = statement.getResultSet();
          return rows.next() ? encode(rows.getObject(1)) : "no rows";
        }
      }
    }
    db.setAutoCommit(!fields[0].equals("begin"));
    return "ok";
  }

  public static void main(String[] args) throws Exception {
    try (var db = DriverManager.getConnection(args[1], "root", "")) {
      for (var line : Files.readAllLines(Path.of(args[0]))) {
        try {
          System.out.println(run(db, line.split("\t")));
        } catch (SQLException error) {
          System.out.println("error: " + error.getMessage().replace('\n', ' '));
        }
      }
    }
  }
}
