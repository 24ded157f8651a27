// A room's index lists the files that have its names. A bundle that is split into parts would load
// all of them for one name, so that whoever imports from an index gets the file itself here.
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import path from "node:path";

const IMPORT = /^import \{([^}]*)\} from "(\.[^"]*\/index\.js)";$/gm;
const EXPORT = /^export \{([^}]*)\} from "([^"]*)";$/gm;

const sourceOf = (from, target) => path.resolve(path.dirname(from), target.replace(/\.js$/, ".ts"));

/** `a as b` is known as b outside and as a inside. */
const namesIn = (list) =>
  list
    .split(",")
    .map((one) => one.trim())
    .filter((one) => one !== "" && !one.startsWith("type "))
    .map((one) => one.split(" as "))
    .map(([inside, outside = inside]) => ({ inside, outside }));

/** @returns for each name of an index: the file that has it, and what it is called there */
function readIndex(file) {
  const text = readFileSync(file, "utf8");
  const places = new Map();
  for (const [, list, target] of text.matchAll(EXPORT)) {
    for (const { inside, outside } of namesIn(list)) {
      places.set(outside, { file: sourceOf(file, target), name: inside });
    }
  }
  return places;
}

/** For esbuild: an index is passed over wherever it only passes a name on. */
export const directImports = {
  name: "direct-imports",
  setup({ onLoad }) {
    const indexes = new Map();
    const placeOf = (file, name) => {
      if (path.basename(file) !== "index.ts") return { file, name };
      if (!indexes.has(file)) indexes.set(file, readIndex(file));
      const next = indexes.get(file).get(name);
      return next === undefined ? { file, name } : placeOf(next.file, next.name);
    };
    onLoad({ filter: /[\\/](pkg|cmd|test|examples)[\\/].*\.ts$/ }, async ({ path: importer }) => {
      const text = await readFile(importer, "utf8");
      const contents = text.replace(IMPORT, (whole, list, target) => {
        const direct = namesIn(list).map(({ inside, outside }) => {
          const { file, name } = placeOf(sourceOf(importer, target), inside);
          return `import { ${name} as ${outside} } from ${JSON.stringify(file)};`;
        });
        // As many lines as before, so that stack traces name the right ones.
        return direct.join(" ") + "\n".repeat(whole.split("\n").length - 1);
      });
      return { contents, loader: "ts" };
    });
  },
};
