import { expect, it } from "vitest";
import { StatementMemory } from "../statement-memory.ts";
import { patternFunctions } from "./patterns.ts";

const call = (name: string, ...args: string[]) =>
  patternFunctions(() => {}, new StatementMemory())[name]?.(...(args as never[]));

const SENTENCE = `${"a sentence that goes on and on ".repeat(20)}`;

it("matches catastrophic patterns in linear time", () => {
  expect(call("matches", `${SENTENCE}!`, "^(\\w+\\s?)+$", "")).toBe(false);
  expect(call("matches", SENTENCE, "^(\\w+\\s?)+$", "")).toBe(true);
  expect(call("similar_to", "a".repeat(200), "(a+)+b")).toBe(false);
  expect(call("similar_to", "a".repeat(200), `${"%a".repeat(20)}b`)).toBe(false);
  expect(call("regexp_match", `${"a".repeat(200)}!`, "^(a|aa)+$")).toBeUndefined();
  expect(call("regexp_replace", `${"a".repeat(200)}!`, "(a*)*b|!", "?", "g")).toMatch(/^a+\?$/);
  expect(call("matches", "a".repeat(40), `^${"a?".repeat(40)}${"a".repeat(40)}$`, "")).toBe(true);
});

it("ends a catastrophic pattern that needs backtracking", () => {
  expect(() => call("matches", `${"a".repeat(200)}!`, "^(?=a)(a+)+\\1$", "")).toThrow(
    expect.objectContaining({ code: "54000" }),
  );
  expect(call("regexp_match", "say no no", "(\\w+) \\1")).toBe('["no"]');
});

it.each([
  ["\\s+(\\S)", ""],
  ["[\\s,[]+", ""],
  ["[^\\S]+", ""],
  ["(É)|(x)", "i"],
  ["[[:alpha:]]+\\y", ""],
  ["\\u00e9.", ""],
  ["b*", ""],
  ["c$|^a", ""],
])("both engines agree on %s", (pattern, flags) => {
  const text = "ab,\u00a0é😀 [x\nc";
  // The repeated group matches nothing, but makes the pattern too expensive for backtracking.
  const linear = call("regexp_all", text, `(?:${pattern})(?:~~)*`, `${flags}g`);
  expect(linear).toBe(call("regexp_all", text, pattern, `${flags}g`));
  expect(linear).not.toBe("[]");
});

it("replaces and splits as PostgreSQL does", () => {
  expect(call("regexp_replace", "abc", "(b)", "[\\1\\2\\&\\\\$1]", "")).toBe("a[bb\\$1]c");
  expect(call("regexp_split_to_array", "a,b;c", "(,|;)")).toBe('["a","b","c"]');
  expect(call("regexp_split_to_array", "ab c", "\\s*")).toBe('["a","b","c"]');
});

it("can be canceled in a quadratic LIKE and between the matches of a long string", () => {
  const { like, regexp_replace } = patternFunctions(() => {
    throw new Error("canceled");
  }, new StatementMemory());
  const text = "a".repeat(300_000);
  expect(() => like?.(...([text, `%${"a".repeat(100_000)}b`] as never[]))).toThrow("canceled");
  expect(() => regexp_replace?.(...([text, "a*b|a", "", "g"] as never[]))).toThrow("canceled");
});
