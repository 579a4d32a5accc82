package vow.spring.web;

import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.WriteListener;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.PrintWriter;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import vow.Call;
import vow.Vow;
import vow.VowException;
import vow.internal.Errors;

/** A response that reaches the caller only after the vote, which can still replace it. */
final class BufferedResponse extends HttpServletResponseWrapper {
  /** A handler that passes on another service's response copies these, but only the SDK may send them. */
  private static final Set<String> PROTOCOL_HEADERS =
      Set.of(Call.BRANCHES_HEADER, Call.RESOURCES_HEADER, Call.FAILED_HEADER);

  private final Vow vow;
  private final long maxBytes;
  private final ByteArrayOutputStream body = new ByteArrayOutputStream();
  private final Map<String, String> relayedHeaders = new HashMap<>();
  private PrintWriter writer;

  /** After sendError(), the container would ignore further headers. */
  private boolean isError;
  private String errorMessage;

  BufferedResponse(HttpServletResponse response, Vow vow, long maxBytes) {
    super(response);
    this.vow = vow;
    this.maxBytes = maxBytes;
  }

  byte[] body() {
    return body.toByteArray();
  }

  /** Returns the value that the handler has set, or null. */
  String handlersHeader(String name) {
    if (isProtocolHeader(name)) {
      return relayedHeaders.get(name.toLowerCase(Locale.ROOT));
    }
    return name.equalsIgnoreCase("Content-Type") ? getContentType() : getHeader(name);
  }

  void replace(int status, String contentType, byte[] content) {
    reset();
    setStatus(status);
    setContentType(contentType);
    body.writeBytes(content);
  }

  /** Adopts the response of another instance. Its headers replace those that the same filters have set here. */
  void adopt(int status, List<Map.Entry<String, String>> headers, byte[] content) {
    setStatus(status);
    body.writeBytes(content);

    Set<String> seen = new HashSet<>();
    for (Map.Entry<String, String> header : headers) {
      if (seen.add(header.getKey().toLowerCase(Locale.ROOT))) {
        super.setHeader(header.getKey(), header.getValue());
      } else {
        super.addHeader(header.getKey(), header.getValue());
      }
    }
  }

  /** Passes the response on to the container. */
  void send() throws IOException {
    if (isError) {
      super.sendError(getStatus(), errorMessage);
    } else if (body.size() > 0) {
      body.writeTo(super.getOutputStream());
    }
  }

  @Override
  public ServletOutputStream getOutputStream() {
    return new Output();
  }

  @Override
  public PrintWriter getWriter() throws IOException {
    if (writer == null) {
      setCharacterEncoding(getCharacterEncoding()); // as the container does, for the header Content-Type
      writer = new PrintWriter(new OutputStreamWriter(new Output(), getCharacterEncoding()));
    }
    return writer;
  }

  @Override
  public void flushBuffer() {
    if (writer != null) {
      writer.flush();
    }
  }

  @Override
  public void resetBuffer() {
    flushBuffer();
    body.reset();
  }

  @Override
  public void reset() {
    super.reset();
    writer = null;
    isError = false;
    body.reset();
  }

  @Override
  public void sendError(int status) {
    sendError(status, null);
  }

  @Override
  public void sendError(int status, String message) {
    resetBuffer();
    setStatus(status);
    isError = true;
    errorMessage = message;
  }

  @Override
  public void sendRedirect(String location) {
    resetBuffer();
    setStatus(SC_FOUND);
    setHeader("Location", location);
  }

  @Override
  public void setHeader(String name, String value) {
    if (isProtocolHeader(name)) {
      relayedHeaders.put(name.toLowerCase(Locale.ROOT), value);
    } else {
      super.setHeader(name, value);
    }
  }

  @Override
  public void addHeader(String name, String value) {
    if (isProtocolHeader(name) && value != null) {
      relayedHeaders.merge(name.toLowerCase(Locale.ROOT), value, (first, second) -> first + "," + second);
    } else {
      super.addHeader(name, value);
    }
  }

  private static boolean isProtocolHeader(String name) {
    return name != null && PROTOCOL_HEADERS.contains(name.toLowerCase(Locale.ROOT));
  }

  private final class Output extends ServletOutputStream {
    @Override
    public void write(int next) {
      write(new byte[] {(byte) next}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) {
      if ((long) body.size() + length > maxBytes) {
        VowException error = Errors.BODY_TOO_LARGE.with("the request", maxBytes);
        throw vow.current().map(transaction -> transaction.fail(error)).orElse(error);
      }
      body.write(bytes, offset, length);
    }

    @Override
    public boolean isReady() {
      return true;
    }

    @Override
    public void setWriteListener(WriteListener listener) {
      throw new IllegalStateException("the request is not asynchronous");
    }
  }
}
