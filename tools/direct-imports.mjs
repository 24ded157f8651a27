// Rewrites imports from a package's index.ts to the files that define the names. With code
// splitting, importing one name from an index would otherwise load the whole package.
import { readFileSync } from "node:fs";
import path from "node:path";

const IMPORT = /^(import|export) \{([^}]*)\} from "(\.[^"]*\/index\.js)";$/gm;
const EXPORT = /^export \{([^}]*)\} from "([^"]*)";$/gm;

const sourceOf = (from, target) => path.resolve(path.dirname(from), target.replace(/\.js$/, ".ts"));

/** Parses a specifier list. In `a as b`, `a` is the inside name and `b` the outside name. */
const namesIn = (list) =>
  list
    .split(",")
    .map((one) => one.trim())
    .filter((one) => one !== "" && !one.startsWith("type "))
    .map((one) => one.split(" as "))
    .map(([inside, outside = inside]) => ({ inside, outside }));

/** @returns for each export of an index, the file that it comes from and its name there */
function readIndex(file) {
  const text = readFileSync(file, "utf8");
  const definitions = new Map();
  for (const [, list, target] of text.matchAll(EXPORT)) {
    for (const { inside, outside } of namesIn(list)) {
      definitions.set(outside, { file: sourceOf(file, target), name: inside });
    }
  }
  return definitions;
}

const indexes = new Map();

function definitionOf(file, name) {
  if (path.basename(file) !== "index.ts") return { file, name };
  if (!indexes.has(file)) indexes.set(file, readIndex(file));
  const next = indexes.get(file).get(name);
  return next === undefined ? { file, name } : definitionOf(next.file, next.name);
}

/** Bypasses the re-exports of index files in the text of the file `importer`. */
export function withDirectImports(text, importer) {
  return text.replace(IMPORT, (whole, keyword, list, target) => {
    const direct = namesIn(list).map(({ inside, outside }) => {
      const { file, name } = definitionOf(sourceOf(importer, target), inside);
      return `${keyword} { ${name} as ${outside} } from ${JSON.stringify(file)};`;
    });
    // Preserves the line count, so that stack traces stay correct.
    return direct.join(" ") + "\n".repeat(whole.split("\n").length - 1);
  });
}
