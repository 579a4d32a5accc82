package vow;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.URI;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import vow.internal.Hosts;

class HostsTest {
  @ParameterizedTest
  @CsvSource({
    "payments, http://PAYMENTS:8080/a, true",
    "payments:80, http://payments/a, true",
    "payments:80, https://payments/a, false",
    "pay_ments, http://user@pay_ments:1/a, true",
    "payments, http://payments@evil/a, false",
    "*.shop, http://a.b.shop/, true",
    "*.shop, http://evilshop/, false",
    "[::1]:81, http://[::1]:81/, true",
    "payments, /relative, false"})
  void matches(String element, URI uri, boolean expected) {
    assertEquals(expected, new Hosts(List.of(element)).contains(uri));
  }

  @Test
  void rejectsAUrl() {
    assertThrows(VowException.class, () -> new Hosts(List.of("http://payments")));
  }
}
