package vow.spring;

import org.springframework.context.SmartLifecycle;
import vow.Vow;

/** Serves the callbacks from the end of the application's startup until its web server has stopped. */
final class VowLifecycle implements SmartLifecycle {
  private final Vow vow;
  private volatile boolean isRunning;

  VowLifecycle(Vow vow) {
    this.vow = vow;
  }

  @Override
  public void start() {
    vow.start();
    isRunning = true;
  }

  @Override
  public void stop() {
    isRunning = false;
    vow.stop();
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  /** Servers and listeners have later phases. Spring closes the pools after all phases have stopped. */
  @Override
  public int getPhase() {
    return 0;
  }
}
