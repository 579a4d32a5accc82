package vow.internal;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;

/** A request to the coordinator. It is safe to repeat unchanged. */
public final class Request {
  final String method;
  final String path;
  final ObjectNode body; // null except for POST
  final Duration wait; // for which the node may hold the request
  int attemptsInDoubt;
  volatile boolean hasFailed; // An attempt has had no response.
  Deadline sentAt; // of the latest attempt
  String lastFailure = "no node has responded";

  private Request(String method, String path, ObjectNode body, Duration wait) {
    this.method = method;
    this.path = path;
    this.body = body;
    this.wait = wait;
  }

  public static Request get(String path, Duration wait) {
    return new Request("GET", path, null, wait);
  }

  public static Request delete(String path) {
    return new Request("DELETE", path, null, Duration.ZERO);
  }

  public static Request post(String path, ObjectNode body) {
    long waitMillis = body.path("wait_finished_ms").asLong() + body.path("wait_ms").asLong();
    return new Request("POST", path, body, Duration.ofMillis(waitMillis));
  }

  public static Request post(String xid, String action, ObjectNode body) {
    return post("/v1/transactions/" + xid + "/" + action, body);
  }

  public static Request outcome(String xid) {
    return get("/v1/transactions/" + xid + "/outcome", Duration.ZERO);
  }

  /** Returns whether an attempt may have taken effect without a response that says so. */
  public boolean isInDoubt() {
    return attemptsInDoubt > 0;
  }

  /** Returns the time at which the latest attempt began. */
  public Deadline sentAt() {
    return sentAt;
  }

  /** Describes the latest failed attempt. */
  public String lastFailure() {
    return lastFailure;
  }
}
