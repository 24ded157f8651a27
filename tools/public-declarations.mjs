// Reduces the emitted declarations to those that the published entry points refer to.
import { globSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";

const NAMED = /^(import|export)( type)? \{([^}]*)\} from "(\.[^"]*)";$/gm;
const RELATIVE = /(?:from |import\(|import )"(\.[^"]*)"/g;

const resolve = (from, target) =>
  path.resolve(path.dirname(from), target.replace(/\.(c?)js$/, ".d.$1ts"));

function specifiersOf(list) {
  return [...list.matchAll(/(type )?([\w$]+)(?: as ([\w$]+))?/g)].map(
    ([, type = "", name, alias = name]) => ({ type, name, alias }),
  );
}

/** Follows the re-exports of index files, each of which would otherwise keep its whole package. */
function definitionOf(file, name) {
  if (path.basename(file) !== "index.d.ts") return { file, name };
  for (const [, keyword, , list, target] of readFileSync(file, "utf8").matchAll(NAMED)) {
    const found = keyword === "export" && specifiersOf(list).find(({ alias }) => alias === name);
    if (found) return definitionOf(resolve(file, target), found.name);
  }
  return { file, name };
}

function withDirectImports(file) {
  return readFileSync(file, "utf8").replace(
    NAMED,
    (whole, keyword, onlyTypes = "", list, target) => {
      if (!target.endsWith("/index.js")) return whole;
      const lines = specifiersOf(list).map(({ type, name, alias }) => {
        const found = definitionOf(resolve(file, target), name);
        const relative = path.relative(path.dirname(file), found.file).replaceAll(path.sep, "/");
        const from = `${relative.startsWith(".") ? "" : "./"}${relative.replace(/\.d\.ts$/, ".js")}`;
        const names = found.name === alias ? alias : `${found.name} as ${alias}`;
        return `${keyword}${onlyTypes} { ${type}${names} } from "${from}";`;
      });
      return lines.join("\n");
    },
  );
}

/** The compiler keeps the sources' `.ts` specifiers, which name no published file. */
export function useJavaScriptSpecifiers(folder) {
  for (const name of globSync("**/*.d.ts", { cwd: folder })) {
    const file = path.join(folder, name);
    const text = readFileSync(file, "utf8");
    writeFileSync(
      file,
      text.replace(RELATIVE, (reference) => reference.replace(/\.ts"$/, '.js"')),
    );
  }
}

/** The compiler indents by four spaces, which add up in the package. */
const withTabs = (text) => text.replace(/^( {4})+/gm, (indent) => "\t".repeat(indent.length / 4));

/** @param {readonly string[]} entries - absolute paths of declaration files in `folder` */
export function keepPublicDeclarations(folder, entries) {
  const kept = new Set(entries);
  for (const file of kept) {
    const text = withDirectImports(file);
    writeFileSync(file, withTabs(text));
    for (const [, target] of text.matchAll(RELATIVE)) kept.add(resolve(file, target));
  }
  for (const name of readdirSync(folder, { recursive: true })) {
    const file = path.join(folder, name);
    if (/\.d\.c?ts$/.test(name) && !kept.has(file)) rmSync(file);
  }
}
