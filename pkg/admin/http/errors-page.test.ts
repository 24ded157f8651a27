import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { ERROR_CODES, ReplicationError } from "../../replication/errors.ts";
import { PROBLEMS, toProblem } from "./problem.ts";

it("docs/reference/errors.md lists exactly the codes there are, with status and outcome", () => {
  const page = readFileSync(new URL("../../../docs/reference/errors.md", import.meta.url), "utf8");
  const rows = page
    .split("\n")
    .filter((line) => line.startsWith("| `"))
    .map((line) => line.split("|").map((cell) => cell.trim()));
  const listed = rows.map(([, code, status, outcome, meaning, advice]) => {
    expect([meaning, advice]).not.toContain("");
    return [code, status, outcome];
  });
  const wanted = ERROR_CODES.map((code) => [
    `\`${code}\``,
    String(PROBLEMS[code].status),
    new ReplicationError(code, "").outcome,
  ]);
  expect(listed).toEqual(wanted);
});

it("availability errors suggest a diagnostic command unless they have their own hint", () => {
  const hintOf = (error: ReplicationError) => toProblem(error, () => undefined).hint;
  expect(hintOf(new ReplicationError("NO_LEADER", ""))).toContain("nornicctl explain leader");
  expect(hintOf(new ReplicationError("LAGGING", "", { hint: "closer" }))).toBe("closer");
  expect(hintOf(new ReplicationError("NOT_FOUND", ""))).toBeUndefined();
});
