/**
 * The files for which a module's name may stand, under any export condition or TypeScript loader.
 * Node.js resolves an `import` only for the calling module.
 */

import { readFileSync, realpathSync, statSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

const SUFFIXES = ["", ".js", ".json", ".node", ".ts", ".tsx", "/index.js", "/index.ts"];
const UNUSED_CONDITIONS = ["types", "browser", "deno", "bun", "react-native"];

/** @returns no files if the name cannot be resolved */
export function filesOf(name: string, directory: string): string[] {
  if (name === "") return [];
  if (name.startsWith("file:")) return existing(fileURLToPath(name));
  if (name.startsWith(".") || path.isAbsolute(name)) return existing(path.resolve(directory, name));
  const [, packageName = "", subpath = ""] = /^((?:@[^/]+\/)?[^/]*)(.*)/.exec(name) ?? [];
  for (let parent = directory; ; parent = path.dirname(parent)) {
    const root = name.startsWith("#") ? parent : path.join(parent, "node_modules", packageName);
    if (statOf(root)?.isDirectory()) {
      const { imports, exports, main = "." } = manifestOf(root);
      const targets = name.startsWith("#")
        ? targetsOf(imports, name)
        : targetsOf(exports ?? (subpath === "" ? `./${main}` : undefined), `.${subpath}`);
      if (targets.length > 0) return targets.flatMap((target) => filesOf(target, root));
      if (root !== parent) return existing(root + subpath);
    }
    if (parent === path.dirname(parent)) return [];
  }
}

/** @param map - the field `exports` or `imports` of a package, or a part of it */
function targetsOf(map: unknown, subpath: string): string[] {
  if (typeof map === "string") return [map];
  return Object.entries(map ?? {}).flatMap(([key, value]) => {
    if (!/^[.#]/.test(key)) return UNUSED_CONDITIONS.includes(key) ? [] : targetsOf(value, subpath);
    const [prefix = "", suffix] = key.split("*");
    if (suffix === undefined) return key === subpath ? targetsOf(value, subpath) : [];
    if (!subpath.startsWith(prefix) || !subpath.endsWith(suffix)) return [];
    const match = subpath.slice(prefix.length, subpath.length - suffix.length);
    return targetsOf(value, subpath).map((target) => target.replaceAll("*", match));
  });
}

function existing(file: string): string[] {
  const candidates = [...SUFFIXES.map((one) => file + one), file.replace(/js(x?)$/, "ts$1")];
  const found = candidates.find((one) => statOf(one)?.isFile());
  return found === undefined ? [] : [realpathSync(found)];
}

function manifestOf(root: string): { imports?: unknown; exports?: unknown; main?: string } {
  const file = path.join(root, "package.json");
  return statOf(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

function statOf(file: string): ReturnType<typeof statSync> {
  try {
    return statSync(file, { throwIfNoEntry: false });
  } catch {
    // A part of the path is a file, or belongs to another user.
    return undefined;
  }
}
