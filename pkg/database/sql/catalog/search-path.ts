const ENTRY = /\s*(?:"((?:[^"]|"")*)"|([^\s,"][^\s,]*))\s*(?:,(?!\s*$)|$)/y;

/** The schema names in a value of `search_path`. @returns undefined if the list syntax is invalid */
export function parseSearchPath(value: string): readonly string[] | undefined {
  const names: string[] = [];
  if (value.trim() === "") return names;
  for (ENTRY.lastIndex = 0; ENTRY.lastIndex < value.length;) {
    const [entry, quoted, plain = ""] = ENTRY.exec(value) ?? [];
    if (entry === undefined) return undefined;
    names.push(quoted?.replaceAll('""', '"') ?? plain.toLowerCase());
  }
  return names;
}

export const quoteName = (name: string): string =>
  /^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
