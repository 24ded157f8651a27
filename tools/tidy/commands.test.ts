import ts from "typescript";
import { expect, it } from "vitest";
import { readSources } from "./sources.ts";

/** Stands for a value in the text of a template or of a concatenation. */
const VALUE = "§";
const PROGRAMS = `nornicctl nornicd npm npx cat chgrp chmod chown cp curl docker env etcdctl gunzip
  iconv kubectl ln ls mkdir mount mv openssl psql rm sqlite3 sudo systemctl tar unzip zstd`;
const PROGRAM = `(?:${PROGRAMS.replace(/\s+/g, "|")}|nornic-replication (?:run|cluster|serve))`;
/** The words with which a sentence continues after a command. */
const PROSE = `a and are as at before cannot command does exited for from has in into is it names needs of on
  or raises reaches that the then there to until was when which with`;
const WORD = String.raw`(?!(?:${PROSE.replace(/\s+/g, "|")}) )[^\s§]*[^\s§,;:.)]`;
/** A word with a value in it. A value after a plain word appends a phrase to the sentence. */
const ARGUMENT = String.raw`(?![("]|[a-z-]+§(?![\w./]))[^\s§]*§`;
const START = "(?<![\\w./-])";

const UNQUOTED = [
  // An argument of a program, the value of an option, and that of a setting.
  `${START}${PROGRAM}(?: ${WORD})* ${ARGUMENT}`,
  `${START}--[a-z§][a-z§-]*[ =]${ARGUMENT}`,
  String.raw`(?:NORNICDB_\w+|set §)=${ARGUMENT}`,
].map((source) => new RegExp(source));

/** Saves parsing most files. */
const MAY_MATCH = new RegExp(`${START}(?:${PROGRAM}[ "]|--[a-z$])|NORNICDB_|set \\$`);

/** These texts are arguments of a child process or of V8, patterns, or a usage line. */
const NOT_PRINTED = [
  "cmd/nornicctl/doctor/recovery/execute.ts",
  "cmd/testing/cluster/command-line.ts",
  "cmd/testing/cluster/links.ts",
  "pkg/runtime/node/thread-limits.ts",
  "pkg/sqlite/listener/reader-process/reader-process.ts",
];

function textOf(node: ts.Node): string {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (ts.isTemplateExpression(node))
    return node.templateSpans.reduce(
      (text, { expression, literal }) =>
        text + (ts.isIdentifier(expression) ? textOf(expression) : VALUE) + literal.text,
      node.head.text,
    );
  if (ts.isIdentifier(node) && /^[A-Z_]+$/.test(node.text)) return node.text;
  return isSum(node) ? textOf(node.left) + textOf(node.right) : VALUE;
}

const isSum = (node: ts.Node): node is ts.BinaryExpression =>
  ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken;

function isUnquoted(node: ts.Node): boolean {
  if (ts.isCallExpression(node))
    return new RegExp(String.raw`^\["${PROGRAM}",.*\]\.join\(" "\)$`, "s").test(node.getText());
  if (!ts.isTemplateExpression(node) && !isSum(node)) return false;
  if (isSum(node.parent) || /^(sh|String\.raw)`/.test(node.parent.getText())) return false;
  const text = textOf(node);
  return UNQUOTED.some((pattern) => pattern.test(text));
}

function findUnquoted(path: string, text: string): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    if (isUnquoted(node))
      found.push(`${path}:${file.getLineAndCharacterOfPosition(node.getStart()).line + 1}`);
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

it("values in printed commands and settings are quoted by the tag sh", () => {
  const hits = readSources(["pkg", "cmd", "console"], /(?<!\.test)\.tsx?$/)
    .filter(({ path, text }) => !NOT_PRINTED.includes(path) && MAY_MATCH.test(text))
    .flatMap(({ path, text }) => findUnquoted(path, text));
  expect(hits).toEqual([]);
});

it.each([
  ["`run chown -R #{uid} #{directory}`", 1],
  ["`then: nornicctl salvage show #{id}`", 1],
  ["`pass --nodes Label=#{file}`", 1],
  ["`set NORNICDB_FILES=#{list} on every member`", 1],
  ['"run nornicctl member remove " + id', 1],
  ['["nornicctl", ...args].join(" ")', 1],
  ["`run #{sh`chown -R #{uid} #{directory}`}`", 0],
  ["`run nornicctl doctor on #{id}`", 0],
])("the check of %s has %i findings", (source, count) => {
  expect(findUnquoted("example.ts", source.replaceAll("#", "$"))).toHaveLength(count);
});
