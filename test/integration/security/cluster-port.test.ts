import { once } from "node:events";
import { chownSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { MessageType } from "../../../pkg/transport/codec/codes.ts";
import { createTransport } from "../../../pkg/transport/index.ts";
import { toPort } from "../../../pkg/wiring/modes/node-setup.ts";
import { nodeSystem } from "../../../pkg/wiring/node-system.ts";
import { surveyMembers } from "../../../pkg/wiring/survey-members.ts";
import { testDirectory } from "../../harness/access.ts";
import { asAnotherUser, NOBODY } from "../../harness/another-user.ts";
import { openReplicator } from "../../harness/library.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";

type Settings = Record<string, string>;

const INSECURE = { NORNICDB_CLUSTER_INSECURE: "true" };
const SECRET = { NORNICDB_CLUSTER_SECRET: "a secret of all members" };
const BY_NODE = /"n1" admits only its own system user and root.*NORNICDB_CLUSTER_SECRET/;
const BY_CALLER = /"caller" admits only its own system user and root/;

const member = (address: string): Settings => ({
  NORNICDB_CLUSTER_MODE: "raft",
  NORNICDB_CLUSTER_NODE_ID: "n1",
  NORNICDB_CLUSTER_BIND_ADDR: address,
  NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
});

const configOf = (settings: Settings) =>
  loadConfig({ env: { ...member("127.0.0.1:1"), ...settings } }).config;

const freeAddress = async (): Promise<string> => `127.0.0.1:${(await freePorts(1))[0]}`;

/** The relay is a stranger to both sides. */
const throughStranger = async (address: string): Promise<string> =>
  new URL(await asAnotherUser(`tcp://${address}`)).host;

async function openMember(settings: Settings = {}): Promise<string> {
  const address = await freeAddress();
  const env = { ...member(address), NORNICDB_CLUSTER_THREADS: "single", ...settings };
  const node = await openReplicator({ dataDir: testDirectory(), env, logger: silentLogger });
  onTestFinished(() => node.close());
  return address;
}

/** Sends an admin command over the cluster port, and returns "ok" or the error. */
async function survey(address: string, settings: Settings = {}): Promise<string> {
  const [report] = await surveyMembers(nodeSystem(), configOf(settings), "caller", [{ address }]);
  return "error" in report ? report.error : "ok";
}

describe("TR-62 another system user", requires("linux", "root"), () => {
  it("is refused by a member without a secret, also if every client is admitted", async () => {
    const address = await openMember({ NORNICDB_AUTH: "none" });
    expect(await survey(address)).toBe("ok");
    expect(await survey(await throughStranger(address), INSECURE)).toMatch(BY_NODE);
  });

  it("is not taken for a peer, unless both sides have a secret or waive it", async () => {
    const open = await throughStranger(await openMember(INSECURE));
    expect(await survey(open)).toMatch(BY_CALLER);
    expect(await survey(open, INSECURE)).toBe("ok");
    expect(await survey(await throughStranger(await openMember(SECRET)), SECRET)).toBe("ok");
  });

  it("gets no request by staying silent, as a NornicDB node does", async () => {
    const received: Buffer[] = [];
    const server = createServer((socket) => socket.on("data", (bytes) => received.push(bytes)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const address = await throughStranger(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    const transport = createTransport({
      ...nodeSystem(),
      ...toPort(configOf({})),
      nodeId: "caller",
      clusterId: "nornicdb",
      legacyPeers: true,
      limits: { handshakeTimeoutMs: 200, connectTimeoutMs: 10_000 },
      logger: silentLogger,
      metrics: noMetrics,
    });
    onTestFinished(() => transport.close());
    const message = { type: MessageType.fence, payload: { Reason: "private", RequestID: "1" } };
    const call = transport.connect({ address }).call(message, { timeoutMs: 10_000 });
    await expect(call).rejects.toThrow(BY_CALLER);
    expect(String(Buffer.concat(received))).not.toContain("private");
  });

  it("is refused by a witness", async () => {
    const address = await freeAddress();
    const environment = { NORNICDB_CLUSTER_BIND_ADDR: address };
    const dataDir = testDirectory();
    const witness = await startNornicd({ dataDir, args: ["--witness"], environment });
    onTestFinished(async () => void (await witness.kill("SIGKILL")));
    expect(await survey(await throughStranger(address), INSECURE)).toContain("admits only its own");
  });

  it("is trusted by a command of root if it owns the data directory", async () => {
    const dataDir = testDirectory();
    const address = await throughStranger(await openMember(INSECURE));
    expect(await survey(address, { NORNICDB_DATA_DIR: dataDir })).toMatch(BY_CALLER);
    chownSync(dataDir, NOBODY, NOBODY);
    expect(await survey(address, { NORNICDB_DATA_DIR: dataDir })).toBe("ok");
  });
});
