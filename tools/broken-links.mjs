// Finds references that work in the checkout and break in the installed package.
import path from "node:path";

/**
 * @param {readonly string[]} files - of the package, with `/`
 * @param {(file: string) => string} read
 * @returns {string[]} one line per Markdown link, or page named by a program, that is not packaged
 */
export function brokenLinks(files, read) {
  const isPackaged = (target) =>
    target === "." || files.some((file) => file === target || file.startsWith(`${target}/`));
  return files.flatMap((file) => {
    let targets = [];
    if (file.endsWith(".md")) targets = linkTargets(file, read(file));
    else if (/^dist\/.*\.c?js$/.test(file))
      targets = unwrap(read(file)).match(PAGE_IN_MESSAGE) ?? [];
    return [...new Set(targets)]
      .filter((target) => !isPackaged(target) && target !== SOURCE_GUIDE)
      .map((target) => `broken link in ${file}: ${target} is not in the package`);
  });
}

/** The one page that the manual offers only to readers of a checkout, because it links to sources. */
const SOURCE_GUIDE = "pkg/replication/README.md";

/** Our directories are lower case; the bundled fastify names its own `docs/Reference`. */
const PAGE_IN_MESSAGE = /(?<![\w/-])docs\/([a-z-]+\/)*[\w-]+\.md/g;
const LINK = /\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm;

/** The bundler continues long strings on the next line. */
const unwrap = (code) => code.replaceAll("\\\n", "");

function linkTargets(file, text) {
  const prose = text.replace(/^ *```.*?^ *```/gms, "").replace(/`[^`\n]*`/g, "");
  return [...prose.matchAll(LINK)]
    .map(([, inline, reference]) => (inline ?? reference).split("#")[0])
    .filter((target) => target !== "" && !/^[a-z]+:/i.test(target))
    .map((target) => path.posix.join(path.posix.dirname(file), target).replace(/\/$/, ""));
}
