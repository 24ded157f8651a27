const ORDER = ["GET", "HEAD", "PUT", "PATCH", "POST", "DELETE", "OPTIONS"];

/** The methods of each path. Provides the `Allow` header and distinguishes 405 from 404. */
export class PathTable {
  readonly #methods = new Map<string, { readonly path: RegExp; readonly methods: Set<string> }>();

  /** @param url - a route pattern such as `/nodes/:id` */
  add(method: string, url: string): void {
    let entry = this.#methods.get(url);
    if (entry === undefined) {
      entry = {
        path: new RegExp(`^${url.replace(/:[a-zA-Z]+/g, "[^/]+")}/?$`),
        methods: new Set(),
      };
      this.#methods.set(url, entry);
    }
    entry.methods.add(method);
    if (method === "GET") entry.methods.add("HEAD");
  }

  /** @returns the allowed methods, or an empty array for an unknown path */
  methodsOf(path: string): readonly string[] {
    const found = new Set<string>();
    for (const { path: pattern, methods } of this.#methods.values()) {
      if (pattern.test(path)) for (const method of methods) found.add(method);
    }
    return found.size === 0
      ? []
      : ORDER.filter((method) => found.has(method) || method === "OPTIONS");
  }
}
