// Identifies the content of a checkout by a git tree, so that `--resume` can list later changes.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";

/** @returns {string | undefined} the output, or undefined if git failed */
function git(root, args, env = process.env) {
  const options = { cwd: root, env, encoding: "utf8", maxBuffer: 2 ** 28 };
  const { status, stdout } = spawnSync("git", args, options);
  return status === 0 ? stdout : undefined;
}

/**
 * Stores the checkout, with its uncommitted changes and without ignored files, as a git tree.
 * @param {string} root - the checkout, whose index stays unchanged
 * @returns {string | undefined} the id of the tree, or undefined outside a git repository
 */
export function snapshotTree(root) {
  const indexPath = git(root, ["rev-parse", "--git-path", "index"])?.trim();
  if (indexPath === undefined) return undefined;
  const index = path.resolve(root, indexPath);
  const scratch = mkdtempSync(path.join(tmpdir(), "nornic-index-"));
  const env = { ...process.env, GIT_INDEX_FILE: path.join(scratch, "index") };
  try {
    // git compares the time of the index with those of the files, to find recent edits.
    if (existsSync(index)) cpSync(index, env.GIT_INDEX_FILE, { preserveTimestamps: true });
    if (git(root, ["add", "--all"], env) === undefined) return undefined;
    return git(root, ["write-tree"], env)?.trim();
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/**
 * @param {string} root - the checkout @param {string} [before] @param {string} [after]
 * @returns {string[] | undefined} the files that differ, or undefined if a tree is unknown, as
 *   after git has pruned it
 */
export function filesBetween(root, before, after) {
  if (before === undefined || after === undefined) return undefined;
  const args = ["diff-tree", "-r", "-z", "--name-only", "--no-renames", before, after];
  return git(root, args)?.split("\0").slice(0, -1);
}
