/**
 * Everything that a test needs and `npm ci` does not install. A test whose prerequisite is missing
 * is skipped, and the run ends with a list of such tests.
 *
 * `TEST_REQUIRE` turns these skips into failures. It lists prerequisites by name, or is `all`,
 * optionally followed by exceptions such as `-history`. `.ci/run` sets it and installs the packages.
 */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import path from "node:path";
import type { TestContext, TestOptions } from "vitest";
import { underLandlock } from "../../pkg/runtime/node/landlock.ts";
import { ROOT } from "./nornicd.ts";
import { postgresProgram } from "./peers/postgres-process.ts";
import { PREVIOUS_RELEASE } from "./released-files.ts";

/** The openCypher TCK is a third-party suite and is not part of the repository. */
export const TCK_DIRECTORY = process.env.TCK_DIR ?? "";

/** Debian installs Python modules for this interpreter only. */
export const PYTHON = "/usr/bin/python3";

export const LUCENE_JARS = ["core", "analyzers-common", "queryparser"].map(
  (name) => `/usr/share/maven-repo/org/apache/lucene/lucene-${name}/8.x/lucene-${name}-8.x.jar`,
);

export const CHROMIUM = "/usr/bin/chromium-headless-shell";

export const JDBC_DRIVER = "/usr/share/java/postgresql.jar";

/** The directory of the npm package `sqlite3`, which needs a compiler. */
export const NODE_SQLITE3 =
  process.env.NODE_SQLITE3 ?? `/tmp/nornic-sqlite3-${process.getuid?.()}/node_modules/sqlite3`;

interface Prerequisite {
  /** Completes "needs …". */
  readonly description: string;
  isMet(): boolean;
}

const succeeds = (command: string, ...args: string[]) =>
  spawnSync(command, args, { cwd: ROOT, stdio: "ignore" }).status === 0;

const program = (debianPackage: string, command: string, flag = "--version"): Prerequisite => ({
  description: `${command} (Debian package ${debianPackage})`,
  isMet: () => succeeds(command, flag),
});

