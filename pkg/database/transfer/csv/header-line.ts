/** Reads the names of a header, and recognizes the header of a further file. */

export type Fields = readonly (string | null)[];

/** Compares names as `productID` and `product_id`. */
export const looseName = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, "");

/** Joins the fields that a comma in `id:ID{label:A, id-type:int}` has split. */
export function headerNames(fields: Fields): string[] {
  const names: string[] = [];
  for (const [at, field] of fields.entries()) {
    const isOpen =
      /:\w+\S*\{[^}]*$/.test(names.at(-1) ?? "") &&
      fields.slice(at).some((one) => one?.includes("}"));
    const name = field?.trim() ?? "";
    names.push(isOpen ? `${names.pop()},${name}` : name);
  }
  return names.slice(0, names.findLastIndex(Boolean) + 1);
}

export type HeaderMatch =
  /** `renamed` has several of the names, in their places; `other` only resembles a header. */
  | { readonly kind: "data" | "same" | "renamed" | "other" }
  /** `order` holds the position of each name in the line. */
  | { readonly kind: "reordered"; readonly order: readonly number[] };

export const withoutType = (name: string): string =>
  looseName(name.replace(/(?<=.):.*/s, "").replace(/^:/, ""));

/** Compares the first line of a file with the names of the columns. */
export function matchHeader(names: readonly string[], fields: Fields): HeaderMatch {
  const texts = headerNames(fields);
  const own = texts.map(withoutType);
  const order = names.map((name, at) => {
    if (texts[at] === name) return at;
    return texts.includes(name) ? texts.indexOf(name) : own.indexOf(withoutType(name));
  });
  const hasWidth = own.length === names.length;
  const isInPlace = order.every((found, at) => found === at || found < 0);
  if (hasWidth && !order.includes(-1) && new Set(order).size === order.length)
    return isInPlace ? { kind: "same" } : { kind: "reordered", order };
  const shared = order.filter((found) => own[found]).length;
  // The header that pandas and R write has no name for their index.
  if (hasWidth && texts[0] === "" && isInPlace && shared === names.length - 1)
    return { kind: "renamed" };
  // Names of one letter occur in data too often to be evidence.
  const startsAlike = order[0] === 0 && (own[0] as string).length > 1;
  const hasNumber = texts.some((text) => /^-?[\d.,]+$/.test(text) && !/^(19|20)\d\d$/.test(text));
  if (hasNumber || (shared < 2 && !startsAlike)) return { kind: "data" };
  return { kind: hasWidth && isInPlace && shared > 1 ? "renamed" : "other" };
}
