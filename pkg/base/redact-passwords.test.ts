import { expect, it } from "vitest";
import { redactPasswords } from "./redact-passwords.js";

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
])("keeps %s", (statement) => {
  expect(redactPasswords(statement)).toBe(statement);
});
