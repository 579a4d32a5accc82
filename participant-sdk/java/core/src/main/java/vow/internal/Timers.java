package vow.internal;

import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Executors whose threads exist only while they have work, and never keep the JVM running. */
public final class Timers {
  private Timers() {}

  public static ScheduledThreadPoolExecutor create(String name, int maxThreads) {
    var executor = new ScheduledThreadPoolExecutor(maxThreads, task -> newThread(name, task));
    executor.setRemoveOnCancelPolicy(true);
    executor.setKeepAliveTime(1, TimeUnit.SECONDS);
    executor.allowCoreThreadTimeOut(true);
    return executor;
  }

  public static Thread newThread(String name, Runnable task) {
    var thread = new Thread(null, task, name, 0, false); // It must not inherit a request's thread-local variables.
    thread.setDaemon(true);
    return thread;
  }
}
