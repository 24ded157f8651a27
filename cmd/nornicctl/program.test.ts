import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generate } from "selfsigned";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { problem } from "../../pkg/replication/catalogue.ts";
import { run } from "../../test/support/nornicctl.ts";
import { Client, textOf } from "./client.ts";

const folder = mkdtempSync(join(tmpdir(), "nornicctl-"));
const servers: Server[] = [];

afterEach(async () => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
});
afterAll(() => rmSync(folder, { recursive: true }));

async function serve(listener: RequestListener, tls?: ServerOptions): Promise<string> {
  const server = tls ? createTlsServer(tls, listener) : createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http${tls ? "s" : ""}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A stub node with a fixed status and body per path. */
function node(answers: Record<string, readonly [number, unknown]>): RequestListener {
  return (request, reply) => {
    const [status, body] = answers[request.url ?? ""] ?? [404, { code: "NOT_FOUND", detail: "no" }];
    reply.writeHead(status).end(typeof body === "string" ? body : JSON.stringify(body));
  };
}

/** An address without a listener, obtained by binding a port and closing it. */
async function closedAddress(): Promise<string> {
  const url = await serve(() => {});
  const server = servers.pop();
  await new Promise((resolve) => server?.close(resolve));
  return url;
}

const HEALTH = { status: "ok", replication: { node_id: "n1", mode: "standalone", lag_ms: 0 } };
const HEALTHY = {
  "/health": [200, HEALTH],
  "/cluster/status": [200, { cluster_id: "c", leader: { id: "n1" }, members: [{ id: "n1" }] }],
  "/admin/raft/state": [200, { first_index: 1, last_index: 9, log_bytes: 2048 }],
  "/admin/wal/position": [200, { applied: { index: 9 }, storage_durable: { index: 4 } }],
} as const;

it("status shows the fault tolerance, and a missing setting as a warning", async () => {
  const tolerance = { survives: "no loss of a node", remedy: "set cluster.ha.arbiter" };
  const problems = [problem("fault_tolerance_limited", tolerance.remedy)];
  const replication = { ...HEALTH.replication, fault_tolerance: tolerance, problems };
  const url = await serve(node({ ...HEALTHY, "/health": [200, { ...HEALTH, replication }] }));
  const { exit, out } = await run(["status", "--endpoint", url]);
  expect(out).toMatch(/^survives +no loss of a node\nwarning +set cluster.ha.arbiter$/m);
  expect(exit).toBe(0);
});

describe("untrusted responses", () => {
  it("escapes terminal control sequences and line breaks", async () => {
    const evil = "n1\u001b[2J\nhealthy yes\u202e\u009b";
    const own = { ...HEALTH.replication, node_id: evil };
    const url = await serve(
      node({ ...HEALTHY, "/health": [200, { ...HEALTH, replication: own }] }),
    );
    const { out } = await run(["status", "--endpoint", url]);
    expect(out.split("\n")[0]).toContain("n1\\u{1b}[2J\\nhealthy yes\\u{202e}\\u{9b}");
    const problem = { code: "CONFLICT\n", detail: "\u001b[31mred", hint: "x\ry".repeat(9_000) };
    const bad = await serve(node({ "/health": [409, problem] }));
    const { err } = await run(["status", "--endpoint", bad]);
    expect(err).toMatch(
      /^CONFLICT\\n: .*\\u\{1b\}\[31mred\nnext: x\\u\{d\}y.*… \(27000 characters\)\n$/,
    );
  });

  it("rejects an endless response without buffering it", async () => {
    const chunk = new Uint8Array(1024 * 1024);
    let chunks = 0;
    const endless = new ReadableStream({
      pull(controller) {
        chunks += 1;
        controller.enqueue(chunk);
      },
    });
    const reading = textOf(new Response(endless), "http://n1.example");
    await expect(reading).rejects.toThrow(
      "the response of http://n1.example exceeds 67108864 bytes",
    );
    expect(chunks).toBeLessThan(70);
  });
});

describe("usage", () => {
  it("lists the available subcommands", async () => {
    expect((await run(["wal"])).err).toContain("missing subcommand: info or verify");
  });

  it("exits 64 for an invalid command line, with cause and next step, in text and JSON", async () => {
    for (const args of [
      ["nope"],
      ["wal"],
      ["snapshot", "info"],
      ["lag", "--max", "x"],
      ["status", "-q"],
    ]) {
      const { exit, out, err } = await run(args);
      expect([exit, out], args.join(" ")).toEqual([64, ""]);
      const known = args.filter((arg) => /^[a-z]{3,}$/.test(arg) && arg !== "nope");
      const next = ["nornicctl", ...known, "--help"].join(" ");
      expect(err).toMatch(new RegExp(`^USAGE: .+\nnext: ${next}\n$`, "m"));
    }
    const { exit, err } = await run(["nope", "--json"]);
    expect(exit).toBe(64);
    expect(JSON.parse(err)).toEqual({
      error: {
        code: "USAGE",
        cause: "unknown command 'nope'",
        next: "nornicctl --help",
        exit: 64,
      },
    });
    expect((await run(["--help"])).exit).toBe(0);
  });

  it("rejects an invalid endpoint URL, and one with a password without echoing it", async () => {
    for (const endpoint of ["ftp://h", "http://", "http://user:hidden@h", ",", "http://a,"]) {
      const { exit, err } = await run(["status", "--endpoint", endpoint]);
      expect(exit, endpoint).toBe(64);
      expect(err).not.toContain("hidden");
    }
  });
});

describe("online subcommands", () => {
  it("status prints an aligned table and exits 2 for an unhealthy node", async () => {
    const url = await serve(node(HEALTHY));
    const good = await run(["status", "--endpoint", url]);
    expect(good.exit).toBe(0);
    expect(good.out).toContain("log        1..9, 2.0 KiB\n");
    expect(good.err).toBe("");
    const ill = { ...HEALTHY, "/health": [503, { ...HEALTH, status: "unhealthy" }] } as const;
    const bad = await run(["status", "--json"], { NORNICDB_ENDPOINT: await serve(node(ill)) });
    expect(bad.exit).toBe(2);
    expect(JSON.parse(bad.out)).toMatchObject({ healthy: false, cluster: { cluster_id: "c" } });
  });

  it("verify exits 2 on a mismatch, and lag above its limit (FC-124)", async () => {
    const report = { equal: false, position: { index: 5 }, shards: 1024, differing: [3] };
    const lagging = { lag_entries: 0, lag_ms: 0, peers: [{ id: "n2", lag_entries: 11 }] };
    const url = await serve(
      node({ "/admin/verify": [200, report], "/admin/replication/lag": [200, lagging] }),
    );
    const verified = await run(["verify", "--endpoint", url]);
    expect(verified.exit).toBe(2);
    expect(verified.out).toContain("different at index 5: 1 of 1024 shards");
    const nodes = [
      { id: "n1", status: "equal", reason: null, action: "none" },
      { id: "n2", status: "different", reason: null, action: "repair" },
    ];
    const rounds = [
      { index: 6, nodes },
      { index: 7, nodes: [] },
    ];
    const replicated = async (replicas: object, equal: boolean) => {
      const body = { ...report, differing: [], equal, replicas };
      const at = await serve(node({ "/admin/verify": [200, body] }));
      return run(["verify", "--endpoint", at]);
    };
    const repaired = await replicated({ equal: true, rounds }, true);
    expect(repaired.exit).toBe(0);
    expect(repaired.out).toContain("replicas: equal after repairs at index 7\n");
    expect(repaired.out).toMatch(/^n2 {2}different {2}repair$/m);
    const leaderless = await replicated({ equal: false, reason: "no leader is known" }, false);
    expect([leaderless.exit, leaderless.out]).toEqual([
      2,
      expect.stringContaining("not compared: no"),
    ]);
    expect((await run(["lag", "--endpoint", url])).exit).toBe(0);
    expect((await run(["lag", "--endpoint", url, "--max", "11"])).exit).toBe(0);
    expect((await run(["lag", "--endpoint", url, "--max", "10"])).exit).toBe(2);
  });

  it("history shows the last events, oldest first", async () => {
    const events = [1, 2, 3].map((sequence) => ({ sequence, kind: "role", role: "leader", at: 0 }));
    const url = await serve(node({ "/admin/history": [200, { events }] }));
    const { out } = await run(["history", "--limit", "2", "--endpoint", url]);
    expect(out.split("\n").map((line) => line[0])).toEqual(["2", "3", undefined]);
    expect(out).toContain("1970-01-01T00:00:00.000Z  role  this node is leader\n");
  });

  it("history includes a pair's role changes from before the last startup", async () => {
    const lost = { at: 0, event: "salvaged", epoch: 3, cause: "not in b's log", entries: 7 };
    const failovers = [{ at: 0, event: "became_primary", epoch: 2, cause: "x" }, lost];
    const url = await serve(node({ "/admin/history": [200, { failovers, events: [] }] }));
    const { out } = await run(["history", "--limit", "1", "--endpoint", url]);
    expect(out).toBe(
      "1970-01-01T00:00:00.000Z  writes salvaged  not in b's log; 7 entries (epoch 3)\n" +
        "\nsince the start\nno events yet\n",
    );
    const json = await run(["history", "--json", "--endpoint", url]);
    expect(JSON.parse(json.out)).toMatchObject({ failovers, events: [] });
  });

  it("uses the first endpoint that responds, and exits 3 if none does", async () => {
    const [gone, url] = [await closedAddress(), await serve(node(HEALTHY))];
    const { exit, out } = await run(["status", "--json", "--endpoint", `${gone}, ${url}/`]);
    expect(exit).toBe(0);
    expect(JSON.parse(out).endpoint).toBe(url);
    const none = await run(["status", "--endpoint", `${gone},${await closedAddress()}`]);
    expect(none.exit).toBe(3);
    expect(none.err).toContain(`UNREACHABLE: ${gone}: connection refused`);
  });

  it("NC-51 writes a report while the node is down, notes that, and overwrites no file", async () => {
    const file = join(folder, "report.json");
    const env = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };
    const args = [
      "report",
      file,
      "--endpoint",
      await closedAddress(),
      "--data-dir",
      join(folder, "no"),
    ];
    const { exit, out } = await run(args, env);
    expect([exit, out]).toEqual([0, expect.stringContaining("unavailable: /health, ")]);
    const { pages } = JSON.parse(readFileSync(file, "utf8"));
    expect(pages["/health"].unavailable).toMatch(/^UNREACHABLE: /);
    expect((await run(args, env)).exit).toBe(1);
  });

  it("exits 75 for a transient error, even if another endpoint is down", async () => {
    const problem = (code: string, more = {}) =>
      [503, { code, detail: "not now", ...more }] as const;
    for (const code of ["OVERLOADED", "SHUTTING_DOWN", "NO_LEADER", "NO_QUORUM"]) {
      const url = await serve(node({ "/admin/verify": problem(code) }));
      const { exit, err } = await run(["verify", "--endpoint", `${url},${await closedAddress()}`]);
      expect([exit, err.split(":")[0]]).toEqual([75, code]);
    }
    const busy = problem("CONFLICT", { retryAfterMs: 1000, hint: "later" });
    const url = await serve(node({ "/admin/verify": busy }));
    const { exit, err } = await run(["verify", "--endpoint", url]);
    expect(exit).toBe(75);
    expect(err).toContain("next: later\n");
    const leader = { id: "n2", http: "http://h:1" };
    const follower = await serve(node({ "/admin/verify": problem("NOT_LEADER", { leader }) }));
    expect((await run(["verify", "--endpoint", follower])).err).toContain("--endpoint http://h:1");
  });

  it("verifies an https endpoint against the given CA", async () => {
    const { cert, private: key } = await generate([{ name: "commonName", value: "127.0.0.1" }], {
      keyType: "ec",
      extensions: [{ name: "subjectAltName", altNames: [{ type: 7, ip: "127.0.0.1" }] }],
    });
    const url = await serve(node(HEALTHY), { cert, key });
    const caFile = join(folder, "ca.pem");
    writeFileSync(caFile, cert);
    expect((await run(["status", "--endpoint", url, "--ca-file", caFile])).exit).toBe(0);
    expect((await run(["status", "--endpoint", url], { NORNICDB_CA_FILE: caFile })).exit).toBe(0);
    const unknown = await run(["status", "--endpoint", url]);
    expect([unknown.exit, unknown.err]).toEqual([3, expect.stringContaining("with --ca-file or")]);
    const missing = await run(["status", "--endpoint", url, "--ca-file", "/not/there"]);
    expect([missing.exit, missing.err]).toEqual([
      78,
      expect.stringContaining("--ca-file: /not/th"),
    ]);
    const secure = await run([
      "status",
      "--endpoint",
      (await serve(node(HEALTHY))).replace("p", "ps"),
    ]);
    expect(secure.err).toContain("try --endpoint with http://");
  });

  it("reports a server that is not a nornicd node", async () => {
    const strange = ["<html>", "[]", "null", "7", "{}", '{"equal":"yes"}'];
    for (const body of strange) {
      const url = await serve(node({ "/admin/verify": [200, body] }));
      const { exit, err } = await run(["verify", "--endpoint", url]);
      expect([exit, err.split(":")[0]], body).toEqual([1, "NOT_OURS"]);
    }
    const cut = await serve((_request, reply) => {
      reply.writeHead(200, { "content-length": "100" }).write("{");
      reply.destroy();
    });
    expect((await run(["verify", "--endpoint", cut])).exit).toBe(3);
    const moved = await serve((_request, reply) => {
      reply.writeHead(302, { location: "http://127.0.0.1:9/" }).end();
    });
    expect((await run(["verify", "--endpoint", moved])).exit).toBe(3);
  });

  it("times out on a missing or incomplete response", async () => {
    const silent = await serve(() => {});
    const endless = await serve((_request, reply) => {
      reply.writeHead(200).write('{"equal":');
    });
    for (const endpoint of [silent, endless]) {
      const client = new Client({ endpoint }, {});
      const pending = client.json("/admin/verify", { method: "POST", timeoutMs: 50 });
      await expect(pending).rejects.toMatchObject({
        exit: 3,
        message: `${endpoint}: no response within 0.05 s`,
      });
    }
  });

  it("sends credentials with the right scheme and never prints them (FC-172)", async () => {
    const seen: (string | undefined)[] = [];
    const url = await serve((request, reply) => {
      seen.push(request.headers.authorization);
      reply.writeHead(401).end(JSON.stringify({ code: "UNAUTHENTICATED", detail: "who?" }));
    });
    const first = await run(["verify", "--endpoint", url, "--token", "hidden"]);
    const second = await run(["verify", "--endpoint", url], { NORNICDB_TOKEN: "user:hidden" });
    await run(["verify", "--endpoint", url]);
    const basic = `Basic ${Buffer.from("user:hidden").toString("base64")}`;
    expect(seen).toEqual(["Bearer hidden", basic, undefined]);
    for (const { exit, err } of [first, second]) {
      expect(exit).toBe(1);
      expect(err).toContain("next: pass credentials with --token");
      expect(err).not.toContain("hidden");
    }
  });
});

describe("cluster admin commands", () => {
  it("sends the arguments and reports the outcome", async () => {
    const requests: [string, unknown][] = [];
    const url = await serve(async (request, reply) => {
      let body = "";
      for await (const chunk of request) body += chunk;
      requests.push([request.url ?? "", body && JSON.parse(body)]);
      const leader = { id: "n2", address: "h:2" };
      reply.end(JSON.stringify({ index: 7, term: 2, leader, members: [] }));
    });
    const orders = [
      [["member", "add", "n4", "h:4", "--learner"], "n4 is a member: a learner (index 7, term 2)"],
      [["member", "add", "n4", "h:4"], "then a voter"],
      [["member", "promote", "n4"], "n4 becomes a voter"],
      [["member", "remove", "n4"], "n4 is removed"],
      [["transfer-leader", "n2"], "n2 is leader now"],
      [["step-down"], "n2 is leader now"],
    ] as const;
    for (const [args, text] of orders) {
      const { exit, out, err } = await run([...args, "--endpoint", url]);
      expect([exit, err], args.join(" ")).toEqual([0, ""]);
      expect(out).toContain(text);
      const json = await run([...args, "--json", "--endpoint", url]);
      expect(JSON.parse(json.out)).toMatchObject({ endpoint: url, index: 7 });
    }
    const posted = requests.filter(([path]) => path !== "/cluster/status");
    expect(posted.filter((_, at) => at % 2 === 0)).toEqual([
      ["/admin/cluster/add", { node_id: "n4", address: "h:4", learner: true }],
      ["/admin/cluster/add", { node_id: "n4", address: "h:4" }],
      ["/admin/cluster/promote", { node_id: "n4" }],
      ["/admin/cluster/remove", { node_id: "n4" }],
      ["/admin/cluster/transfer-leadership", { target: "n2" }],
      ["/admin/raft/step-down", {}],
    ]);
  });

  it("exits 1 and suggests member list if the outcome is unknown, and 75 without a leader", async () => {
    const unknown = [504, { code: "COMMIT_UNKNOWN", detail: "no answer" }] as const;
    const lost = await serve(node({ "/admin/cluster/remove": unknown }));
    const { exit, err } = await run(["member", "remove", "n4", "--endpoint", lost]);
    expect(exit).toBe(1);
    expect(err).toContain("nornicctl member list");
    const none = [503, { code: "NO_LEADER", detail: "no leader is known" }] as const;
    const electing = await serve(node({ "/admin/raft/step-down": none }));
    expect((await run(["step-down", "--endpoint", electing])).exit).toBe(75);
  });

  it("a transfer to the current leader succeeds, and other conflicts still fail", async () => {
    const conflict = [409, { code: "CONFLICT", detail: "not now" }] as const;
    const status = [200, { leader: { id: "n2" }, members: [] }] as const;
    const orders = { "/admin/cluster/transfer-leadership": conflict, "/cluster/status": status };
    const endpoint = ["--endpoint", await serve(node(orders))];
    const repeated = await run(["transfer-leader", "n2", ...endpoint]);
    expect(repeated).toMatchObject({ exit: 0, out: "n2 is leader now\n" });
    expect((await run(["transfer-leader", "n3", ...endpoint])).exit).toBe(1);
    expect((await run(["transfer-leader", ...endpoint])).exit).toBe(1);
  });

  it("lists members by id, with a dash for unknown values", async () => {
    const members = [
      { id: "n2", address: "h:2", role: "follower", healthy: false, match_index: null, lag: null },
      { id: "n1", address: "h:1", role: "leader", healthy: true, match_index: 9, lag: 0 },
    ];
    const status = [200, { leader: null, members }] as const;
    const url = await serve(node({ "/cluster/status": status }));
    const { exit, out } = await run(["member", "list", "--endpoint", url]);
    expect(exit).toBe(0);
    expect(out.split("\n").slice(1)).toEqual([
      "n1      h:1      leader    yes      9      0",
      "n2      h:2      follower  no       -      -",
      "no leader: writes are blocked",
      "",
    ]);
  });
});

describe("settings", () => {
  it("config show and check read file and environment, and exit 78 listing every problem", async () => {
    const file = join(folder, "n.yaml");
    writeFileSync(file, "log: {level: debug}\n");
    const shown = await run(["config", "show", "--origin", "--config", file]);
    expect(shown.out).toContain(`level: debug # file: ${file}:1 log.level`);
    const json = await run(["config", "show", "--json"], { NORNICDB_AUTH: "user:hidden" });
    expect(JSON.parse(json.out).config.mode).toBe("standalone");
    expect(json.out).not.toContain("hidden");
    expect(await run(["config", "check"])).toMatchObject({
      exit: 0,
      out: "configuration ok\n",
      err: "",
    });
    const env = { NORNICDB_CLUSTER_MOOD: "x", NORNICDB_LOG_LEVEL: "loud" };
    const bad = await run(["config", "check"], env);
    expect(bad.exit).toBe(78);
    for (const name of Object.keys(env)) expect(bad.err).toContain(name);
    const missing = await run(["config", "check", "--config", join(folder, "none.yaml")]);
    expect(missing.exit).toBe(78);
    expect(missing.err).toContain("none.yaml cannot be read");
  });
});
