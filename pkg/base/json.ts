/** Any value that `JSON.parse` can return. */
export type JsonValue =
  null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

export type JsonObject = { readonly [key: string]: JsonValue };

/** A value or a promise, for interfaces with both synchronous and cross-thread implementations. */
export type Awaitable<T> = T | PromiseLike<T>;
