import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nodeFileSystem } from "./file-system.ts";

const fs = nodeFileSystem();
const code = (value: string) => expect.objectContaining({ code: value });
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "runtime-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe("nodeFileSystem", () => {
  test("positional writes are visible through other handles", async () => {
    const path = join(folder, "a/b/log");
    await fs.makeDirectory(join(folder, "a/b"));
    await fs.makeDirectory(join(folder, "a/b"));
    expect(() => fs.open(path, "write")).toThrow(code("ENOENT"));
    const file = fs.open(path, "create");
    expect(() => fs.open(path, "create")).toThrow(code("EEXIST"));
    file.write(Uint8Array.of(1, 2, 3, 4), 0);
    file.write(Uint8Array.of(9), 6);
    file.truncate(8);
    await Promise.all([file.sync(), file.sync()]);
    const target = new Uint8Array(16);
    expect(fs.open(path, "read").read(target, 2)).toBe(6);
    expect([...target.subarray(0, 6)]).toEqual([3, 4, 0, 0, 9, 0]);
    expect(file.sizeBytes()).toBe(8);
    fs.rename(path, join(folder, "a/b/new"));
    fs.open(join(folder, "a/b/x"), "create").close();
    await fs.syncDirectory(join(folder, "a/b"));
    expect(fs.list(join(folder, "a/b"))).toEqual(["new", "x"]);
    fs.remove(join(folder, "a/b/x"));
    expect(fs.exists(join(folder, "a/b/x"))).toBe(false);
    expect(fs.freeBytes(folder)).toBeGreaterThan(0);
    file.close();
  });

  test("close lets an in-flight sync finish, and later calls fail", async () => {
    const file = fs.open(join(folder, "log"), "create");
    file.write(new Uint8Array(4096), 0);
    const syncing = file.sync();
    file.close();
    file.close();
    await syncing;
    expect(() => file.write(Uint8Array.of(1), 0)).toThrow(code("EBADF"));
    await expect(file.sync()).rejects.toMatchObject({ code: "EBADF" });
    await expect(fs.syncDirectory(join(folder, "none"))).rejects.toMatchObject({ code: "ENOENT" });
  });
});

describe("makeDirectory", () => {
  test("names the file or link that blocks the path", async () => {
    symlinkSync("/nowhere/volume", join(folder, "link"));
    writeFileSync(join(folder, "file"), "");
    const make = (path: string) => fs.makeDirectory(join(folder, path));
    await expect(make("link/data")).rejects.toThrow("is a link to /nowhere/volume, which does not");
    await expect(make("link")).rejects.toThrow("is a link to /nowhere/volume, which does not");
    await expect(make("file/data")).rejects.toThrow("file is a file, not a directory");
    await expect(fs.makeDirectory("/proc/data/a")).rejects.toThrow("mkdir '/proc/data'");
  });

  test("tolerates a file system without directory fsync", async () => {
    await fs.syncDirectory("/proc");
  });
});

describe("lock", () => {
  /** The record of another process on this machine. */
  function stale(pid: number, start: string): string {
    const path = join(folder, "lock");
    const lock = fs.lock(path);
    const record = JSON.parse(readFileSync(path, "utf8"));
    lock.release();
    return JSON.stringify({ ...record, holder: { ...record.holder, pid, start } });
  }

  test("RT-5 the same process is refused until it releases, naming its pid (FC-041)", () => {
    const path = join(folder, "lock");
    const lock = fs.lock(path);
    expect(() => fs.lock(path)).toThrow(code("ELOCKED"));
    expect(() => fs.lock(path)).toThrow(String(process.pid));
    lock.release();
    lock.release();
    fs.lock(path).release();
    expect(readdirSync(folder)).toEqual(["lock.kernel"]);
  });

  test("RT-5 a holder in another pid namespace keeps the lock until it is killed", async () => {
    const path = join(folder, "lock");
    const program = `
      const database = new (require("better-sqlite3"))(process.argv[1]);
      database.exec("BEGIN EXCLUSIVE");
      setInterval(() => {}, 1000);
      console.log("up");`;
    const child = spawn(process.execPath, ["-e", program, `${path}.kernel`]);
    await once(child.stdout, "data");
    const { pid } = spawnSync(process.execPath, ["-e", ""]);
    const holder = { pid, start: "1", boot: "elsewhere", namespace: "pid:[1]", host: "box" };
    const owner = { pid: 1, start: "", boot: "", token: "0123456789abcdef", holder };
    writeFileSync(path, JSON.stringify(owner));
    expect(() => fs.lock(path)).toThrow(`locked by the process with pid ${pid} on box`);
    expect(() => fs.lock(path)).toThrow(code("ELOCKED"));
    child.kill("SIGKILL");
    await once(child, "exit");
    fs.lock(path).release();
  });

  test("RT-5 a live process keeps its lock; killed, it loses it (FC-041)", async () => {
    const path = join(folder, "lock");
    const child = spawn(process.execPath, ["-e", "setInterval(() => {}, 1000); console.log('up')"]);
    await once(child.stdout, "data");
    writeFileSync(path, stale(child.pid ?? 0, ""));
    expect(() => fs.lock(path)).toThrow(`pid ${child.pid}`);
    child.kill("SIGKILL");
    await once(child, "exit");
    const lock = fs.lock(path);
    expect(readFileSync(path, "utf8")).toContain(`"pid":${process.pid}`);
    expect(readdirSync(folder)).toEqual(["lock", "lock.kernel"]);
    lock.release();
  });

  test("RT-5 a reused pid, an empty file and a record of 0.1.0 do not keep the lock", () => {
    const path = join(folder, "lock");
    const { pid } = spawnSync(process.execPath, ["-e", ""]);
    for (const content of [stale(process.ppid, "1"), "", stale(pid, "1"), `{"pid":${pid}}`]) {
      writeFileSync(path, content);
      fs.lock(path).release();
      expect(readdirSync(folder)).not.toContain("lock");
    }
  });

  test("RT-5 a dead owner is replaced exactly once, and the next process finds a live owner", () => {
    const path = join(folder, "lock");
    writeFileSync(path, stale(spawnSync(process.execPath, ["-e", ""]).pid, "1"));
    const results = Array.from({ length: 20 }, () => {
      try {
        return fs.lock(path);
      } catch {
        return undefined;
      }
    });
    expect(results.filter((lock) => lock !== undefined)).toHaveLength(1);
  });
});
