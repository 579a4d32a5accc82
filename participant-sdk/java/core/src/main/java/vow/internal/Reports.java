package vow.internal;

import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;

/**
 * The reports of one session. Those that arise during a request travel together in the next one. A lost report needs no
 * retry, because the coordinator repeats its command.
 */
final class Reports {
  /** A report may have an output of 64 KiB, and a request has at most 1 MiB. */
  private static final int MAX_BATCH_BYTES = 512 << 10;

  private final Coordinator coordinator;
  private final String path;
  private final Queue<ObjectNode> queue = new ConcurrentLinkedQueue<>();
  private final Semaphore sender = new Semaphore(1);

  Reports(Coordinator coordinator, String path) {
    this.coordinator = coordinator;
    this.path = path;
  }

  /** Sends the report on this thread, unless another one is sending. */
  void send(ObjectNode report) {
    queue.add(report);

    // The queue is checked after the release, so that no report is left behind.
    while (!queue.isEmpty() && sender.tryAcquire()) {
      try {
        coordinator.send(Request.post(path, takeBatch()), Deadline.after(CALL_TIMEOUT), response -> true);
      } finally {
        sender.release();
      }
    }
  }

  private ObjectNode takeBatch() {
    ObjectNode body = Json.object();
    ArrayNode batch = body.putArray("reports");

    for (int bytes = 0; bytes < MAX_BATCH_BYTES && !queue.isEmpty(); ) {
      ObjectNode report = queue.remove();
      batch.add(report);
      bytes += Json.format(report).length;
    }
    return body;
  }
}
