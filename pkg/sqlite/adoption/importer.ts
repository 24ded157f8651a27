import { dirname } from "node:path";
import type { FloorGate } from "../../replication/client/floor-gate.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { spaceShortage } from "../../replication/ports/disk-space.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { ENTRY_LIMITS, SQLITE_LIMITS } from "../limits.ts";
import type { SqliteMachine } from "../replica/machine.ts";
import type { Sender } from "../session/sender.ts";
import { beforeImport, type ImportBody } from "../writer/import.ts";

/** The topic, the request and the response are a peer format. */
const TOPIC = "sqlite import space";
const RESPONSE_MS_MAX = 5_000;
/** The file exists at once in the replica's table, in base64 in the log, and in its final form. */
const SPACE_FACTOR = 3.5;

export interface ImporterDeps {
  readonly floor: FloorGate;
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly sender: Sender;
}

/** The steps of `nornicctl sqlite import`. Each may be repeated, on any member. */
export class Importer {
  readonly #deps: ImporterDeps;

  constructor(deps: ImporterDeps) {
    this.#deps = deps;
    deps.replicator.memberCalls.serve(TOPIC, ({ bytes }: { bytes: number }) =>
      this.#shortage(bytes),
    );
  }

  /** A member cannot skip the entries, so each one that runs must have the space. */
  async check(bytes: number): Promise<{ readonly chunkBytes: number }> {
    const { replicator, floor } = this.#deps;
    await floor.pass();
    await replicator.read("LEADER");
    const others =
      replicator.mode() === "standalone"
        ? []
        : await replicator.memberCalls.call<string | null>(null, TOPIC, { bytes }, RESPONSE_MS_MAX);
    const shortages = [this.#shortage(bytes), ...others.map((one) => "value" in one && one.value)];
    const shortage = shortages.find(Boolean);
    if (shortage) throw new ReplicationError("CONFLICT", `nothing was imported: ${shortage}`);
    return { chunkBytes: ENTRY_LIMITS.adoptionChunkBytes };
  }

  stage(id: string, number: number, chunk: Uint8Array): Promise<number> {
    return this.#send(["stage", id, number], chunk);
  }

  /** Frees the space of the chunks. */
  unstage(id: string): Promise<number> {
    return this.#send(["unstage", id]);
  }

  /** @param since - refuses the import if the database was written after this position */
  async install(
    id: string,
    chunks: number,
    since: number | null,
  ): Promise<{ readonly position: number; readonly previous: string }> {
    const position = await this.#send(["import", id, chunks, since]);
    return { position, previous: beforeImport(this.#deps.machine.file, position) };
  }

  async #send(body: ImportBody, chunk?: Uint8Array): Promise<number> {
    const { sender } = this.#deps;
    const timeoutMs = body[0] === "import" ? SQLITE_LIMITS.migrationTimeoutMs : undefined;
    return (await sender.send<number>(sender.encode(body, chunk), { timeoutMs })).result;
  }

  #shortage(bytes: number): string | undefined {
    const { replicator, machine } = this.#deps;
    return spaceShortage(nodeFileSystem(), {
      task: `the import on ${replicator.nodeId()}`,
      directory: dirname(machine.file),
      bytes: SPACE_FACTOR * bytes,
    });
  }
}
