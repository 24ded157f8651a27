/** Maps the name of a field in the code to its name in a stored or sent format, or the reverse. */
type KeyNames = Readonly<Record<string, string>>;

/**
 * Copies JSON data and renames the listed keys at every depth. Key order is preserved, so a codec can
 * use it without changing bytes. The data must not contain keys that a user chooses.
 */
export function renameKeys(value: unknown, names: KeyNames): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => renameKeys(item, names));
  const renamed: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value))
    renamed[Object.hasOwn(names, key) ? (names[key] as string) : key] = renameKeys(item, names);
  return renamed;
}

export function invertNames<K extends string, V extends string>(
  names: Readonly<Record<K, V>>,
): Readonly<Record<V, K>> {
  return Object.fromEntries(Object.entries(names).map(([a, b]) => [b, a])) as Record<V, K>;
}
