// Compiles the manual's examples against the published declarations, as an application would.
import path from "node:path";
import ts from "typescript";

const OPTIONS = {
  strict: true,
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.NodeNext,
  types: ["node"],
  // The declarations themselves are checked in an installed package.
  skipLibCheck: true,
  noEmit: true,
};
const FENCED_BLOCK = /^ *```(\w*)\n(.*?)^ *```/gms;
/** The generated reference marks its signatures, which are not programs, as `typescript`. */
const GENERATED = "docs/reference/api/";

/** The README's JavaScript must be valid TypeScript too. */
const isTypeScript = (page, language) =>
  language === "ts" ||
  (language === "typescript" && !page.startsWith(GENERATED)) ||
  (page === "README.md" && language === "js");

function examplesOf(page, markdown) {
  return [...markdown.matchAll(FENCED_BLOCK)]
    .filter(([, language]) => isTypeScript(page, language))
    .map((block) => ({
      page,
      firstLine: markdown.slice(0, block.index).split("\n").length + 1,
      text: block[2],
    }));
}

/**
 * Compiles each example as a module of its own.
 * @param {string} root - the package, with its declarations built
 * @param {readonly string[]} files - of the package, with `/`
 * @param {(file: string) => string} read
 * @returns {string[]} one line per error, with its position in the page
 */
export function exampleErrors(root, files, read) {
  const pages = files.filter((file) => file.endsWith(".md"));
  // The names are inside the package, so that an example can import it by name.
  const examples = new Map(
    pages
      .flatMap((page) => examplesOf(page, read(page)))
      .map((example, at) => [path.join(root, `example-${at}.mts`), example]),
  );
  if (examples.size === 0) return ["the manual has no TypeScript examples"];
  const host = ts.createCompilerHost(OPTIONS);
  host.getCurrentDirectory = () => root;
  host.readFile = (file) => examples.get(path.resolve(file))?.text ?? ts.sys.readFile(file);
  const program = ts.createProgram([...examples.keys()], OPTIONS, host);
  return ts.getPreEmitDiagnostics(program).map(({ file, start, messageText }) => {
    const message = ts.flattenDiagnosticMessageText(messageText, " ");
    const example = file && examples.get(path.resolve(file.fileName));
    if (example === undefined) return `${file?.fileName ?? "TypeScript"}: ${message}`;
    const { line } = file.getLineAndCharacterOfPosition(start);
    return `${example.page}:${example.firstLine + line}: ${message}`;
  });
}
