import { expect, it } from "vitest";
import { redactPasswords } from "./redact-passwords.ts";

it.each([
  ["CREATE USER a SET PASSWORD ", "'x' CHANGE NOT REQUIRED"],
  ["create user `it's` set plaintext password/* a */", '"x"'],
  ["ALTER CURRENT USER SET PASSWORD ", "FROM 'x' TO 'y'"],
  ["ALTER USER a SET PASSWORD ", "unquoted"],
  ["ALTER USER a SET PASSWORD ", "= 'x'"],
  ["ALTER USER a SET PASSWORD ", "change"],
  ["ALTER USER a SET PASWORD ", "\u2018x\u2019"],
  ["CREAT USR a SET PASSWORD ", "'unclosed"],
  ["-- don't\nSELECT 1; CREATE ROLE a LOGIN PASSWORD ", "E'x'"],
  ["CREATE USER bob SET PASWORD ", "'long-secret'"],
  ["CREATE USER bob SET PASSWROD ", "unquoted"],
  ["CRAETE UESR bob ", '"x"'],
  ["CREATE OR REPLACE USR bob ", "unquoted"],
  ["CREATE USER bob ", "password1"],
  ["CREATE USER bob SET ", "KENNWORT `x`"],
  ["CREATE ROLE bob LOGIN ", "$$x$$"],
  ["MAKE ACCOUNT bob PWD ", "'x'"],
  ["CREATE USER bob IDENTIFIED BY ", "unquoted"],
  ["CREATE USER 'bob'", "@'localhost' IDENTIFIED BY 'x'"],
  ["GRANT ALL ON *.* TO bob IDENTIFED BY ", "'x'"],
  ["GRANT ALL ON *.* TO bob IDENTIFIED ", "WITH plugin BY 'x'"],
  ["SET PASSWORD ", "= 'x'"],
  ["SET PASSWORD ", "FOR bob = 'x'"],
  ["CREATE LOGIN bob WITH PASSWORD ", "= 'x'"],
  ["EXEC sp_addlogin ", "'bob', 'x'"],
  ["CALL dbms.security.createUser(", "'bob','long-secret',false)"],
  ["CALL dbms.security.chnagePasword(", "'x')"],
  ["CALL dbms.changePassword(", "'x')"],
  ["db.createUser(", "{user: 'bob', pwd: 'x'})"],
  ["LOAD CSV FROM 'ftp://bob:", "x@localhost/a.csv' AS row RETURN row"],
  ["CREATE SUBSCRIPTION s CONNECTION 'host=localhost password=", "x' PUBLICATION p"],
  ["SELECT 'C:\\'; ALTER ROLE a PASSWORD ", "'x'"],
  ["--don't\nALTER ROLE a PASSWORD ", "'x'"],
])("cuts a statement after %j", (shown, secret) => {
  expect(redactPasswords(shown + secret)).toBe(`${shown}******`);
});

it.each([
  "MATCH (u:User {password: $p}) SET u.password = 'hash' RETURN u.role",
  "CREATE (user:User {name: 'a'})",
  "CREATE user = (:Role {name: 'a'})",
  "SHOW CURRENT USER WHERE user = 'a'",
  "ALTER USER a SET PASSWORD CHANGE NOT REQUIRED",
  "RETURN 'CREATE USER a SET PASSWORD \"x\"' // SET PASSWORD 'y'",
  `SELECT password FROM "users" WHERE password = 'x'`,
  "UPDATE users SET password = 'hash'",
  "ALTER USER a IF EXISTS SET STATUS SUSPENDED SET HOME DATABASE neo4j; RETURN 'a'",
  "CREATE TABLE users (password text DEFAULT '', pass int, identified boolean)",
  "CREATE INDEX user FOR (u:User) ON (u.password)",
  "ALTER TABLE users ALTER role SET DEFAULT 'guest'",
  "ALTER TABLE users ALTER COLUMN password SET DEFAULT ''",
  "SELECT passport, compass FROM t ORDER BY identified",
  "MATCH (a)--(b) WHERE a.security IN ('high') SET a.url = 'http://localhost:80/a@b'",
  "SELECT security.level FROM security WHERE id IN (1, 2)",
  "CALL dbms.security.listUsers() YIELD username RETURN toUpper(username)",
  "GRANT ROLE read TO ann",
])("keeps %s", (statement) => {
  expect(redactPasswords(statement)).toBe(statement);
});

it("finds a password at the end of a long script", () => {
  const shown = `CREATE ({a: '${"\\n".repeat(500_000)}'}); CREATE USER a SET PASSWORD `;
  expect(redactPasswords(`${shown}'x'`).slice(shown.length)).toBe("******");
});
