/** Matches an absolute path, in which `*` is any text, and everything below it. */
export function localPattern(absolute: string): RegExp {
  const escaped = absolute.split("*").map((part) => part.replace(/[^\w]/g, "\\$&"));
  return new RegExp(`^${escaped.join(".*")}($|[\\\\/])`);
}
