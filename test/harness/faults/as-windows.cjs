// Preloaded with --require: imitates the rules of Windows for fsync and file names, in every thread.
// FlushFileBuffers needs a handle that is open for writing, which a directory's never is.
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");

function checkSync(fd) {
  const [, flags] = /^flags:\s+(\d+)/m.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"));
  if ((Number.parseInt(flags, 8) & (fs.constants.O_WRONLY | fs.constants.O_RDWR)) !== 0) return;
  throw Object.assign(new Error("EPERM: operation not permitted, fsync"), { code: "EPERM" });
}

function checkName(path) {
  if (!/[<>:"|?*]/.test(String(path).replace(/^file:/, ""))) return;
  throw Object.assign(new Error(`ENOENT: invalid name on Windows, '${path}'`), { code: "ENOENT" });
}

function guard(owner, name, check) {
  const original = owner[name];
  owner[name] = function (...args) {
    try {
      check(...args);
    } catch (error) {
      if (typeof args.at(-1) === "function") return process.nextTick(args.at(-1), error);
      throw error;
    }
    return original.apply(this, args);
  };
}

for (const name of ["fsync", "fsyncSync", "fdatasync", "fdatasyncSync"]) guard(fs, name, checkSync);
for (const name of ["openSync", "mkdirSync"]) guard(fs, name, checkName);
guard(fs, "renameSync", (_, to) => checkName(to));
const { open } = fs.promises;
fs.promises.open = async (path, ...rest) => {
  checkName(path);
  const handle = await open(path, ...rest);
  for (const name of ["sync", "datasync"]) guard(handle, name, () => checkSync(handle.fd));
  return handle;
};
syncBuiltinESMExports();
// better-sqlite3 13 chooses its binary by the platform, when it opens its first database.
require("better-sqlite3")(":memory:").close();
Object.defineProperty(process, "platform", { value: process.env.IMITATED_PLATFORM ?? "win32" });
