// Makes every writing call of fs in each of its forms, and prints the outcomes by directory.
// Each directory that is named holds `file` and `empty/` below a directory for each call and form.
import * as fs from "node:fs";
import * as promises from "node:fs/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { isMainThread } from "node:worker_threads";

const { O_RDWR, O_CREAT } = fs.constants;

/** `@` stands for the directory. */
export const CHANGING = [
  ["open", "@/new", "wx"],
  ["open", "@/file", "r+"],
  ["open", "@/new", O_RDWR | O_CREAT],
  ["writeFile", "@/file", "x", "utf8"],
  ["writeFile", "url:@/new", Buffer.from("x")],
  ["appendFile", "buffer:@/file", "x"],
  ["truncate", "@/file", 1],
  ["copyFile", "source", "@/new"],
  ["cp", "source", "@/deep/new"],
  ["mkdir", "@/new"],
  ["mkdir", "@/deep/new", { recursive: true }],
  ["mkdtemp", "@/new-"],
  ["mkstemp", "@/new-"],
  ["symlink", "file", "@/new"],
  ["link", "source", "@/new"],
  ["rename", "@/file", "@/new"],
  ["unlink", "@/file"],
  ["rm", "@/empty", { recursive: true }],
  ["rmdir", "@/empty"],
  ["chmod", "@/file", 0o600],
  ["utimes", "@/file", 1, 1],
  ["lutimes", "@/file", 1, 1],
];

export const UNCHANGING = [
  ["open", "@/file", "r"],
  ["open", "@/file", "wx"],
  ["open", "@/missing", "r+"],
  ["writeFile", "@/missing/new", "x"],
  ["writeFile", "/dev/null", "x"],
  ["writeFile", null, "x"],
  ["copyFile", "missing", "@/new"],
  ["cp", "missing", "@/new"],
  ["cp", "source", "@/file", { force: false }],
  ["mkdir", "@/empty"],
  ["mkdir", "@/empty", { recursive: true }],
  ["rename", "@/missing", "@/new"],
  ["unlink", "@/missing"],
  ["rm", "@/missing", { force: true }],
  ["chmod", "@/file", 0o644],
  ["chown", "@/file", -1, -1],
];

export const FORMS = {
  sync: async (name, args) => Reflect.get(fs, `${name}Sync`)(...args),
  callback: (name, args) => promisify(Reflect.get(fs, name))(...args),
  promise: async (name, args) => Reflect.get(promises, name)(...args),
};

function argumentOf(given, directory) {
  if (typeof given !== "string") return given;
  const [, kind, file] = /^(url:|buffer:)?(.*)/.exec(given.replace("@", directory));
  if (kind === "url:") return pathToFileURL(file);
  return kind === "buffer:" ? Buffer.from(file) : file;
}

async function outcomesIn(parent) {
  const outcomes = [];
  for (const [at, [name, ...args]] of [...CHANGING, ...UNCHANGING].entries())
    for (const [form, call] of Object.entries(FORMS)) {
      const given = args.map((one) => argumentOf(one, `${parent}/${at}-${form}`));
      const outcome = await call(name, given).then(
        (result) => (result?.handle ?? result)?.close?.(),
        (error) => error.code,
      );
      outcomes.push(`${at} ${name} ${form} ${outcome ?? "ok"}`);
    }
  return outcomes;
}

if (!isMainThread || process.argv[1] === import.meta.filename)
  for (const parent of process.argv.slice(2))
    console.log(parent, JSON.stringify(await outcomesIn(parent)));
