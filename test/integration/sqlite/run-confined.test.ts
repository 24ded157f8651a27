/** Unlisted writes that pass no wrapper of `fs`. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { expect, it, vi } from "vitest";
import { underLandlock } from "../../../pkg/runtime/node/landlock.ts";
import { NOBODY } from "../../harness/another-user.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { Server } from "../../harness/served.ts";
import { Machine, POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const WRITER = readFileSync(path.join(ROOT, "test/harness/workloads/native-writer.cjs"), "utf8");

/** The kernel stacks at most 16 rulesets, so below these the probe of Landlock fails. */
const WITHOUT_LANDLOCK = `const { dlopen, getRawPointer } = require("node:ffi");
  const words = { return: "i64", arguments: Array(5).fill("i64") };
  const { syscall, prctl } = dlopen(null, { syscall: words, prctl: words }).functions;
  const [rights, rule] = [Buffer.alloc(8), Buffer.alloc(12)];
  for (const one of [rights, rule]) one.writeBigUInt64LE(1n << 13n);
  rule.writeInt32LE(fs.openSync("/"), 8);
  const ruleset = syscall(444n, getRawPointer(rights), 8n, 0n, 0n);
  syscall(445n, ruleset, 1n, getRawPointer(rule), 0n);
  prctl(38n, 1n, 0n, 0n, 0n);
  while (syscall(446n, ruleset, 0n, 0n, 0n) === 0n);
  process.execve(process.argv[1], process.argv.slice(1));`;

/** A single voter, whose working directory is not inside its temporary directory. */
async function member(listed: string, database: string, wrapper: string[] = []): Promise<Server> {
  const [env] = await clusterEnvironments("raft");
  // The tests' own temporary directory may be below `/dev`, which is local.
  vi.stubEnv("TMPDIR", "/tmp");
  using _ = { [Symbol.dispose]: () => void vi.unstubAllEnvs() };
  const settings = {
    ...env,
    NORNICDB_CLUSTER_RAFT_PEERS: env.NORNICDB_CLUSTER_RAFT_PEERS.split(",")[0],
    ...{ NORNICDB_FILES: listed, NORNICDB_SQLITE_FILE: undefined, DATABASE: database },
    ...{ TMPDIR: scratchDirectory(), HOME: scratchDirectory() },
  };
  const files = { "writer.cjs": WRITER, "data/first": "", "seed/data/second": "" };
  return Object.assign(await Server.create(settings, files), { wrapper });
}

const responseTo = (server: Server, route: string): Promise<string> =>
  server.request(route).then(
    (response) => response.text(),
    () => "closed",
  );

it(
  "WR-4 the kernel refuses an unlisted write beside a listed directory",
  requires("landlock"),
  async () => {
    const server = await member("data", "data/app.db");
    server.run(["sh", "-c", "node writer.cjs"]);
    await server.serves();
    const { TMPDIR, HOME } = server.settings;
    for (const file of ["copy", `${HOME}/copy`])
      expect(await responseTo(server, `/copy/${file}`)).toContain("Permission denied");
    expect(await responseTo(server, "/attach/archive.db")).toContain("unable to open database");
    expect(await responseTo(server, "/remove/data")).toMatch(/^EBUSY/);
    for (const route of ["/copy/data/copy", `/copy/${TMPDIR}/copy`, "/unpack/seed"])
      expect(await responseTo(server, route), route).toBe("ok, 1 row");
    expect(["data/first", "data/second"].every((one) => existsSync(server.at(one)))).toBe(true);
    // An operator's edit is no write of the application.
    server.write("notes", "x");
    expect([await responseTo(server, "/read"), server.starts]).toEqual(["ok, 1 row", 1]);
    expect(await server.ctl("doctor")).not.toMatch(/files_un(listed|confined)/);
  },
);

it(
  "WR-4 restricts another user too, and starts the command as a shell would",
  requires("landlock", "root"),
  () => {
    const directory = scratchDirectory();
    const at = (name: string) => path.join(directory, name);
    mkdirSync(at("open"));
    execFileSync("chmod", ["777", directory, at("open")]);
    const run = (...command: string[]) => {
      const [[program, ...args], env] = underLandlock([at("open")], command, {
        NODE_OPTIONS: "a b",
        PATH: process.env.PATH,
      });
      return execFileSync(program, args, {
        env,
        cwd: directory,
        uid: NOBODY,
        encoding: "utf8",
        stdio: "pipe",
      });
    };
    const script =
      'touch open/a b; echo "$NODE_OPTIONS"; exec grep -E "Sig(Blk|Ign)" /proc/self/status';
    expect(run("sh", "-c", script)).toMatch(/^a b\nSigBlk:\s0+\nSigIgn:\s0+\n$/);
    expect([at("open/a"), at("b")].map(existsSync)).toEqual([true, false]);
    expect(() => run("./missing")).toThrow("The start of ./missing has failed with ENOENT");
  },
);

it.each([
  ["with a listed file", "app.db", "app.db", []],
  [
    "without Landlock",
    "data",
    "data/app.db",
    [process.execPath, "--no-warnings", "-e", WITHOUT_LANDLOCK],
  ],
])(
  "WR-5 an unlisted write in an opened tree is not acknowledged, %s",
  requires("landlock"),
  async (_name, listed, database, wrapper) => {
    const server = await member(listed, database, wrapper);
    server.run(["sh", "-c", "node writer.cjs 2> errors.txt"]);
    await server.serves();
    expect(await responseTo(server, "/read")).toBe("ok, 1 row");
    expect(await responseTo(server, "/copy/seed/image")).toBe("closed");
    expect([await responseTo(server, "/read"), server.starts]).toEqual(["ok, 1 row", 1]);
    const doctor = await server.ctl("doctor");
    expect(doctor).toMatch(
      /^exit 2\n.*files_unlisted +the application has written seed\/image, which/s,
    );
    expect(doctor.includes("Landlock is unavailable")).toBe(wrapper.length > 0);
    rmSync(server.at("seed/image"));

    expect(await responseTo(server, "/attach/archive.db")).toBe("closed");
    await server.current.prints("archive.db was written");
    await until("the next instance starts", async () => server.starts === 2, POLLS);
    expect(await responseTo(server, "/read")).toBe("ok, 1 row");
  },
);

it("refuses a start at which a pattern without a slash would publish a file", async () => {
  const settings = {
    NORNICDB_FILES: "data",
    NORNICDB_SQLITE_FILE: undefined,
    NORNICDB_LOCAL_FILES: "*.key",
  };
  const machine = new Machine(settings, { "data/tls/own.key": "secret" });
  expect(await machine.run(["true"]).exited).toBe(78);
  expect(machine.current.err).toMatch(/data\/tls\/own.key.*'\*.key,data\/\*.key'.*'.\/\*.key'/);
  settings.NORNICDB_LOCAL_FILES = "*.key,data/*.key";
  expect(await machine.run(["true"]).exited).toBe(0);
});
