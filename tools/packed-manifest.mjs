// npm needs `prepare` to install the package from git. In a packed file it has nothing to do, but
// npm 12 would warn that it has blocked an install script.
import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";

const filesOf = (root) => ["package.json", "dist/package.json.kept"].map((f) => path.join(root, f));

export function removePrepareScript(root) {
  const [manifest, kept] = filesOf(root);
  const { scripts, ...fields } = JSON.parse(readFileSync(manifest, "utf8"));
  const { prepare, ...others } = scripts;
  // An interrupted `npm pack` has already kept the original.
  if (prepare === undefined) return;
  copyFileSync(manifest, kept);
  writeFileSync(manifest, `${JSON.stringify({ ...fields, scripts: others }, null, 2)}\n`);
}

export function restoreManifest(root) {
  const [manifest, kept] = filesOf(root);
  if (existsSync(kept)) renameSync(kept, manifest);
}
