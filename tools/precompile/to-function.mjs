// Rewrites one of esbuild's ES modules as a function for `loader.mjs`.
import { init, parse } from "es-module-lexer";

await init;

/** The values of the lexer's field `d` for imports that are not calls of `import()`. */
const STATIC = -1;
const META = -2;

/** `import a, { b as c } from "…"` binds the pattern `{ default: a, b: c }`. */
function declarationOf(statement, specifier) {
  const loaded = `await __load(${JSON.stringify(specifier)});`;
  const clause = /^import\s*(.*?)\s*(?:from\s*)?"/s.exec(statement)[1];
  if (clause.startsWith("*")) return `const ${clause.replace(/\*\s*as\s/, "")} = ${loaded}`;
  const pattern = clause
    .replace(/^[\w$]/, "default: $&")
    .replace(/[{}]/g, "")
    .replace(/(?<=[\w$])\s+as\s+/g, ":");
  return `const { ${pattern} } = ${loaded}`;
}

/**
 * Exports are copied when the module has run, so they must not be assigned later.
 * @param {string} text - a bundle or chunk
 * @returns {{ source: string, exported: string[] } | undefined} undefined if it must stay a module
 */
export function toFunction(text) {
  const [imports, exports] = parse(text);
  const isLazy = text.includes("__esm(");
  if (isLazy || exports.some(({ n, ln }) => n === "default" || ln === undefined)) return undefined;
  let declarations = "";
  let body = "";
  let at = 0;
  for (const { n: specifier, d: kind, ss: start, se: end } of imports) {
    body += text.slice(at, start);
    at = kind < 0 ? end : kind;
    if (kind === STATIC) declarations += declarationOf(text.slice(start, end), specifier);
    else body += kind === META ? "__meta" : "__load";
  }
  body += text.slice(at).replace(/export\s*\{[^}]*\};(?=\s*(\/\*.*\*\/\s*)?(\/\/.*)?$)/s, "");
  const result = `return { ${exports.map(({ n, ln }) => `${n}: ${ln}`)} };`;
  return {
    source: `(async function (__load, __meta) { "use strict"; ${declarations}${body.replace(/^#!.*/, "")}\n${result} })`,
    exported: exports.map(({ n }) => n),
  };
}
