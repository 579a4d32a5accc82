package vow.spring.web;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpRequest;
import org.springframework.http.HttpStatusCode;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import vow.Call;
import vow.Transaction;
import vow.Vow;
import vow.spring.EscapeGuard;

/**
 * Makes the requests of a {@code RestClient} or {@code RestTemplate} a part of the thread's transaction. The starter
 * adds this bean to the clients that are beans or come from Spring Boot's builders. Add it to any other client
 * yourself.
 *
 * <pre>{@code
 * RestClient payments = RestClient.builder().requestInterceptor(vowInterceptor).build();
 * }</pre>
 */
public final class VowInterceptor implements ClientHttpRequestInterceptor {
  private final Vow vow;
  private final EscapeGuard guard;

  VowInterceptor(Vow vow, EscapeGuard guard) {
    this.vow = vow;
    this.guard = guard;
  }

  @Override
  public ClientHttpResponse intercept(HttpRequest request, byte[] body, ClientHttpRequestExecution execution)
      throws IOException {
    Call call = begin(transactionOf(request.getURI()), request.getURI());
    if (call == null) {
      return execution.execute(request, body);
    }

    if (request.getHeaders().getFirst(Call.XID_HEADER) != null) {
      request.getHeaders().put(Call.XID_HEADER, new ArrayList<>()); // Spring 6 and 7 have no remove() in common.
    }
    call.headers().forEach(request.getHeaders()::set);
    ClientHttpResponse response = null;
    try {
      response = execution.execute(request, body);
      return complete(call, response);
    } catch (IOException | RuntimeException error) {
      if (response != null) {
        response.close();
      }
      throw call.fail(error);
    }
  }

  /** Returns the transaction of a request from this thread, or null. */
  Transaction transactionOf(URI uri) {
    return guard.transactionOfCall(vow, uri);
  }

  /** Returns the call, or null for a request outside the transaction, which may be null too. */
  static Call begin(Transaction transaction, URI uri) {
    return transaction == null ? null : transaction.call(uri);
  }

  void addTo(RestClient.Builder builder) {
    builder.requestInterceptors(this::putFirst);
  }

  void addTo(RestTemplate template) {
    List<ClientHttpRequestInterceptor> interceptors = new ArrayList<>(template.getInterceptors());
    putFirst(interceptors);
    template.setInterceptors(interceptors);
  }

  static boolean isProblem(int status, String contentType) {
    return status >= 400 && contentType != null && contentType.startsWith(Call.PROBLEM_TYPE);
  }

  /** A load balancer's interceptor replaces the name of the service with an address. */
  private void putFirst(List<ClientHttpRequestInterceptor> interceptors) {
    interceptors.remove(this);
    interceptors.add(0, this);
  }

  private static ClientHttpResponse complete(Call call, ClientHttpResponse response) throws IOException {
    int status = response.getStatusCode().value();
    HttpHeaders headers = response.getHeaders();
    byte[] problem =
        isProblem(status, headers.getFirst(HttpHeaders.CONTENT_TYPE)) ? response.getBody().readAllBytes() : null;

    call.complete(status, name -> joined(headers.getValuesAsList(name)), problem);
    return problem == null ? response : new ResponseWithBody(response, new ByteArrayInputStream(problem));
  }

  /** Joins the values of a repeated header, as HTTP defines it. Ignoring any of them could hide a branch or a failure. */
  static String joined(Collection<String> values) {
    return values == null || values.isEmpty() ? null : String.join(",", values);
  }

  /** A response whose body has already been read. */
  private record ResponseWithBody(ClientHttpResponse original, InputStream getBody) implements ClientHttpResponse {
    @Override
    public HttpStatusCode getStatusCode() throws IOException {
      return original.getStatusCode();
    }

    @Override
    public String getStatusText() throws IOException {
      return original.getStatusText();
    }

    @Override
    public HttpHeaders getHeaders() {
      return original.getHeaders();
    }

    @Override
    public void close() {
      original.close();
    }
  }
}
