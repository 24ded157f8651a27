import ts from "typescript";
import { describe, expect, it } from "vitest";
import { readSources, type Source } from "./sources.ts";

const FUNCTION_LINES_MAX = 70;

const code = readSources(["pkg", "cmd", "console", "examples", "tools", "test"], /\.tsx?$/);
const production = code.filter(({ path }) => !/\.test\.ts$|^test\//.test(path));

function longFunctions({ path, text }: Source): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.ES2022, true);
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isFunctionLike(node)) {
      const from = file.getLineAndCharacterOfPosition(node.getStart()).line;
      const to = file.getLineAndCharacterOfPosition(node.getEnd()).line;
      if (to - from + 1 > FUNCTION_LINES_MAX)
        found.push(`${path}:${from + 1} has ${to - from + 1}`);
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

describe("sizes", () => {
  it("no function is longer than 70 lines", () => {
    expect(production.flatMap(longFunctions)).toEqual([]);
  });
});

describe("statements", () => {
  it("no prepared statement has a bare parameter in LIMIT: see `limitedBy`", () => {
    const storage = production.filter(({ path }) => path.startsWith("pkg/storage/"));
    const bare = storage.filter(({ text }) => /LIMIT (\?|@\w+)(?! \+)/.test(text));
    expect(bare.map(({ path }) => path)).toEqual([]);
  });
});

describe("injected dependencies", () => {
  const WORLD =
    /\bDate\.now\(|\bnew Date\(\)|\bperformance\.now\(|\bMath\.random\(|(?<!socket\.)\bset(Timeout|Interval|Immediate)\(|\bprocess\.nextTick\(|\bAbortSignal\.timeout\(|\brandom(UUID|Bytes|Int)\(/;
  const ALLOWED =
    /^(pkg\/runtime\/node|cmd|console|examples|tools|test\/(harness|integration|compat|chaos|bench))\//;

  it("clocks, timers and randomness are reached through the runtime ports only", () => {
    const hits = code
      .filter(({ path }) => !ALLOWED.test(path))
      .flatMap(({ path, text }) =>
        text
          .split("\n")
          .map((line, at) => ({ line, where: `${path}:${at + 1}` }))
          .filter(({ line }) => WORLD.test(line) && !/^\s*(\*|\/\/)/.test(line)),
      );
    expect(hits.map(({ where }) => where)).toEqual([]);
  });

  it("no test is focused, left to do, or skipped without a reason", () => {
    const hits = code.filter(
      ({ path, text }) =>
        /\.test\.ts$/.test(path) &&
        /\b(it|test|describe)\.(skip|skipIf|runIf|only|todo)\b\(/.test(text),
    );
    expect(hits.map(({ path }) => path)).toEqual([]);
  });

  it("no test file asserts a type, which would go unchecked: that belongs in test/types", () => {
    const assertion = /\b(expectTypeOf|assertType)[(<]|^\s*\/[/*] *@ts-expect-error/m;
    const hits = code.filter(({ path, text }) => path.endsWith(".test.ts") && assertion.test(text));
    expect(hits.map(({ path }) => path)).toEqual([]);
  });
});

describe("names", () => {
  it("file names are kebab-case, and none is a catch-all such as utils", () => {
    const bad = code.filter(
      ({ path }) =>
        !/^[a-z0-9_/-]+(\.[a-z]+)*\.tsx?$/.test(path) ||
        /(^|\/|-)(utils?|common|misc|helpers?)(-|\.ts$|\/)/.test(path),
    );
    expect(bad.map(({ path }) => path)).toEqual([]);
  });
});
