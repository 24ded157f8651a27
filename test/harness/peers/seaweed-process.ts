import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { S3mini } from "s3mini";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { untilSucceeds } from "../until.ts";

export const BUCKET = "backups";
const CREDENTIALS = { accessKeyId: "nornic", secretAccessKey: "a secret of the tests" };
export const KEYS = [CREDENTIALS, { accessKeyId: "rotated", secretAccessKey: "another secret" }];
export const READER_KEY = { accessKeyId: "reader", secretAccessKey: "a third secret" };
const SERVICES = ["s3", "master", "volume", "filer"] as const;

/** A SeaweedFS server on loopback, with one bucket and signature checks. */
export class SeaweedProcess {
  readonly port: number;
  readonly #folder = mkdtempSync(path.join(tmpdir(), "seaweed-"));
  readonly #process: ChildProcess;

  private constructor(ports: readonly number[]) {
    const folder = this.#folder;
    this.port = ports[0] as number;
    const config = path.join(folder, "s3.json");
    const identity = (name: string, keys: typeof KEYS, ...actions: string[]) => ({
      name,
      credentials: keys.map((key) => ({
        accessKey: key.accessKeyId,
        secretKey: key.secretAccessKey,
      })),
      actions,
    });
    const identities = [
      identity("tests", KEYS, "Admin"),
      identity("reader", [READER_KEY], "Read", "List"),
    ];
    writeFileSync(config, JSON.stringify({ identities }));
    const flags = [
      ...SERVICES.flatMap((service, at) => [
        `-${service}.port=${ports[2 * at]}`,
        `-${service}.port.grpc=${ports[2 * at + 1]}`,
      ]),
      `-dir=${folder}`,
      "-ip=127.0.0.1",
      "-ip.bind=127.0.0.1",
      "-master.telemetry=false",
      "-master.peers=none",
      "-master.volumeSizeLimitMB=256",
      "-volume.max=32",
      "-volume.minFreeSpace=64MiB",
      "-s3",
      "-s3.port.iceberg=0",
      `-s3.config=${config}`,
      `-s3.localSocket=${folder}/s3.sock`,
      `-filer.localSocket=${folder}/filer.sock`,
    ];
    this.#process = spawn("weed", [`-logdir=${folder}`, "server", ...flags], {
      cwd: folder,
      stdio: "ignore",
    });
  }

  static async start(): Promise<SeaweedProcess> {
    const server = new SeaweedProcess(await freePorts(2 * SERVICES.length));
    const { client } = server;
    const isWritable = async () => {
      await client.createBucket();
      return (await client.putObject("ready", "yes")).ok;
    };
    await untilSucceeds("SeaweedFS accepts objects", isWritable, 2_400).catch(async (error) => {
      await server.close();
      throw error;
    });
    return server;
  }

  /** @param port - that of a proxy in front of the server */
  access(port = this.port) {
    return { endpoint: `http://127.0.0.1:${port}`, region: "us-east-1", ...CREDENTIALS };
  }

  /** The settings with which a node or nornicctl reaches the server. */
  environment(port = this.port): Record<string, string> {
    return {
      NORNICDB_BACKUP_S3_ENDPOINT: this.access(port).endpoint,
      NORNICDB_BACKUP_S3_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
      NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    };
  }

  get client(): S3mini {
    const access = this.access();
    return new S3mini({ ...access, endpoint: `${access.endpoint}/${BUCKET}` });
  }

  async close(): Promise<void> {
    if (this.#process.kill("SIGKILL")) await once(this.#process, "exit");
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
