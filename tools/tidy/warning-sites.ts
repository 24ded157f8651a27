/** Finds the places in the source that emit a warning. */

import ts from "typescript";
import type { Source } from "./sources.ts";

export interface WarningSite {
  readonly place: string;
  /** The log event, or `problem CODE`. Undefined if only the text tells the warning from others. */
  readonly name: string | undefined;
  /** The file's name and the call, followed by the definitions of the variables in it. */
  readonly text: string;
}

/** Events that carry unrelated warnings. */
const SHARED_EVENTS = ["configuration_doubtful", "setting_without_effect"];

/** The functions that emit their argument as a warning, and the files in which they do. */
const EMITTERS: readonly (readonly [callee: RegExp, path: RegExp])[] = [
  [/^(warnOnce|emitWarning)$/, /./],
  // The notices of a statement follow PostgreSQL and Neo4j.
  [/^#?warn$|^push$/, /^(?!pkg\/database\/(frontend|cypher|session)\/)/],
  [/^#?note$/, /^pkg\/database\/transfer\//],
  [/^#report$/, /\/type-changes\.ts$/],
  [/^#logFailure$/, /\/verification\/replica\.ts$/],
  [/^#log$/, /\/failover-pause\.ts$/],
];

/** These name the levels, or print the warnings of other files. */
const SINKS =
  /^pkg\/(runtime\/(logger|node\/warning-logger)|config\/settings|replication\/catalogue)\.ts$/;

export function findWarnings({ path, text }: Source): WarningSite[] {
  if (SINKS.test(path) || !/warn|\bnote\(|\breport\(/i.test(text)) return [];
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const isEmitter = (name: string) =>
    EMITTERS.some(([one, where]) => one.test(name) && where.test(path));
  const sites: WarningSite[] = [];
  const visit = (node: ts.Node, isInEmitter: boolean): void => {
    const name = (node as ts.NamedDeclaration).name?.getText() ?? "";
    const isFunction = ts.isFunctionLike((node as ts.VariableDeclaration).initializer ?? node);
    const site = siteOf(node, isEmitter);
    // Unless it names the event, an emitter only passes on what its callers give it.
    if (site !== undefined && !(isInEmitter && nameOf(site) === undefined)) {
      const { line } = file.getLineAndCharacterOfPosition(site.getStart());
      const source = `${path.split("/").at(-1)} ${withDefinitions(site)}`.replace(/\s+/g, " ");
      sites.push({ place: `${path}:${line + 1}`, name: nameOf(site), text: source });
    }
    ts.forEachChild(node, (child) => visit(child, isInEmitter || (isFunction && isEmitter(name))));
  };
  visit(file, false);
  return sites;
}

function siteOf(node: ts.Node, isEmitter: (name: string) => boolean): ts.Node | undefined {
  if (ts.isCallExpression(node)) {
    const callee = node.expression.getText();
    const name = /[#\w]*$/.exec(callee)?.[0] ?? "";
    // The third argument of a configuration rule's report makes it a warning.
    if (
      callee === "report" &&
      /^(pkg\/config\/|cmd\/check-files)/.test(node.getSourceFile().fileName)
    )
      return node.arguments.length > 2 ? node : undefined;
    return isEmitter(name) && (name !== "push" || /warnings/.test(callee)) ? node : undefined;
  }
  if (ts.isTemplateExpression(node)) return /\bWarning: /.test(node.head.text) ? node : undefined;
  if (!ts.isStringLiteral(node) || !/^warn(ing)?$/.test(node.text)) return undefined;
  if (ts.isLiteralTypeNode(node.parent) || ts.isBinaryExpression(node.parent)) return undefined;
  return ts.findAncestor(
    node,
    (one) =>
      ts.isCallExpression(one) ||
      ts.isArrayLiteralExpression(one) ||
      ts.isObjectLiteralExpression(one) ||
      ts.isStatement(one),
  );
}

function nameOf(site: ts.Node): string | undefined {
  const text = site.getText();
  const call = ts.findAncestor(site, ts.isCallExpression)?.getText() ?? "";
  const code = /^problem(?:If)?\(\s*"(\w+)"/.exec(call)?.[1];
  if (code !== undefined) return `problem ${code}`;
  if (site.getSourceFile().fileName.endsWith("/notes.ts"))
    return ts.findAncestor(site, ts.isPropertyAssignment)?.name.getText();
  const event = /(?:"warn"(?: : "\w+")?,|logger,|#log\w*\(|code:)\s*"(?!warn")(\w+)"/.exec(
    text,
  )?.[1];
  return SHARED_EVENTS.includes(event ?? "") ? undefined : event;
}

/** A message is usually built in variables just before the call. */
function withDefinitions(site: ts.Node): string {
  const names = new Set(
    site
      .getText()
      .replace(/"[^"]*"/g, "")
      .match(/\w+/g),
  );
  const definitions: string[] = [];
  for (let node = site; node.parent !== undefined; node = node.parent)
    for (const statement of (node.parent as ts.Block).statements ?? [])
      if (ts.isVariableStatement(statement) && statement.end <= site.getStart())
        for (const { name, initializer } of statement.declarationList.declarations)
          if (names.delete(name.getText()) && initializer && !ts.isFunctionLike(initializer))
            definitions.push(initializer.getText());
  return [site.getText(), ...definitions].join(" ");
}
