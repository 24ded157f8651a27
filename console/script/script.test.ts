import { describe, expect, it } from "vitest";
import { inputsOf } from "./inputs.ts";
import { historyEntryOf, mayContainPassword } from "./passwords.ts";

it("finds each statement's place in the script, past comments, strings and repetitions", () => {
  const script =
    "// a;\nRETURN ';'; RETURN ';';\n:param {\n  a: 1\n}\nhelp\n:auto RETURN\n`;` /* ; */";
  expect(inputsOf(script).map(({ text, line, offset }) => [text, line, offset])).toEqual([
    ["RETURN ';'", 2, 6],
    [" RETURN ';'", 2, 17],
    [":param {\n  a: 1\n}", 3, script.indexOf(":param")],
    [":help", 6, script.indexOf("help")],
    ["RETURN\n`;` /* ; */", 7, script.lastIndexOf("RETURN")],
  ]);
});

describe("the browser's storage", () => {
  it.each([
    "CREATE USER bob SET PASSWORD 'hunter22'",
    "CREATE USER bob SET PASWORD 'hunter22'",
    "CREATE USER bob IDENTIFIED BY 'hunter22'",
    "CALL dbms.security.createUser('bob', 'hunter22', false)",
    "RETURN 1;\nALTER CURRENT USER SET PASWORD FROM 'hunter22' TO 'x'",
    "RETURN 1 // CREATE USER bob IDENTIFIED BY 'hunter22'",
    "/* CREATE USER bob SET PASWORD 'hunter22' */ RETURN 1",
    ":param note=it's\nCREATE USER bob SET PASWORD 'hunter22'",
    "CREATE (:Account {pwd: 'hunter22'})",
    'MATCH (a) SET a.`passwordHash` = "hunter22"',
    ":param pw => 'hunter22'",
    ":params {\n  secret: 'hunter22'\n}",
    "RETURN 1; :param pass=hunter22",
    "// :param pw=hunter22\nRETURN 1",
    ":param p => 'hunter22'\nCREATE USER bob SET PASSWORD $p",
    ":server connect bob hunter22",
  ])("never gets the password in %j", (script) => {
    expect(mayContainPassword(script)).toBe(true);
    expect(historyEntryOf(script) ?? "").not.toContain("hunter22");
  });

  it.each([
    "CREATE USER $name SET PASSWORD $password CHANGE NOT REQUIRED",
    "MATCH (u:User {password: $password}) RETURN u",
    "// create user nodes\nCREATE (:User {name: 'Ada'})",
    ":param passengers => 3\nMATCH (s:Ship) WHERE s.passengers > $passengers RETURN s",
  ])("may save %j", (script) => expect(mayContainPassword(script)).toBe(false));

  it.each([
    ["GRANT ROLE read TO ann", "GRANT ROLE read TO ann"],
    [":param {\n  p: 'x'\n}\nRETURN $p;\n:param q=1\n:schema", "RETURN $p;\n:schema"],
    [":param clear", ":param clear"],
    [":param p => 'x'", undefined],
    ["RETURN 1\n:param p => 'x'", undefined],
  ])("keeps %j in the history as %j", (script, entry) =>
    expect(historyEntryOf(script)).toBe(entry),
  );
});
