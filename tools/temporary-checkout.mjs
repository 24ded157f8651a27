// Copies the checkout, and installs the copy under a given version of Node.js. The versions need
// different builds of better-sqlite3 (sqlite-binary.mjs), so they cannot share `node_modules`.
import { chmodSync, cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { changedFiles } from "./changed-tests.mjs";
import { environmentOf, versionsIn } from "./node-versions.mjs";
import { npmCommand, run } from "./programs.mjs";

/** Copies the history and the uncommitted changes, but no ignored file. */
export function copyCheckout(root, target) {
  run("git", ["clone", "--quiet", root, target], {});
  const changed = changedFiles(root, "HEAD");
  for (const file of changed) rmSync(path.join(target, file), { force: true });
  for (const file of changed.filter((one) => existsSync(path.join(root, one))))
    cpSync(path.join(root, file), path.join(target, file), { recursive: true });
}

/**
 * @param {string} root - the checkout
 * @param {string} version - of Node.js
 * @returns {import("./check.mjs").Workspace}
 */
export function temporaryCheckout(root, version) {
  const scratch = mkdtempSync(path.join(tmpdir(), "nornic-check-"));
  const remove = () => rmSync(scratch, { recursive: true, force: true });
  const cwd = path.join(scratch, "checkout");
  process.stdout.write(
    `Installing Node.js ${version} and a copy of the checkout in ${scratch} …\n`,
  );
  try {
    // Some tests start nodes as another user.
    chmodSync(scratch, 0o755);
    copyCheckout(root, cwd);
    const env = { ...environmentOf(version, scratch), ...externalFiles(root) };
    run(...npmCommand(["run", "build"]), { cwd, env });
    const versions = versionsIn({ cwd, env });
    if (!versions.startsWith(`node v${version}.`))
      throw new Error(`Expected Node.js ${version}, but the copy runs on ${versions}`);
    const node = run("node", ["-p", "path.dirname(process.execPath)"], { env }).stdout.trim();
    const close = (hasPassed) => {
      if (hasPassed) remove();
      const kept = `\nThe copy is kept. To repeat a test: cd ${cwd} && PATH=${node}:$PATH npm test -- FILE`;
      process.stdout.write(`The steps ran on ${versions}.${hasPassed ? "" : kept}\n`);
    };
    return { cwd, env, close };
  } catch (error) {
    remove();
    throw error;
  }
}

/** Resolves the paths that test/harness/prerequisites.ts reads relative to the checkout. */
function externalFiles(root) {
  const { TCK_DIR, CHINOOK_FILE } = process.env;
  return {
    TCK_DIR: TCK_DIR && path.resolve(root, TCK_DIR),
    CHINOOK_FILE: CHINOOK_FILE && path.resolve(root, CHINOOK_FILE),
  };
}
