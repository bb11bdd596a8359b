import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import org.slf4j.LoggerFactory;

/**
 * Runs programs one after the other in this JVM, whose start takes longer than most of them: Apache Kafka's
 * command-line tools, and those of test/interop/clients/java. A line of standard input is a main class and its
 * arguments, with tabs between; for a program that has a jar, the class is followed by "@" and the path of the jar. A
 * line of the answer is "answer", the exit code, and in Base64 what the program wrote to standard output and to
 * standard error. Ends with standard input. A first word "input=" has in Base64 what the program reads from its own
 * standard input. Works with every client from 0.8.2 on.
 */
public final class Programs {
  /** Where Apache Kafka's tools end the process, by the version. */
  private static final String EXIT = "org.apache.kafka.common.utils.internals.Exit";

  /** In the place of the end of the process. */
  private static final class Exited extends Error {
    Exited() {
      super(null, null, false, false);
    }
  }

  /** Of the program that runs: the code that it ended with, if it did. */
  private static Integer exitCode;
  private static ByteArrayOutputStream out;
  private static ByteArrayOutputStream err;
  private static byte[] outAtExit;
  private static byte[] errAtExit;
  /** What a tool does when its process ends: a producer sends what it has. */
  private static final List<Runnable> hooks = new ArrayList<>();

  private static void end(int code) {
    if (exitCode != null) return;
    exitCode = code;
    outAtExit = out.toByteArray();
    errAtExit = err.toByteArray();
  }

  /** A tool may take the error for its own and go on: what it says after its end does not count. */
  private static void interceptExits() throws Exception {
    Class<?> exit;
    try {
      exit = Class.forName(EXIT);
    } catch (ClassNotFoundException client) {
      return;
    }
    Class<?> procedure = Class.forName(EXIT + "$Procedure");
    Object end = Proxy.newProxyInstance(procedure.getClassLoader(), new Class<?>[] {procedure}, (self, method, args) -> {
      end((Integer) args[0]);
      throw new Exited();
    });
    exit.getMethod("setExitProcedure", procedure).invoke(null, end);
    exit.getMethod("setHaltProcedure", procedure).invoke(null, end);
    Class<?> adder = Class.forName(EXIT + "$ShutdownHookAdder");
    Object add = Proxy.newProxyInstance(adder.getClassLoader(), new Class<?>[] {adder}, (self, method, args) -> {
      hooks.add((Runnable) args[1]);
      return null;
    });
    exit.getMethod("setShutdownHookAdder", adder).invoke(null, add);
  }

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    interceptExits();
    // Whatever the logging says of itself at its start belongs to no program.
    LoggerFactory.getLogger(Programs.class);
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      String[] words = line.split("\t", -1);
      byte[] input = new byte[0];
      if (words[0].startsWith("input=")) {
        input = Base64.getDecoder().decode(words[0].substring("input=".length()));
        words = Arrays.copyOfRange(words, 1, words.length);
      }
      System.setIn(new ByteArrayInputStream(input));
      exitCode = null;
      out = new ByteArrayOutputStream();
      err = new ByteArrayOutputStream();
      System.setOut(new PrintStream(out, true, "UTF-8"));
      System.setErr(new PrintStream(err, true, "UTF-8"));
      run(words[0], Arrays.copyOfRange(words, 1, words.length));
      answers.println("answer\t" + exitCode + "\t" + encode(outAtExit) + "\t" + encode(errAtExit));
      answers.flush();
    }
  }

  private static void run(String program, String[] args) throws Exception {
    try {
      mainClass(program).getMethod("main", String[].class).invoke(null, (Object) args);
      runHooks();
      end(0);
    } catch (InvocationTargetException failure) {
      if (exitCode == null) failure.getCause().printStackTrace();
      runHooks();
      end(1);
    }
  }

  private static void runHooks() {
    for (Runnable hook : hooks) {
      try {
        hook.run();
      } catch (RuntimeException | Exited failure) {
        failure.printStackTrace();
      }
    }
    hooks.clear();
  }

  /** A program with a jar is loaded anew each time: it finds its static fields as at the start of a process. */
  private static Class<?> mainClass(String program) throws Exception {
    int at = program.indexOf('@');
    if (at < 0) return Class.forName(program);
    URL jar = new File(program.substring(at + 1)).toURI().toURL();
    return new URLClassLoader(new URL[] {jar}, Programs.class.getClassLoader()).loadClass(program.substring(0, at));
  }

  private static String encode(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }
}
