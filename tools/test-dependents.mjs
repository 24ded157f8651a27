// Finds the tests that import or name a file, directly or through shared test code.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";

/** They load setup files and build programs, which any test may then use. */
const GLOBAL_USERS = ["vitest.config.ts", "tools/bundle.mjs"];
const FOLDERS_WITH_TESTS = ["pkg", "cmd", "console", "tools", "test"];
const QUOTED_FILE = /["`]([\w./-]+\.\w+)["`]/g;

const isTestCode = (file) => /^test\/.*\.(ts|mjs|cjs)$|\.test\.ts$/.test(file);
/** A `main.ts` under `test` is a program that a step of the check runs. */
const isRunnable = (file) => /\.test\.ts$|^test\/.*\/main\.ts$/.test(file);

/** Tests join the paths of other files from several parts, so those are known by their name alone. */
const keyOf = (file) => (file.endsWith(".ts") ? file : path.posix.basename(file));

function referencedKey(user, reference) {
  const isRelative = reference.startsWith(".") || !reference.includes("/");
  const file = isRelative ? path.posix.join(path.posix.dirname(user), reference) : reference;
  return keyOf(file);
}

function readUsers(root) {
  const testCode = FOLDERS_WITH_TESTS.filter((folder) => existsSync(path.join(root, folder)))
    .flatMap((folder) =>
      readdirSync(path.join(root, folder), { recursive: true }).map(
        (file) => `${folder}/${file.replaceAll(path.sep, "/")}`,
      ),
    )
    .filter(isTestCode);
  const globalUsers = GLOBAL_USERS.filter((file) => existsSync(path.join(root, file)));
  const users = new Map();
  for (const user of [...testCode, ...globalUsers]) {
    for (const [, reference] of readFileSync(path.join(root, user), "utf8").matchAll(QUOTED_FILE)) {
      const key = referencedKey(user, reference);
      users.set(key, (users.get(key) ?? new Set()).add(user));
    }
  }
  return users;
}

/**
 * @param {string} root - the checkout
 * @returns {(file: string) => string[] | undefined} gives the tests and test programs that use a
 *   file, or undefined if any test may use it
 */
export function testDependents(root) {
  let users;
  return (file) => {
    users ??= readUsers(root);
    const reached = new Set([file]);
    for (const one of reached) for (const user of users.get(keyOf(one)) ?? []) reached.add(user);
    if (GLOBAL_USERS.some((user) => reached.has(user))) return undefined;
    return [...reached].filter(isRunnable);
  };
}
