package org.slf4j.impl;

import java.io.FileNotFoundException;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Proxy;
import java.time.Instant;
import java.util.Arrays;
import java.util.Locale;
import java.util.Set;
import org.slf4j.ILoggerFactory;
import org.slf4j.Logger;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MessageFormatter;

/** Appends the log of Kafka Streams, from INFO on, to the file that the system property log.file names. */
public final class StaticLoggerBinder {
  private static final StaticLoggerBinder SINGLETON = new StaticLoggerBinder();
  private static final Set<String> LEVELS = Set.of("info", "warn", "error");
  private static final Set<String> ENABLED = Set.of("isInfoEnabled", "isWarnEnabled", "isErrorEnabled");
  private final PrintStream out = open(System.getProperty("log.file"));

  public static StaticLoggerBinder getSingleton() {
    return SINGLETON;
  }

  public String getLoggerFactoryClassStr() {
    return StaticLoggerBinder.class.getName();
  }

  public ILoggerFactory getLoggerFactory() {
    return name -> (Logger) Proxy.newProxyInstance(
        Logger.class.getClassLoader(), new Class<?>[] {Logger.class}, (logger, method, args) -> {
          // Each new client lists all its settings.
          if (LEVELS.contains(method.getName()) && !name.endsWith("Config")) write(method.getName(), args);
          return method.getReturnType() == boolean.class ? ENABLED.contains(method.getName()) : null;
        });
  }

  private void write(String level, Object[] args) {
    Object[] values =
        args.length == 2 && args[1] instanceof Object[] all ? all : Arrays.copyOfRange(args, 1, args.length);
    FormattingTuple line = MessageFormatter.arrayFormat(String.valueOf(args[0]), values);
    String cause = line.getThrowable() == null ? "" : " <- " + line.getThrowable();
    String text = (line.getMessage() + cause).replaceAll("\\s+", " ");
    out.println(Instant.now() + " " + level.toUpperCase(Locale.ROOT) + " " + text);
  }

  private static PrintStream open(String file) {
    try {
      return new PrintStream(file == null ? OutputStream.nullOutputStream() : new FileOutputStream(file, true));
    } catch (FileNotFoundException error) {
      throw new IllegalArgumentException(error);
    }
  }
}
