import { AsyncLocalStorage } from "node:async_hooks";

/** The position of a caller: in a transaction or a function that has joined it, or explicitly without one. */
export interface Scope {
  readonly transaction?: object;
  /** The ends of the nested functions in which the caller runs. */
  readonly nesting?: readonly Promise<void>[];
}

/** Returns the process's only value with this key, even if a bundler has loaded the SDK several times. */
export function singleton<T>(key: string, create: () => T): T {
  const values = globalThis as Record<symbol, unknown>;
  return (values[Symbol.for(`vow-sdk.${key}`)] ??= create()) as T;
}

export const storage = singleton("storage", () => new AsyncLocalStorage<Scope | undefined>());

/** Calls the function without a scope. A socket keeps the context that has opened it, so all I/O starts here. */
export function outside<T>(action: () => T): T {
  return storage.run(undefined, action);
}

/** Runs the work in this scope. The result is awaited inside it, because a library's query starts only then. */
export function within<T>(scope: Scope | undefined, work: () => T | PromiseLike<T>): Promise<T> {
  return storage.run(scope, async () => await work());
}
