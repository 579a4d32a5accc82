package vow.internal;

import java.util.Comparator;
import java.util.HashSet;
import java.util.PriorityQueue;
import java.util.Set;

/** The requests of registered transactions that this process has served, each until its deadline. */
public final class ServedPaths {
  private record Entry(String key, Deadline deadline) {}

  private final Set<String> keys = new HashSet<>();
  private final PriorityQueue<Entry> byDeadline =
      new PriorityQueue<>(Comparator.comparingLong(entry -> entry.deadline().nanoTime()));

  /** Returns false if an earlier request has had this xid and path. */
  public synchronized boolean claim(String xid, String path, Deadline deadline) {
    while (!byDeadline.isEmpty() && byDeadline.peek().deadline().hasPassed()) {
      keys.remove(byDeadline.poll().key());
    }

    String key = xid + path;
    return keys.add(key) && byDeadline.add(new Entry(key, deadline));
  }
}
