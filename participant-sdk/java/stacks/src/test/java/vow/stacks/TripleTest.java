package vow.stacks;

/** The same with Dubbo's protocol on HTTP/2. */
class TripleTest extends DubboTest {
  @Override
  String protocol() {
    return "tri";
  }
}
