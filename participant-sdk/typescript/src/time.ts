/** A point on the monotonic clock. */
export class Deadline {
  readonly #time: number;

  private constructor(time: number) {
    this.#time = time;
  }

  static after(milliseconds: number): Deadline {
    return new Deadline(performance.now() + milliseconds);
  }

  plus(milliseconds: number): Deadline {
    return new Deadline(this.#time + milliseconds);
  }

  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.#time - performance.now()));
  }

  get hasPassed(): boolean {
    return this.remainingMs === 0;
  }
}

/** Waits for the promise, for at most this long. Returns whether it has settled. */
export function settlesWithin(milliseconds: number, promise: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds, false);
    const onSettled = () => {
      clearTimeout(timer);
      resolve(true);
    };
    promise.then(onSettled, onSettled);
  });
}

/** Runs asynchronous jobs one at a time, in the order of their arrival. */
export class Queue {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#last.then(job);
    this.#last = result.catch(ignore);
    return result;
  }
}

export function ignore(): void {}
