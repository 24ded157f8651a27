// Checks what would be published: the file list, the entry points, the links and the examples.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { publint } from "publint";
import { formatMessage } from "publint/utils";
import { staleApiPages } from "./api-pages.mjs";
import { brokenLinks } from "./broken-links.mjs";
import { exampleErrors } from "./manual-examples.mjs";
import { npmCommand, run } from "./programs.mjs";
import { tryPackedConsole } from "./try-console.mjs";

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "..");
const read = (file) => readFileSync(path.join(root, file), "utf8");
const manifestText = read("package.json");
const manifest = JSON.parse(manifestText);
const problems = [];
const UNPACKED_BYTES_MAX = 16_000_000;

run(...npmCommand(["run", "prepack"]), { cwd: root });
if (read("package.json") !== manifestText) problems.push("prepack has changed package.json");

const packed = spawnSync(...npmCommand(["pack", "--dry-run", "--json", "--ignore-scripts"]), {
  cwd: root,
  encoding: "utf8",
});
// npm 12 prints an object by package name, and earlier versions a list.
const [{ files: contents, unpackedSize }] = Object.values(JSON.parse(packed.stdout));
const size = `${(unpackedSize / 1e6).toFixed(2)} MB unpacked`;
if (unpackedSize > UNPACKED_BYTES_MAX)
  problems.push(`${size}; the limit is ${UNPACKED_BYTES_MAX / 1e6} MB`);
const files = contents.map((file) => file.path);
const expected =
  /^(dist\/((cmd|examples|lib)\/.*\.c?js|lib\/(LICENSES\.txt|bom\.cdx\.json)|lib\/console\/[\w-]+\.(html|css|svg|woff2)|types\/.*\.d\.c?ts)|docs\/.*\.md|docs\/images\/[\w-]+\.(png|svg)|examples\/README\.md|examples\/([\w-]+\/){1,2}[\w.-]+|schema\/nornicd\.schema\.json|package\.json|README\.md|LICENSE|CHANGELOG\.md)$/;
for (const file of files) {
  if (!expected.test(file) || /\.test\./.test(file)) problems.push(`stray file: ${file}`);
}

problems.push(...brokenLinks(files, read), ...exampleErrors(root, files, read));

if (!read("dist/types/pkg/storage/sqlite/better-sqlite3.d.cts").includes("Copyright (c)"))
  problems.push("the copy of @types/better-sqlite3 lacks its copyright notice");

problems.push(...staleApiPages(root).map((file) => `${file} is out of date: run npm run api`));

/** The files of one `exports` entry, under all its conditions. */
const filesOf = (entry) =>
  Object.values(entry).flatMap((one) => (typeof one === "string" ? [one] : filesOf(one)));
const entries = Object.values(manifest.exports).flatMap((entry) =>
  typeof entry === "string" ? [entry] : filesOf(entry),
);
for (const file of [...entries, ...Object.values(manifest.bin)].map((name) =>
  name.replace(/^\.\//, ""),
)) {
  if (!files.includes(file)) problems.push(`missing file: ${file}`);
}

for (const [name, entry] of Object.entries(manifest.exports)) {
  if (typeof entry === "string" || name === "./register") continue;
  const module = await import(pathToFileURL(path.join(root, filesOf(entry).at(-1))).href);
  if (Object.keys(module).length === 0) problems.push(`${name} exports nothing`);
}
for (const file of Object.values(manifest.bin)) {
  const at = path.join(root, file);
  if (existsSync(at) && !readFileSync(at, "utf8").startsWith("#!/usr/bin/env node\n"))
    problems.push(`${file} has no #! line`);
}

await tryPackedConsole(root, files).catch((error) => problems.push(`console: ${error.message}`));

const { messages } = await publint({ pkgDir: root, strict: true });
problems.push(...messages.map((message) => formatMessage(message, manifest) ?? message.code));

for (const problem of problems) process.stderr.write(`${problem}\n`);
process.stderr.write(`${files.length} files checked, ${size}, ${problems.length} problems\n`);
process.exit(problems.length === 0 ? 0 : 1);