const PREREQUISITES = {
  chromium: program("chromium-headless-shell", CHROMIUM),
  curl: program("curl", "curl"),
  etcd: program("etcd-server", "etcd"),
  ext4: program("e2fsprogs", "mkfs.ext4", "-V"),
  git: program("git", "git"),
  haproxy: program("haproxy", "haproxy", "-v"),
  ip: program("iproute2", "ip", "-V"),
  nginx: program("nginx", "nginx", "-v"),
  openssl: program("openssl", "openssl", "version"),
  pgbench: program("postgresql", "pgbench"),
  postgres: program("postgresql", postgresProgram("postgres")),
  prometheus: program("prometheus", "prometheus"),
  promtool: program("prometheus", "promtool"),
  psql: program("postgresql-client", "psql"),
  python: program("python3", "python3"),
  script: program("bsdutils", "script"),
  sqlite3: program("sqlite3", "sqlite3"),
  strace: program("strace", "strace"),
  systemd: program("systemd", "systemctl"),
  xfs: program("xfsprogs", "mkfs.xfs", "-V"),
  psycopg: {
    description: "psycopg 2 and 3 (Debian packages python3-psycopg2 and python3-psycopg)",
    isMet: () => succeeds(PYTHON, "-c", "import psycopg, psycopg2"),
  },
  lucene: {
    description: "Lucene 8 and a JDK (Debian packages liblucene8-java and default-jdk-headless)",
    isMet: () => LUCENE_JARS.every(existsSync) && succeeds("javac", "--version"),
  },
  jdbc: {
    description:
      "a JDK and PostgreSQL's JDBC driver (Debian packages default-jdk-headless and libpostgresql-jdbc-java)",
    isMet: () => existsSync(JDBC_DRIVER) && succeeds("javac", "--version"),
  },
  seaweedfs: {
    description: "weed (conda-forge package seaweedfs; .ci/install-seaweedfs installs it)",
    isMet: () => succeeds("weed", "version"),
  },
  "node-sqlite3": {
    description: "the npm package sqlite3 (run .ci/install-sqlite3, or set NODE_SQLITE3)",
    isMet: () => existsSync(path.join(NODE_SQLITE3, "build/Release/node_sqlite3.node")),
  },
  linux: { description: "Linux", isMet: () => process.platform === "linux" },
  ipv6: {
    description: "IPv6 on the loopback interface",
    isMet: () =>
      Object.values(networkInterfaces())
        .flat()
        .some((one) => one?.address === "::1"),
  },
  landlock: {
    description: "Landlock (Linux 5.19 or later)",
    isMet: () => {
      const [[program = "", ...args]] = underLandlock([], [], {});
      return succeeds(program, ...args);
    },
  },
  root: { description: "root", isMet: () => process.getuid?.() === 0 },
  // Root in an unprivileged container has neither.
  namespaces: {
    description: "permission to mount file systems and create namespaces (Linux, root)",
    isMet: () => succeeds("unshare", "--mount", "--net", "--pid", "--fork", "true"),
  },
  cgroup2: {
    description: "a mounted cgroup2 file system",
    isMet: () =>
      existsSync("/proc/mounts") && /^\S+ \S+ cgroup2 /m.test(readFileSync("/proc/mounts", "utf8")),
  },
  history: {
    description: `the release ${PREVIOUS_RELEASE} in the git history (git fetch --unshallow)`,
    isMet: () => succeeds("git", "cat-file", "-e", PREVIOUS_RELEASE),
  },
  chinook: {
    description:
      "CHINOOK_FILE, the path of Chinook_Sqlite.sqlite from the GitHub repository lerocha/chinook-database",
    isMet: () => existsSync(process.env.CHINOOK_FILE ?? ""),
  },
  tck: {
    description:
      "the openCypher TCK (clone the GitHub repository opencypher/openCypher, and set TCK_DIR to its folder tck)",
    isMet: () => TCK_DIRECTORY !== "" && existsSync(path.join(TCK_DIRECTORY, "features")),
  },
} satisfies Record<string, Prerequisite>;

export type PrerequisiteName = keyof typeof PREREQUISITES;

declare module "vitest" {
  interface TaskMeta {
    /** Printed by tools/summary-reporter.mjs. */
    skipReason?: string;
  }
}

const probed = new Map<PrerequisiteName, boolean>();

function isMet(name: PrerequisiteName): boolean {
  const met = probed.get(name) ?? PREREQUISITES[name].isMet();
  probed.set(name, met);
  return met;
}

function isRequired(name: PrerequisiteName): boolean {
  const words = (process.env.TEST_REQUIRE ?? "").split(/[\s,]+/);
  return words.includes(name) || (words.includes("all") && !words.includes(`-${name}`));
}

/** @throws Error if `TEST_REQUIRE` covers a missing prerequisite */
function skipReason(names: readonly PrerequisiteName[]): string | undefined {
  const missing = names.filter((name) => !isMet(name));
  if (missing.length === 0) return undefined;
  const reason = `needs ${missing.map((name) => PREREQUISITES[name].description).join(" and ")}`;
  if (missing.some(isRequired))
    throw new Error(`TEST_REQUIRE forbids skipping a test that ${reason}`);
  return reason;
}

/** Options for `it` and `describe`: `it("title", requires("psql"), …)`. */
export function requires(
  ...names: readonly PrerequisiteName[]
): Pick<TestOptions, "skip" | "meta"> {
  const reason = skipReason(names);
  return reason === undefined ? {} : { skip: true, meta: { skipReason: reason } };
}

/** Skips the running test. For prerequisites that depend on the parameters of `it.for`. */
export function skipUnless(context: TestContext, ...names: readonly PrerequisiteName[]): void {
  const reason = skipReason(names);
  if (reason !== undefined) context.skip(reason);
}
