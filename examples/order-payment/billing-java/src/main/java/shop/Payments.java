package shop;

import java.net.http.HttpClient;
import java.time.Duration;
import java.util.Map;
import org.apache.seata.core.context.RootContext;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.MediaType;
import org.springframework.http.client.BufferingClientHttpRequestFactory;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.stereotype.Component;
import org.springframework.web.client.RestClient;
import org.springframework.web.server.ResponseStatusException;

/** The client of the payments service. It never retries, because a repeated request would be a second charge. */
@Component
public class Payments {
  private final RestClient client;

  Payments(@Value("${shop.payments}") String url) {
    var requests = new JdkClientHttpRequestFactory(HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build());
    requests.setReadTimeout(Duration.ofSeconds(10));
    client = RestClient.builder().baseUrl(url).requestFactory(new BufferingClientHttpRequestFactory(requests)).build();
  }

  /** Charges the customer in the current global transaction. Any status but 2xx throws, and so fails the order. */
  void charge(String customer, long cents) {
    client.post()
        .uri("/charges")
        .header(RootContext.KEY_XID, RootContext.getXID())
        .contentType(MediaType.APPLICATION_JSON)
        .body(Map.of("owner", customer, "amount", cents))
        .retrieve()
        .onStatus(status -> !status.is2xxSuccessful(), (request, response) -> {
          throw new ResponseStatusException(response.getStatusCode(), "the payment failed");
        })
        .toBodilessEntity();
  }
}
