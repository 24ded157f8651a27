import { describe, expect, it } from "vitest";
import { inputsOf } from "./inputs.ts";
import { historyAfter, mayContainPassword } from "./passwords.ts";
import { mayWrite } from "./writes.ts";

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
    ':param {"dbPassword": "hunter22"}',
    ":param new_pw 'hunter22'",
  ])("never gets the password in %j", (script) => {
    expect(mayContainPassword(script)).toBe(true);
    expect(historyAfter(script, [])).toEqual([]);
  });

  it.each([
    "CREATE USER $name SET PASSWORD $password CHANGE NOT REQUIRED",
    "MATCH (u:User {password: $password}) RETURN u",
    "// create user nodes\nCREATE (:User {name: 'Ada'})",
    ":param passengers => 3\nMATCH (s:Ship) WHERE s.passengers > $passengers RETURN s",
    "// Create node with name 'Ada'\nCREATE (:User {name: 'Ada'})",
    "/* Add user 'ada' to team 'red' */ RETURN 1",
    "// The password's age isn't checked; set password later\nRETURN 1",
    "MATCH (u) WHERE u.password IS NULL RETURN 'password'",
    ":param place => 'Khyber Pass'",
    ":param place=Khyber Pass",
    ":params {bypass: true, secretary: 'top secret'}",
    "GRANT ROLE read TO ann",
  ])("may save %j", (script) => {
    expect(mayContainPassword(script)).toBe(false);
    expect(historyAfter(script, ["RETURN 1", script])).toEqual([script, "RETURN 1"]);
  });

  it.each(["CREATE USER bob SET PASSWORD $p", "CREATE (:Account {password: $p})"])(
    "forgets the parameter that %j uses as a password",
    (script) => {
      const earlier = [":param {\n  p: 'x'\n}\nRETURN $p", ":param q=1", ":param p => 'x'"];
      expect(historyAfter(script, earlier)).toEqual([script, ":param q=1"]);
      expect(historyAfter(`:param p => 'x'\n${script}`, [])).toEqual([]);
    },
  );
});

it.each([
  ["MATCH (n:Set) WHERE n.delete = 'CREATE' RETURN $merge, n.offset // SET", false],
  ["CALL db.labels() YIELD label CALL (label) { RETURN 1 AS one } RETURN *", false],
  ["/* a */ EXPLAIN CREATE ()", false],
  ["MATCH (n)/**/set n.a = 1", true],
  ["MATCH (n) CALL { WITH n DETACH DELETE n }", true],
  ["CALL apoc.create.node([], {})", true],
  ["CALL `db`.labels()", true],
])("%j may write: %s", (statement, expected) => {
  expect(mayWrite(statement, ["db.labels"])).toBe(expected);
});
