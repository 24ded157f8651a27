// Collects the licence terms of the packages that are bundled into `dist/lib` or copied.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";

/** Terms that a package does not publish in a licence file, as `NAME.txt` or `@SCOPE.txt`. */
const SUPPLIED = "tools/licenses";
/** The shortest licences in use, such as 0BSD, have about 600 characters; a name or a link has fewer. */
const TERMS_CHARACTERS_MIN = 400;
/** Longer terms, such as the Apache License, are printed once. */
const REPEATED_CHARACTERS_MAX = 5_000;

/** Users have better-sqlite3 but not its type package, so these declarations are published too. */
export const COPIED_TYPES = "node_modules/@types/better-sqlite3/index.d.ts";

/**
 * @param {string} root - of the checkout
 * @param {readonly string[]} sources - bundled files, relative to the root, with `/`
 * @returns {string} the text of LICENSES.txt
 * @throws when a package has no terms
 */
export function licensesOf(root, sources) {
  const firstWith = new Map();
  const texts = bundledFolders(root, sources).map((folder) => {
    const { name, version, license } = JSON.parse(read(folder, "package.json"));
    const supplied = `${SUPPLIED}/${name}.txt`;
    const isTerms = (text) => text.length >= TERMS_CHARACTERS_MIN;
    const ofScope = name.startsWith("@") ? read(root, `${SUPPLIED}/${path.dirname(name)}.txt`) : "";
    const found = [publishedTerms(folder).find(isTerms) ?? ofScope, read(root, supplied)];
    const terms = found.filter(isTerms).join("\n\n");
    if (terms === "")
      throw new Error(
        `${name} ${version} is bundled without licence terms: put them in ${supplied}`,
      );
    const same = firstWith.get(terms);
    if (same === undefined) firstWith.set(terms, name);
    const isRepeated = same !== undefined && terms.length > REPEATED_CHARACTERS_MAX;
    return `${name} ${version} (${license})\n\n${isRepeated ? `The same terms as ${same}, above.` : terms}\n`;
  });
  return texts.join(`\n${"-".repeat(80)}\n`);
}

/** @param {string} root - of the checkout @returns {string} `COPIED_TYPES` below its notice */
export function copiedTypesWithNotice(root) {
  return `/*\n${licensesOf(root, [COPIED_TYPES])}*/\n${read(root, COPIED_TYPES)}\n`;
}

/** The folders of the packages that the bundled files belong to. */
export function bundledFolders(root, sources) {
  const folders = sources.flatMap(
    (file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? [],
  );
  return [...new Set(folders)].sort().map((relative) => path.join(root, relative));
}

/** Licence files first, then the licence section of the README. */
function publishedTerms(folder) {
  const named = (pattern) =>
    readdirSync(folder)
      .filter((file) => pattern.test(file))
      .map((file) => read(folder, file));
  const section = (text) =>
    text
      .split(/^#+ *licen[cs]e.*$/im)[1]
      ?.split(/^#+ /m)[0]
      .trim() ?? "";
  return [...named(/^licen[cs]e/i), ...named(/^readme/i).map(section)];
}

function read(folder, file) {
  const at = path.join(folder, file);
  return existsSync(at) ? readFileSync(at, "utf8").trim() : "";
}
