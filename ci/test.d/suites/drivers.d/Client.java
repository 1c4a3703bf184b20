import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.Scanner;
import java.util.function.Predicate;

class Client {
    public static void main(String[] arguments) {
        // EXAMPLE

        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var sql = input.nextLine();
            // Closing the connection can still fail, and each statement must get exactly one answer.
            var answer = "ok";
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                connection.setAutoCommit(false);
                statement.execute(sql);
                System.out.print("committing ");
                connection.commit();
            } catch (SQLException error) {
                var kind = isDisconnect.test(error) ? "disconnect" : error.getErrorCode();
                answer = (kind + " " + error + " " + error.getCause()).replace('\n', ' ');
            }
            System.out.println(answer);
        }
    }
}
