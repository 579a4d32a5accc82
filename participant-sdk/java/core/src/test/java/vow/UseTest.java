package vow;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import vow.internal.Use;

/** The header vow-resources. */
class UseTest {
  @Test
  void validListIsPassedOnUnchanged() {
    String longName = "1," + "a".repeat(60_000) + "=w";
    for (String header : List.of("1", "1,a=r,b%2F=w,c=s,d=s:0:1:http://[::1]:80", longName, list(1000))) {
      assertEquals(header, Use.formatList(Use.parseList(header).orElseThrow()));
    }
  }

  @Test
  void invalidListIsRejected() {
    for (String header : List.of("", "1,", "1,=w", "1,a%2f=w", "1,a%=w", "1,a=s:", "1,a=r,a=r", list(1001))) {
      assertTrue(Use.parseList(header).isEmpty(), header);
    }
  }

  private static String list(int size) {
    return IntStream.range(0, size).mapToObj(number -> ",r" + number + "=w").collect(Collectors.joining("", "1", ""));
  }
}
