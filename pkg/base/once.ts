/**
 * Returns a function that calls `create` on its first call and returns the cached result
 * afterwards.
 */
export function once<T extends object>(create: () => T): () => T {
  let value: T | undefined;
  return () => {
    value ??= create();
    return value;
  };
}
