import { AsyncLocalStorage } from "node:async_hooks";

/** Returns the process's only value with this key, even if a bundler has loaded the SDK several times. */
export function singleton<T>(key: string, create: () => T): T {
  const values = globalThis as Record<symbol, unknown>;
  return (values[Symbol.for(`vow-sdk.${key}`)] ??= create()) as T;
}

/** Carries the current transaction. */
export const storage = singleton("storage", () => new AsyncLocalStorage<object | undefined>());

/** Calls the function without the transaction. A socket keeps the context that has opened it, so all I/O starts here. */
export function outside<T>(action: () => T): T {
  return storage.run(undefined, action);
}

/** Runs the work in this context. The result is awaited inside it, because a library's query starts only then. */
export function within<T>(transaction: object | undefined, work: () => T | PromiseLike<T>): Promise<T> {
  return storage.run(transaction, async () => await work());
}
