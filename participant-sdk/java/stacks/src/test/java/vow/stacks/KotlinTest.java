package vow.stacks;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import kotlin.coroutines.Continuation;
import org.junit.jupiter.api.Test;
import vow.spring.VowTransactional;

class KotlinTest extends StackTest {
  /** Kotlin compiles {@code suspend fun place()} to this signature. */
  static class Orders {
    @VowTransactional
    public Object place(Continuation<Object> continuation) {
      return null;
    }
  }

  @Test
  void suspendingFunctionFailsTheStart() {
    assertThatThrownBy(() -> application(Orders.class).run()).hasStackTraceContaining("remove `suspend`");
  }
}
