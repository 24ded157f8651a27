/**
 * A test that repeats a write until it succeeds also passes if the product fails writes that it
 * should accept. Such a test must wait for readiness, and then write once: see
 * test/harness/readiness.ts. Where the repetition is the subject, use `repeatUntil`.
 */

import ts from "typescript";
import { expect, it } from "vitest";
import { readSources, type Source } from "./sources.ts";

const POLL = /(^|\.)(until|untilSucceeds|waitFor|waitUntil|eventually)$|^expect\.poll$/;
const WRITE_CALL =
  /(^|\.)#?(apply|applyBatch|transaction|put|write|addUser|transferLeadership)$|\.execute$/;
const NOT_A_REQUEST = /^(Reflect|process)\.|\b(socket|stream|file|stdin)\.write$/;
const WRITE_TEXT =
  /^(PUT|PATCH|DELETE|promote|reseed|switchover|transferLeadership)$|\b(CREATE|MERGE|INSERT|UPDATE|DELETE) |^(insert into|update \w+ set|create table) /;

const calleeOf = (call: ts.CallExpression) => call.expression.getText().replace(/[\s?!]/g, "");

function descendants(root: ts.Node): ts.Node[] {
  const nodes = [root];
  for (const node of nodes) ts.forEachChild(node, (child) => void nodes.push(child));
  return nodes;
}

/** The functions and methods that a file declares. */
function functionsOf(nodes: readonly ts.Node[]) {
  return nodes.flatMap((node) => {
    if (ts.isFunctionDeclaration(node))
      return [{ name: node.name?.text, scope: node.parent, node: node as ts.Node }];
    if (ts.isMethodDeclaration(node))
      return [{ name: `this.${node.name.getText()}`, scope: node.parent, node }];
    if (ts.isVariableDeclaration(node) && node.initializer && ts.isFunctionLike(node.initializer))
      return [{ name: node.name.getText(), scope: node.parent.parent.parent, node }];
    return [];
  });
}

/** Whether the code, or a function of the same file that it calls, looks like a write. */
function writes(code: ts.Node, functions: ReturnType<typeof functionsOf>): boolean {
  const reached = new Set([code]);
  for (const root of reached) {
    for (const node of descendants(root)) {
      const isText = ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node);
      if (isText && WRITE_TEXT.test(node.text)) return true;
      const isCall = ts.isCallExpression(node);
      if (!isCall && !(node === code && ts.isIdentifier(node))) continue;
      const callee = isCall ? calleeOf(node) : node.getText();
      if (WRITE_CALL.test(callee) && !NOT_A_REQUEST.test(callee)) return true;
      for (const { name, scope, node: declaration } of functions)
        if (name === callee && scope.pos <= node.pos && node.end <= scope.end)
          reached.add(declaration);
    }
  }
  return false;
}

/** The code that `node` polls, or whose errors it discards unseen in a conditional loop. */
function retriedBy(node: ts.Node): readonly ts.Node[] {
  if (ts.isCallExpression(node) && POLL.test(calleeOf(node)))
    return node.arguments.filter((one) => !ts.isStringLiteral(one) && !ts.isTemplateLiteral(one));
  const isConditional = ts.isWhileStatement(node) || ts.isDoStatement(node);
  if (!isConditional && !ts.isForStatement(node)) return [];
  return descendants(node).flatMap((inner): ts.Node[] => {
    if (ts.isTryStatement(inner) && descendants(inner.tryBlock).some(ts.isAwaitExpression))
      return inner.catchClause && !inner.catchClause.variableDeclaration ? [inner.tryBlock] : [];
    if (!ts.isCallExpression(inner) || !calleeOf(inner).endsWith(".catch")) return [];
    const [handler] = inner.arguments;
    return ts.isFunctionLike(handler) && handler.parameters.length === 0 ? [inner.expression] : [];
  });
}

function retriedWrites({ path, text }: Source): string[] {
  if (!/(until(Succeeds)?|waitFor|eventually|\.poll)\(|catch(\(\s*\(\)| \{)/i.test(text)) return [];
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.ES2022, true);
  const nodes = descendants(file);
  const functions = functionsOf(nodes);
  return [...new Set(nodes.flatMap(retriedBy))]
    .filter((code) => writes(code, functions))
    .map((code) => `${path}:${file.getLineAndCharacterOfPosition(code.getStart()).line + 1}`);
}

it.each([
  ['until("it works", () => node.apply(1))', 1],
  ['const send = () => httpRequest(url, "PUT"); expect.poll(send).toBe(201)', 1],
  ['function add() { return sql("INSERT INTO t VALUES (1)") } vi.waitFor(() => add())', 1],
  ["for (;;) try { await db.execute(text); break } catch {}", 1],
  ["while (!(await node.put(key).catch(() => false)));", 1],
  ['untilSucceeds("b leads", () => ctl("switchover"))', 1],
  ['until("the INSERT is visible", () => db.query("SELECT 1")); node.apply(1)', 0],
  ["while (isRunning) await node.put(key).catch((error) => failures.push(error))", 0],
])("the check counts the retried writes in %s", (text, count) => {
  expect(retriedWrites({ path: "example.ts", text })).toHaveLength(count);
});

it("no test polls with a write, or repeats one while it discards the errors", () => {
  const tests = [
    ...readSources(["test"], /\.(ts|mjs)$/),
    ...readSources(["pkg", "cmd"], /\.test\.ts$/),
  ];
  expect(tests.flatMap(retriedWrites)).toEqual([]);
});
