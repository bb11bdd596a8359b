import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/**
 * Reads lines "principal TAB rule TAB rule ...", and prints for each "user NAME", "no user" or "bad rule", as Apache
 * Kafka judges it. The argument is the default realm.
 */
public final class UserNames {
  public static void main(String[] args) {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    input.lines().forEach(line -> System.out.println(judge(args[0], line.split("\t"))));
  }

  private static String judge(String defaultRealm, String[] fields) {
    KerberosShortNamer namer;
    try {
      namer = KerberosShortNamer.fromUnparsedRules(defaultRealm, Arrays.asList(fields).subList(1, fields.length));
    } catch (RuntimeException error) {
      return "bad rule";
    }
    try {
      return "user " + namer.shortName(KerberosName.parse(fields[0]));
    } catch (Exception error) {
      return "no user";
    }
  }
}
