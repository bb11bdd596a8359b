package org.slf4j.impl;

import java.lang.reflect.Proxy;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.slf4j.ILoggerFactory;
import org.slf4j.Logger;

/**
 * Prints "answer API ERROR" for each error code that a broker sends to any client of this process, once for each pair.
 * Clients retry most errors silently, but their NetworkClient passes every response to its logger, which is this class.
 */
public final class StaticLoggerBinder {
  private static final StaticLoggerBinder SINGLETON = new StaticLoggerBinder();
  private static final Set<String> printed = ConcurrentHashMap.newKeySet();

  public static StaticLoggerBinder getSingleton() {
    return SINGLETON;
  }

  public String getLoggerFactoryClassStr() {
    return StaticLoggerBinder.class.getName();
  }

  public ILoggerFactory getLoggerFactory() {
    return name -> (Logger) Proxy.newProxyInstance(
        Logger.class.getClassLoader(), new Class<?>[] {Logger.class}, (logger, method, args) -> {
          if (method.getName().equals("isDebugEnabled")) return name.endsWith(".NetworkClient");
          if (method.getName().equals("debug") && args[args.length - 1] instanceof Object[] values) record(values);
          return method.getReturnType() == boolean.class ? false : null;
        });
  }

  private static void record(Object[] values) {
    if (values.length == 0 || !(values[values.length - 1] instanceof AbstractResponse response)) return;
    response.errorCounts().forEach((error, count) -> {
      String line = "answer\t" + response.apiKey() + "\t" + error;
      if (error != Errors.NONE && count > 0 && printed.add(line)) System.out.println(line);
    });
  }
}
