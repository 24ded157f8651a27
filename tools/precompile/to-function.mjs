// Rewrites one of esbuild's ES modules as a function for `loader.mjs`.
import { init, parse } from "es-module-lexer";

await init();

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
  if (
    isLazy ||
    exports.some(({ name, localName }) => name === "default" || localName === undefined)
  )
    return undefined;
  let declarations = "";
  let body = "";
  let at = 0;
  for (const { type, specifier, dynamicStart, importStart, importEnd } of imports) {
    body += text.slice(at, importStart);
    at = type === "dynamic" ? dynamicStart : importEnd;
    if (type === "static") declarations += declarationOf(text.slice(importStart, at), specifier);
    else body += type === "dynamic" ? "__load" : "__meta";
  }
  body += text.slice(at).replace(/export\s*\{[^}]*\};(?=\s*(\/\*.*\*\/\s*)?(\/\/.*)?$)/s, "");
  const result = `return { ${exports.map(({ name, localName }) => `${name}: ${localName}`)} };`;
  return {
    source: `(async function (__load, __meta) { "use strict"; ${declarations}${body.replace(/^#!.*/, "")}\n${result} })`,
    exported: exports.map(({ name }) => name),
  };
}
