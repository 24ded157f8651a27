// Copies and installs the checkout, so that a long check is independent of its ignored files and of
// later edits.
import { chmodSync, cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { changedFiles } from "./changed-tests.mjs";
import { versionsIn, withLatestNpm } from "./latest-npm.mjs";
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
 * @returns {import("./check.mjs").Workspace}
 */
export function temporaryCheckout(root) {
  const scratch = mkdtempSync(path.join(tmpdir(), "nornic-check-"));
  const remove = () => rmSync(scratch, { recursive: true, force: true });
  const cwd = path.join(scratch, "checkout");
  process.stdout.write(`Installing a copy of the checkout in ${scratch} …\n`);
  try {
    // Some tests start nodes as another user.
    chmodSync(scratch, 0o755);
    copyCheckout(root, cwd);
    const env = { ...withLatestNpm(scratch), ...externalFiles(root) };
    run(...npmCommand(["run", "build"]), { cwd, env });
    const versions = versionsIn({ cwd, env });
    const close = (hasPassed) => {
      if (hasPassed) remove();
      const kept = `\nThe copy is kept. To repeat a test: cd ${cwd} && npm test -- FILE`;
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
