import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { changedSettings } from "./changed-settings.ts";
import { type LoadOptions, loadConfig } from "./load.ts";
import { PEER_SETTINGS } from "./no-effect.ts";
import { ConfigError, type Problem, renderProblems } from "./problem.ts";
import { renderConfig, shownValue } from "./render.ts";
import { environmentName, SETTING_NAMES, type SettingName, settingOf } from "./settings.ts";

const CLUSTER = {
  NORNICDB_CLUSTER_MODE: "raft",
  NORNICDB_CLUSTER_NODE_ID: "n1",
  NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688",
};

const pairWith = (timingsMs: Record<string, number>) => ({
  ...CLUSTER,
  NORNICDB_CLUSTER_MODE: "ha_standby",
  NORNICDB_CLUSTER_HA_ROLE: "primary",
  NORNICDB_CLUSTER_HA_PEER_ADDR: "b:7688",
  ...Object.fromEntries(
    Object.entries(timingsMs).map(([name, ms]) => [`NORNICDB_CLUSTER_HA_${name}`, `${ms}ms`]),
  ),
});

function problemsOf(options: LoadOptions): readonly Problem[] {
  try {
    loadConfig(options);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  return [];
}

const sentences = (env: Record<string, string>) => renderProblems(problemsOf({ env }));

/** For each kind: two valid values, and invalid ones. */
const EXAMPLES: Record<string, { good: [string, string]; bad: string[] }> = {
  duration: { good: ["2s", "3s"], bad: ["0", "-1s", "NaN", "1000000000000ms", "5 parsecs"] },
  number: { good: ["7", "8"], bad: ["-1", "NaN", "1.5", "10000000000000", "7x"] },
  ratio: { good: ["0.25", "1"], bad: ["0", "1.5", "-0.1", "10%", "NaN"] },
  boolean: { good: ["true", "false"], bad: ["maybe", "2"] },
  text: { good: ["a/b", "c/d"], bad: ["a\u0000b", "x".repeat(5000)] },
  path: {
    good: ["/a/b", "./~"],
    bad: ["~/nornic", '"/var/lib/nornic"', "'/a'", "$HOME/a", "\u0000", "x".repeat(5000)],
  },
  name: { good: ["n1", "n2"], bad: ["a b", "ö", "x".repeat(129)] },
  address: {
    good: ["127.0.0.1:1", "[::1]:2"],
    bad: ["1.2.3.4", "::1:7", "300.1.1.1:1", "h:65536"],
  },
  "list of peer": { good: ["a:h:1,b:[::1]:2", "c:h:3"], bad: ["a:h", "h:1", "a:h:0", ",a:h:1"] },
  "list of address": { good: ["h:1,i:2", "j:3"], bad: ["h", "h:1,,i:2"] },
  "list of origin": {
    good: ["https://a.example,http://b.example:81", "*"],
    bad: ["a.example", "https://a.example/x", "null"],
  },
  "list of host": {
    good: ["db.example,localhost", "*"],
    bad: ["db.example:7474", "https://db.example"],
  },
  "list of network": {
    good: ["10.0.0.0/8,::1", "10.0.0.1"],
    bad: ["proxy", "10.0.0.0/33", "10.0.0.0/8/8", "::/129"],
  },
  "list of path": { good: ["a.db,users/*", "/c"], bad: ["a,\u0000", "~/a.db"] },
  "list of text": { good: ["a,b", "c"], bad: ["a,\u0000"] },
  secret: { good: ["0123456789abcdef", "fedcba9876543210"], bad: ["x".repeat(5000)] },
  key: { good: ["a".repeat(32), "b".repeat(44)], bad: ["password", "x".repeat(5000)] },
  location: {
    good: ["file:///a/b", "file:///c"],
    bad: ["/a/b", "file://a/b", "s3://", "s3://user:secret@bucket", "s3://bucket?x=1", "ftp://a"],
  },
  url: {
    good: ["http://127.0.0.1:1", "https://localhost"],
    bad: ["localhost:1", "http://u:p@localhost"],
  },
  credentials: { good: ["u:p", "v:q"], bad: ["user", ":p", "u:"] },
  fallback: { good: ["refuse", "async:5s"], bad: ["async", "async:9000h", "later"] },
};

function examplesOf(name: SettingName): { good: [string, string]; bad: string[] } {
  const { kind } = settingOf(name);
  if (kind.name === "choice") {
    const words = kind.allowed.replace("one of ", "").split(", ");
    return { good: [words[0]!, words[1]!], bad: ["something-else"] };
  }
  return EXAMPLES[kind.name]!;
}

const parsed = (name: SettingName, text: string) => settingOf(name).kind.parse(text);

/** The settings that each TLS setting requires. */
const TLS_FILES: Readonly<Record<string, readonly string[]>> = {
  "cluster.tls": ["cluster.tls.cert_file", "cluster.tls.key_file", "cluster.tls.ca_file"],
  tls: ["tls.cert_file", "tls.key_file"],
};
/** These change the constraints on other settings; the tests of TLS, pairs and witnesses cover them. */
const SWITCHES: readonly string[] = [
  "cluster.mode",
  "cluster.tls.enabled",
  "tls.enabled",
  "witness",
];

/** Parses one setting, ignoring its constraints with other settings. */
function read(name: SettingName, options: LoadOptions): unknown {
  const others: Record<string, string> = {};
  const section = name.slice(0, Math.max(0, name.lastIndexOf(".")));
  const files = TLS_FILES[section] ?? [];
  if (files.length > 0) others[`${section}.enabled`] = "true";
  for (const file of files) if (file !== name) others[file] = "f";
  if (name.startsWith("cluster.previous_secret")) others["cluster.secret"] = "x".repeat(16);
  if (name.startsWith("backup.") && name !== "backup.url") others["backup.url"] = "file:///backup";
  if (PEER_SETTINGS.includes(name)) others["cluster.mode"] ??= "standalone";
  if (name === "admin.advertise_addr") others["admin.addr"] = "127.0.0.1:7475";
  return loadConfig({ ...options, overrides: { ...others, ...options.overrides } }).values[name];
}

function yamlOf(name: SettingName, text: string): { path: string; text: string } {
  const nested = name.split(".").reduceRight<unknown>((inner, key) => ({ [key]: inner }), text);
  return { path: "n.yaml", text: JSON.stringify(nested) };
}

describe.each(SETTING_NAMES.map((name) => ({ name })))("$name", ({ name }) => {
  const env = environmentName(name);
  const { good, bad } = examplesOf(name);

  if (!SWITCHES.includes(name)) {
    it("applies default, file, environment, flag and option in rising precedence", () => {
      const setting = settingOf(name);
      const preset = setting.default === null ? null : parsed(name, setting.default);
      if (!Object.values(TLS_FILES).flat().includes(name)) expect(read(name, {})).toEqual(preset);
      const [one, two] = good;
      const file = yamlOf(name, one);
      expect(read(name, { file })).toEqual(parsed(name, one));
      expect(read(name, { file, env: { [env]: two } })).toEqual(parsed(name, two));
      const overrides = { [name]: one };
      expect(read(name, { file, env: { [env]: two }, overrides })).toEqual(parsed(name, one));
    });
  }

  it("rejects invalid values, naming the variable (FC-159)", () => {
    for (const text of bad) {
      const [problem] = problemsOf({ env: { [env]: text } });
      expect(problem?.setting, JSON.stringify(text)).toBe(env);
      expect(problem?.allowed).toBe(settingOf(name).kind.allowed);
    }
  });
});

describe("loadConfig", () => {
  it("checks the settings of a bucket", () => {
    const rejected = (s3: Record<string, string>) => {
      const env: Record<string, string> = { NORNICDB_BACKUP_URL: "s3://bucket/prefix" };
      for (const [key, value] of Object.entries(s3)) env[`NORNICDB_BACKUP_S3_${key}`] = value;
      return problemsOf({ env }).map(({ setting }) => setting?.replace("NORNICDB_BACKUP_S3_", ""));
    };
    const ENDPOINT = "http://127.0.0.1:1";
    expect([rejected({}), rejected({ ENDPOINT })]).toEqual([["ENDPOINT"], []]);
    expect(
      rejected({ ENDPOINT, ACCESS_KEY_ID: "a", ADDRESSING: "virtual", KMS_KEY_ID: "k" }).sort(),
    ).toEqual(["ADDRESSING", "KMS_KEY_ID", "SECRET_ACCESS_KEY"]);
  });

  it("CF-38 refuses a backup setting without a URL from every source, except for a command", () => {
    for (const options of [
      { env: { NORNICDB_BACKUP_S3_ENDPOINT: "http://127.0.0.1:1" } },
      { env: { NORNICDB_BACKUP_ENCRYPTION_KEY_FILE: "backup.key" } },
      { overrides: { "backup.restore_if_empty": true } },
      { file: { path: "n.yaml", text: "backup: {retention: 1h}" } },
    ]) {
      expect(problemsOf(options)).toMatchObject([
        { sentence: expect.stringContaining("there would be no backup") },
      ]);
      expect(loadConfig({ ...options, isCommand: true }).config.backup.url).toBeNull();
    }
    expect(problemsOf({ env: { NORNICDB_BACKUP_RESTORE_IF_EMPTY: "false" } })).toEqual([]);
  });

  it("a flag overrides the environment, and an option overrides a flag (FC-162)", () => {
    const env = { NORNICDB_DATA_DIR: "/env" };
    const loaded = loadConfig({ env, flags: { "data-dir": "/flag" } });
    expect(loaded.config.dataDir).toBe("/flag");
    expect(loaded.config.mode).toBe("standalone");
    expect(loaded.config.cluster.dataDir).toBe("/flag/replication");
    expect(loaded.origins.get("data_dir")).toEqual({ source: "flag", detail: "--data-dir" });
    const overrides = { data_dir: "/option" };
    expect(loadConfig({ env, flags: { "data-dir": "/flag" }, overrides }).config.dataDir).toBe(
      "/option",
    );
  });

  it("reports ten mistakes as ten problems", () => {
    const problems = problemsOf({
      env: {
        ...CLUSTER,
        NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "0",
        NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "-5ms",
        NORNICDB_CLUSTER_RAFT_PEERS: "n1",
        NORNICDB_CLUSTER_RAFT_PEERZ: "x",
        NORNICDB_CLUSTER_READ_CONSISTENCY: "SOME",
        NORNICDB_CLUSTER_TLS_ENABLED: "perhaps",
        NORNICDB_HTTP_ADDR: "localhost",
        NORNICDB_LOG_LEVEL: "",
      },
      file: { path: "n.yaml", text: "cluster: {threadz: worker, max_lag: many}" },
    });
    expect(problems).toHaveLength(10);
  });

  it("suggests the closest name for an unknown cluster variable or file key (FC-160)", () => {
    const [variable] = problemsOf({ env: { NORNICDB_CLUSTER_RAFT_PEER: "" } });
    expect(variable?.nearest).toBe("NORNICDB_CLUSTER_RAFT_PEERS");
    const [key] = problemsOf({ file: { path: "n.yaml", text: "cluster:\n  raft:\n    peer: a" } });
    expect(key?.nearest).toBe("cluster.raft.peers");
    expect(key?.setting).toBe("n.yaml:3 cluster.raft.peer");
    expect(problemsOf({ flags: { nodeid: "x" } })[0]?.nearest).toBe("node-id");
  });

  it("CF-38 refuses an unknown variable, except those of NornicDB and Kubernetes", () => {
    for (const name of ["HTTP_ADRR", "BACKUP_DIR", "ENCRYPTION_KEY_FILE", "S3_BUCKET", "PORT", "X"])
      expect(problemsOf({ env: { [`NORNICDB_${name}`]: "1" } })).toMatchObject([
        { setting: `NORNICDB_${name}` },
      ]);
    for (const name of ["EMBEDDING_MODEL", "BOLT_PORT", "ENCRYPTION_ENABLED", "NO_AUTH"]) {
      const { warnings } = loadConfig({ env: { [`NORNICDB_${name}`]: "1" } });
      expect(warnings).toMatchObject([{ setting: `NORNICDB_${name}` }]);
    }
    const links = {
      NORNICDB_SERVICE_HOST: "127.0.0.1",
      NORNICDB_SERVICE_PORT_BOLT: "7687",
      NORNICDB_PORT: "tcp://127.0.0.1:7687",
      NORNICDB_PORT_7687_TCP: "tcp://127.0.0.1:7687",
      NORNICDB_HEADLESS_SERVICE_PORT: "7687",
      NORNICDB_HEADLESS_PORT_7687_TCP_PROTO: "tcp",
      NORNICDB_BACKUP_PORT: "tcp://127.0.0.1:8333",
      NORNICDB_CLUSTER_SERVICE_HOST: "10.0.0.1",
      NORNICDB_CLUSTER_PORT: "tcp://10.0.0.1:7688",
      NORNICDB_CLUSTER_PORT_7688_TCP_ADDR: "10.0.0.1",
      NORNICDB_ENDPOINT: "http://127.0.0.1:7474",
    };
    expect(loadConfig({ env: links }).warnings).toEqual([]);
  });

  it("refuses sqlite_local_files from every source, and names local_files", () => {
    for (const options of [
      { env: { NORNICDB_SQLITE_LOCAL_FILES: "cache.db" } },
      { file: { path: "node.yaml", text: "sqlite_local_files: [cache.db]" } },
      { overrides: { sqlite_local_files: "cache.db" } },
    ])
      expect(renderProblems(problemsOf(options))).toMatch(/did you mean (NORNICDB_)?local_files/i);
  });

  it("CF-6 rejects incompatible timeouts (FC-159)", () => {
    const text = sentences({ ...CLUSTER, NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "100ms" });
    expect(text).toContain("must be longer than NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT");
    expect(text).toContain("NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: must not be longer");
    const pair = sentences(pairWith({ HEARTBEAT_MS: 1_000, LEASE_TTL: 2_000 }));
    expect(pair).toContain("NORNICDB_CLUSTER_HA_LEASE_TTL: must be at least three times");
  });

  it.each([
    [{ FAILOVER_TIMEOUT: 10_000 }, [1_000, 3_000, 10_000]],
    [{ FAILOVER_TIMEOUT: 1_000 }, [200, 3_000, 1_000]],
    [{ LEASE_TTL: 2_000 }, [400, 2_000, 3_000]],
    [{ CONTACT_TIMEOUT: 30 }, [10, 3_000, 3_000]],
    [{ CONTACT_TIMEOUT: 8_000 }, [1_000, 3_000, 8_000]],
    [{ HEARTBEAT_MS: 200 }, [200, 3_000, 3_000]],
    [{ HEARTBEAT_MS: 2_000 }, [2_000, 6_000, 6_000]],
  ])("CF-6 a pair with %o has the heartbeat, lease and failover timeout %o", (given, expected) => {
    const { ha } = loadConfig({ env: pairWith(given) }).config;
    expect([ha.heartbeatMs, ha.leaseTtlMs, ha.failoverTimeoutMs]).toEqual(expected);
  });

  it("CF-6 a timing that is not set never stops the start of a pair", () => {
    const durations = [100, 999, 1_000, 2_999, 3_000, 5_000, 5_001, 20_000];
    for (const name of ["HEARTBEAT_MS", "CONTACT_TIMEOUT", "FAILOVER_TIMEOUT", "LEASE_TTL"])
      for (const ms of durations) expect(sentences(pairWith({ [name]: ms })), name).toBe("");
    for (const FAILOVER_TIMEOUT of durations)
      for (const LEASE_TTL of durations)
        expect(sentences(pairWith({ FAILOVER_TIMEOUT, LEASE_TTL }))).toBe("");
  });

  it("rejects duplicate peers and the own address, and warns about an even number of voters (FC-158)", () => {
    const env = { ...CLUSTER, NORNICDB_CLUSTER_RAFT_PEERS: "n2:a:1,n2:b:1,n3:127.0.0.1:7688" };
    // A node that does not bootstrap may keep a peer list with its former name.
    expect(sentences(env)).not.toContain("own address");
    const text = sentences({ ...env, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" });
    expect(text).toContain("names n2 twice");
    expect(text).toContain("gives n3 this node's own address");
    const even = { ...CLUSTER, NORNICDB_CLUSTER_RAFT_PEERS: "n1:127.0.0.1:7688,n2:a:1" };
    expect(loadConfig({ env: even }).warnings[0]?.sentence).toContain("2 voters");
  });

  it("reads bootstrap: once, and rejects a join setting that cannot take effect", () => {
    const once = { ...CLUSTER, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once" };
    expect(loadConfig({ env: once }).config.raft).toMatchObject({
      bootstrap: true,
    });
    const join = (list: string) => ({ ...CLUSTER, NORNICDB_CLUSTER_RAFT_JOIN: list });
    expect(loadConfig({ env: join("a:1") }).config.raft.join).toEqual([{ host: "a", port: 1 }]);
    expect(sentences({ ...join("a:1"), ...once })).toContain("cannot be combined");
    expect(sentences(join("0.0.0.0:1"))).toContain("wildcard");
    expect(sentences(join("127.0.0.1:7688"))).toContain("only this node's own address");
  });

  it("replaces an advertised wildcard only if the machine has exactly one address", () => {
    const env = {
      ...CLUSTER,
      NORNICDB_CLUSTER_BIND_ADDR: "0.0.0.0:7688",
      NORNICDB_CLUSTER_SECRET: "0123456789abcdef",
    };
    expect(sentences(env)).toContain("NORNICDB_CLUSTER_ADVERTISE_ADDR: is a wildcard");
    expect(problemsOf({ env, interfaces: ["10.0.0.1", "10.0.0.2"] })).toHaveLength(1);
    const { config } = loadConfig({ env, interfaces: ["10.0.0.1"] });
    expect(config.cluster.advertise).toEqual({ host: "10.0.0.1", port: 7688 });
  });

  it("CF-9 rejects an unauthenticated non-loopback cluster port, listing the remedies", () => {
    const env = { ...CLUSTER, NORNICDB_CLUSTER_BIND_ADDR: "10.0.0.1:7688" };
    const text = sentences(env);
    for (const cure of ["TLS_ENABLED", "SECRET", "INSECURE"]) {
      expect(text).toContain(`NORNICDB_CLUSTER_${cure}`);
    }
    expect(sentences({ ...env, NORNICDB_CLUSTER_INSECURE: "yes" })).toBe("");
    expect(sentences({ ...env, NORNICDB_CLUSTER_SECRET: "0123456789abcdef" })).toBe("");
  });

  it("refuses an empty file, with which a member would run alone", () => {
    expect(() => loadConfig({ file: { text: "\n", path: "n.yaml" } })).toThrow("n.yaml: is empty");
    expect(loadConfig({ file: { text: "# nothing yet\n", path: "n.yaml" } }).warnings).toEqual([]);
  });

  it("accepts NornicDB's aliases for variables and values, with a warning", () => {
    const secret = "0123456789abcdef0123456789abcdef";
    const env = {
      ...CLUSTER,
      NORNICDB_CLUSTER_MODE: "ha_standby",
      NORNICDB_CLUSTER_HA_ROLE: "primary",
      NORNICDB_CLUSTER_HA_PEER_ADDR: "127.0.0.1:7689",
      NORNICDB_CLUSTER_HA_SYNC_MODE: "quorum",
      NORNICDB_CLUSTER_REPLICATION_SECRET: secret,
    };
    const { values, warnings } = loadConfig({ env });
    expect(values["cluster.ha.sync_mode"]).toBe("sync");
    expect(values["cluster.secret"]?.reveal()).toBe(secret);
    expect(renderProblems(warnings)).toContain(
      "NORNICDB_CLUSTER_REPLICATION_SECRET: is an alias of NORNICDB_CLUSTER_SECRET",
    );
    expect(renderProblems(warnings)).toContain("quorum is an alias of sync");
    const both = (own: string) => sentences({ ...env, NORNICDB_CLUSTER_SECRET: own });
    expect(both(secret)).toBe("");
    expect(both(`${secret}!`)).toContain("differs from NORNICDB_CLUSTER_SECRET");
    expect(both(`${secret}!`)).not.toContain(secret);
  });

  it("an incomplete TLS configuration never falls back to plaintext (FC-165)", () => {
    const text = sentences({ ...CLUSTER, NORNICDB_CLUSTER_TLS_ENABLED: "true" });
    for (const file of ["CERT", "KEY", "CA"])
      expect(text).toContain(`TLS_${file}_FILE: is missing`);
    const loose = { ...CLUSTER, NORNICDB_CLUSTER_TLS_CERT_FILE: "c" };
    expect(sentences(loose)).toContain("has no effect without NORNICDB_CLUSTER_TLS_ENABLED");
    const clients = sentences({ NORNICDB_TLS_ENABLED: "true", NORNICDB_TLS_CERT_FILE: "c" });
    expect(clients).toContain("NORNICDB_TLS_KEY_FILE: is missing");
    const idle = sentences({ NORNICDB_TLS_KEY_FILE: "k" });
    expect(idle).toContain("NORNICDB_TLS_KEY_FILE: has no effect without NORNICDB_TLS_ENABLED");
    const { warnings } = loadConfig({ env: { NORNICDB_BOLT_TLS_LEVEL: "optional" } });
    expect(warnings.map(({ setting }) => setting)).toEqual(["NORNICDB_BOLT_TLS_LEVEL"]);
  });

  it("a standby pair needs role, peer, and the address of its arbiter", () => {
    const env = { ...CLUSTER, NORNICDB_CLUSTER_MODE: "ha_standby" };
    const text = sentences({ ...env, NORNICDB_CLUSTER_HA_ARBITER: "witness" });
    expect(text.split("\n").map((line) => line.split(":")[0])).toEqual([
      "NORNICDB_CLUSTER_HA_ROLE",
      "NORNICDB_CLUSTER_HA_PEER_ADDR",
      "NORNICDB_CLUSTER_HA_ARBITER_ADDR",
    ]);
    const two = {
      NORNICDB_CLUSTER_HA_ARBITER_ADDR: "a:1,b:1",
      NORNICDB_CLUSTER_HA_ARBITER_AUTH: "u:p",
    };
    const wrong = sentences({ ...env, ...two, NORNICDB_CLUSTER_HA_ARBITER: "witness" });
    expect(wrong).toContain("ARBITER_ADDR: lists several witnesses");
    expect(wrong).toContain("ARBITER_AUTH: has no effect without");
    expect(sentences({ ...env, ...two, NORNICDB_CLUSTER_HA_ARBITER: "etcd" })).not.toContain(
      "ARBITER",
    );
  });

  it("a witness has no mode, and its port needs authentication like a node's", () => {
    const open = problemsOf({ flags: { witness: "true" } });
    expect(open.map(({ setting }) => setting)).toEqual(["NORNICDB_CLUSTER_BIND_ADDR"]);
    const env = { NORNICDB_WITNESS: "true", NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0" };
    expect(loadConfig({ env }).config.witness).toBe(true);
    expect(sentences({ ...env, NORNICDB_CLUSTER_MODE: "raft" })).toContain(
      "NORNICDB_WITNESS: cannot be combined with",
    );
  });

  it("CF-12 never prints a secret (FC-172)", () => {
    const hidden = "hidden-in-plain-sight";
    const env = { NORNICDB_CLUSTER_SECRET: hidden, NORNICDB_AUTH: `user:${hidden}` };
    const loaded = loadConfig({ env });
    const shown = [
      renderConfig(loaded, { origins: true }),
      JSON.stringify(loaded),
      inspect(loaded, { depth: null }),
      `${loaded.config.cluster.secret}`,
    ].join("\n");
    expect(shown).not.toContain(hidden);
    expect(loaded.config.cluster.secret?.reveal()).toBe(hidden);
    const bad = problemsOf({ env: { NORNICDB_AUTH: `:${hidden}` } });
    expect(JSON.stringify(bad)).not.toContain(hidden);
    expect(bad).toHaveLength(1);
  });

  it("rejects a setting without a value in any source, and allows an empty section", () => {
    const saidOf = (text: string) => renderProblems(problemsOf({ file: { path: "n.yaml", text } }));
    for (const name of SETTING_NAMES) {
      const steps = name.split(".");
      const text = steps.map((step, depth) => `${"  ".repeat(depth)}${step}:`).join("\n");
      expect(saidOf(text), name).toContain(`n.yaml: ${name}: has no value`);
    }
    expect(saidOf("http:\ncluster:\n  raft:\n")).toBe("");
    expect(saidOf("auth:\u00a0u:p\nhttp:\n")).toContain("line 1: has a non-breaking space");
    expect(saidOf("auth: “u:p”")).toContain("typographic quote");
    expect(sentences({ NORNICDB_AUTH: '"u:p"' })).toContain("without quotes around it");
  });

  it("rejects a short secret, and accepts a secret without TLS", () => {
    const env = { ...CLUSTER, NORNICDB_CLUSTER_SECRET: "short" };
    expect(sentences(env)).toBe("NORNICDB_CLUSTER_SECRET: has 5 bytes; at least 16 are needed");
    const secret = { NORNICDB_CLUSTER_SECRET: "0123456789abcdef" };
    const warningsOf = (more: Record<string, string>) =>
      renderProblems(loadConfig({ env: { ...CLUSTER, ...secret, ...more } }).warnings);
    const reachable = { NORNICDB_CLUSTER_BIND_ADDR: "192.0.2.1:7688" };
    expect(warningsOf(reachable)).toBe("");
  });

  it.each(["HTTP", "BOLT", "SQL", "ADMIN", "HRANA"])(
    "CF-32 the %s listener opens off loopback only with credentials, or if none may open it",
    (listener) => {
      const variable = `NORNICDB_${listener}_ADDR`;
      const at = (host: string, more = {}) =>
        sentences({ NORNICDB_SQL_ENABLED: "true", [variable]: `${host}:9`, ...more });
      const refusal = `${variable}: would accept remote connections without authentication`;
      for (const host of ["", "[::]", "db.example", "[::ffff:0.0.0.0]"]) {
        expect(at(host)).toContain(refusal);
        expect(at(host, { NORNICDB_AUTH: "u:p" })).toBe("");
        expect(at(host, { NORNICDB_AUTH_TOKENS_FILE: "/t" })).toBe("");
        const isClosed = listener === "ADMIN" || listener === "HRANA";
        expect(at(host, { NORNICDB_AUTH: "none" }).includes(refusal)).toBe(isClosed);
      }
      for (const host of ["localhost", "127.0.0.2", "[::1]", "[::ffff:127.0.0.1]"])
        expect(at(host)).toBe("");
    },
  );

  it("CF-33 refuses a variable that nothing has expanded, and names the remedy", () => {
    const saidOf = (text: string) => renderProblems(problemsOf({ file: { path: "n.yaml", text } }));
    const braced = (name: string) => `$\{${name}}`;
    expect(saidOf(`auth: admin:${braced("ADMIN_PASSWORD")}`)).toBe(
      "n.yaml:1 auth: refers to a variable, but the file expands no variables; set NORNICDB_AUTH in the environment, or use auth_tokens_file",
    );
    const name = "A_LONG_NAME_OF_SOME_VARIABLE_OF_OURS";
    const forms = [braced(name), braced(`${name}:-x`), `$${name}`, `$(${name})`, `%${name}%`];
    for (const form of [...forms, `{{ ${name} }}`]) {
      for (const [setting, value] of [
        ["auth", `admin:${form}`],
        ["cluster.secret", form],
        ["cluster.ha.arbiter_auth", `etcd:${form}`],
        ["backup.encryption_key", form],
        ["backup.s3.secret_access_key", form],
        ["backup.url", `s3://bucket/${form}/db`],
        ["data_dir", `/var/lib/${form}/data`],
        ["files", `/uploads,/srv/${form}`],
      ] as const) {
        const text = setting
          .split(".")
          .reduceRight((inner, key) => `{${key}: ${inner}}`, `"${value}"`);
        expect(saidOf(text), text).toContain(`${setting}: refers to a variable, but the file`);
        expect(sentences({ [environmentName(setting)]: value })).toContain("was not expanded");
      }
    }
    for (const password of ["pa$$word", "$ecret", "x$HOME", "$2b$10$Abc", "100%SURE%"])
      expect(saidOf(`auth: admin:${password}`)).toBe("");
    for (const path of ["./$NAME", "/mnt/c$/data", "/srv/$Recycle.Bin"])
      expect(saidOf(`data_dir: ${path}`)).toBe("");
    expect(saidOf("backup: {url: 'file:///caf%C3%A9%EF%BB%BF'}")).toBe("");
  });

  it("a tokens file counts as authentication, and makes a password ineffective", () => {
    const env = { NORNICDB_HTTP_ADDR: "0.0.0.0:7474", NORNICDB_AUTH_TOKENS_FILE: "/t" };
    const warningsOf = (more: Record<string, string>) =>
      renderProblems(loadConfig({ env: { ...env, ...more } }).warnings);
    expect(warningsOf({})).toBe("");
    expect(warningsOf({ NORNICDB_AUTH: "u:p" })).toBe(
      "NORNICDB_AUTH: has no effect when NORNICDB_AUTH_TOKENS_FILE is set: only its tokens are accepted; keep one",
    );
  });

  it.each([
    [
      "two members",
      { NORNICDB_CLUSTER_RAFT_PEERS: "n2:localhost:9,n3:127.0.0.1:9" },
      "127.0.0.1:9 under two names",
    ],
    [
      "HTTP and peers",
      { NORNICDB_HTTP_ADDR: "0.0.0.0:7688" },
      "the address of NORNICDB_CLUSTER_BIND_ADDR",
    ],
    ["HTTP and Bolt", { NORNICDB_BOLT_ADDR: "0.0.0.0:7474" }, "the address of NORNICDB_HTTP_ADDR"],
  ])("rejects a shared address for %s", (_whom, env, said) => {
    expect(sentences({ ...CLUSTER, ...env })).toContain(said);
  });

  it("a hostile file pollutes no prototype, expands no alias and is parsed quickly (FC-175)", () => {
    const keys = "__proto__: {polluted: 1}\nconstructor: {prototype: {polluted: 1}}";
    expect(problemsOf({ file: { path: "n.yaml", text: keys } })).toHaveLength(2);
    expect(({} as Record<string, unknown>).polluted).toBeUndefined();
    const bomb = "a: &a [x, x]\nb: &b [*a, *a]\nc: [*b, *b, *b]";
    expect(problemsOf({ file: { path: "n.yaml", text: bomb } }).length).toBeGreaterThan(0);
    const long = problemsOf({ file: { path: "n.yaml", text: "#".repeat(300_000) } });
    expect(renderProblems(long)).toContain("the limit is 262144");
    const deep = { path: "n.yaml", text: `a: ${"[".repeat(100_000)}` };
    expect(problemsOf({ file: deep }).length).toBeGreaterThan(0);
    expect(problemsOf({ file: { path: "n.yaml", text: "cluster: {mode: raft" } })).toHaveLength(1);
  });

  it("the rendered configuration round-trips and shows each value's origin", () => {
    const file = { path: "n.yaml", text: "cluster:\n  raft:\n    peers: [a:h:1, b:h:2]\n" };
    const loaded = loadConfig({ env: CLUSTER, file });
    const shown = renderConfig(loaded, { origins: true });
    expect(shown).toContain("mode: raft # environment: NORNICDB_CLUSTER_MODE");
    expect(shown).toContain("peers: a:h:1,b:h:2 # file: n.yaml:3 cluster.raft.peers");
    expect(parse(shown).cluster.node_id).toBe("n1");
    const again = loadConfig({ file: { path: "shown.yaml", text: shown } });
    for (const name of SETTING_NAMES)
      expect(shownValue(again, name)).toBe(shownValue(loaded, name));
    expect(again.config).toEqual(loaded.config);
    expect(Object.isFrozen(loaded.config.raft.peers[0])).toBe(true);
  });

  it("CF-24 a reload compares values and separates live settings from those that need a restart", () => {
    const of = (overrides: NonNullable<LoadOptions["overrides"]>) => loadConfig({ overrides });
    const secret = "cluster.secret";
    const started = of({ "log.level": "info", [secret]: "0123456789abcdef" });
    const last = of({ "log.level": "debug", [secret]: "0123456789abcdef", "http.enabled": false });
    const now = of({ "log.level": "debug", [secret]: "fedcba9876543210", "http.enabled": false });
    expect(changedSettings({ started, last }, now)).toEqual({
      live: ["cluster.secret"],
      needsRestart: ["http.enabled"],
    });
    expect(changedSettings({ started, last }, started).needsRestart).toEqual([]);
  });

  it("a previous secret requires the new one, the minimum length and a single source", () => {
    const previous = { NORNICDB_CLUSTER_PREVIOUS_SECRET: "0123456789abcdef" };
    expect(sentences(previous)).toContain("set NORNICDB_CLUSTER_SECRET_FILE too");
    const both = { ...previous, NORNICDB_CLUSTER_SECRET: "fedcba9876543210" };
    expect(sentences(both)).toBe("");
    expect(sentences({ ...both, NORNICDB_CLUSTER_PREVIOUS_SECRET: "short" })).toContain(
      "has 5 bytes",
    );
    expect(sentences({ ...both, NORNICDB_CLUSTER_PREVIOUS_SECRET_FILE: "/f" })).toContain(
      "keep one",
    );
  });

  it.each([
    ["RAFT_PEERS", "n1:127.0.0.1:7701,n2:127.0.0.1:7702"],
    ["RAFT_BOOTSTRAP", "once"],
    ["RAFT_JOIN", "127.0.0.1:7701"],
    ["RAFT_LEARNER", "true"],
    ["HA_ROLE", "primary"],
    ["HA_PEER_ADDR", "127.0.0.1:7701"],
    ["HA_PEERS", "a:127.0.0.1:7701,b:127.0.0.1:7702"],
    ["HA_ARBITER", "witness"],
    ["HA_ARBITER_ADDR", "127.0.0.1:7701"],
    ["REGION_ID", "eu"],
    ["PRIMARY_REGION", "eu"],
    ["REMOTE_REGIONS", "us:127.0.0.1:7701"],
  ])("CF-36 refuses %s without a mode", (name, value) => {
    const env = { [`NORNICDB_CLUSTER_${name}`]: value };
    expect(sentences(env)).toContain(`${name}: is set, but NORNICDB_CLUSTER_MODE`);
    expect(sentences({ ...env, NORNICDB_CLUSTER_MODE: "standalone" })).toBe("");
  });

  it("CF-26 warns once about a non-default setting that has no effect", () => {
    const warningsOf = (env: Record<string, string>) =>
      renderProblems(loadConfig({ env }).warnings);
    expect(warningsOf({ NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "500" })).toBe(
      "NORNICDB_CLUSTER_HA_HEARTBEAT_MS: has no effect in mode standalone, only in ha_standby",
    );
    const level = (value: string) => ({ ...CLUSTER, NORNICDB_CLUSTER_WRITE_CONSISTENCY: value });
    expect(warningsOf(level("ALL"))).toBe("");
    expect(warningsOf(level("ONE"))).toContain("in mode raft a write always waits for a majority");
    expect(warningsOf({ NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "1000" })).toBe("");
    expect(warningsOf({ ...CLUSTER, NORNICDB_CLUSTER_RAFT_MAX_APPEND_ENTRIES: "5" })).toBe("");
    const witness = { NORNICDB_WITNESS: "true", NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688" };
    expect(warningsOf(witness)).toBe("");
    expect(warningsOf({ ...witness, NORNICDB_CLUSTER_HA_LEASE_TTL: "4s" })).toContain(
      "on a witness",
    );
  });
});

it.each([
  ["raft", "NORNICDB_CLUSTER_RAFT_PEERS"],
  ["ha_standby", "NORNICDB_CLUSTER_HA_PEER_ADDR"],
  ["multi_region", "NORNICDB_CLUSTER_REMOTE_REGIONS"],
])("the mode %s without other settings first names the launcher and %s", (mode, peers) => {
  const env = { NORNICDB_CLUSTER_MODE: mode };
  const [first, second] = sentences(env).split("\n");
  expect(first).toContain(`npx nornic-replication cluster --mode ${mode}`);
  expect(second).toContain(peers);
  expect(sentences({ ...env, npm_package_name: "nornic-replication" }).split("\n")[0]).toBe(
    `NORNICDB_CLUSTER_MODE: to try ${mode} on one machine, run: npm run cluster -- --mode ${mode}`,
  );
  expect(sentences({ ...env, NORNICDB_CLUSTER_NODE_ID: "n1" })).not.toContain("npx");
});
