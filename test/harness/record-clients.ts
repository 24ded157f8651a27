/**
 * Clients of `records-application.cjs`, and their check: once a response has acknowledged or shown a
 * record, every later request finds it, on whichever member responds.
 */

import { createHash, randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import { ROOT } from "./nornicd.ts";
import { POLLS } from "./supervised.ts";
import { ignoreUnavailable, until } from "./until.ts";

/** The command, the files and the settings of a `Machine`, apart from `PORT`. */
export const RECORDS = {
  command: ["node", "records.cjs"],
  files: {
    "records.cjs": readFileSync(
      path.join(ROOT, "test/harness/workloads/records-application.cjs"),
      "utf8",
    ),
  },
  settings: { NORNICDB_SQLITE_FILE: undefined, NORNICDB_FILES: "data" },
};

const STORES = ["wal", "rollback", "log", "streamed", "renamed"];
const CLIENTS_PER_MEMBER = 6;
const REDIAL_MS = 100;
/** A successor can lack only the newest records, so the clients read those. */
const RECENT = 50;

const idOf = (route: string): number => Number(route.split("/")[1]);

function bodyOf(route: string): string {
  const hash = createHash("sha256").update(route).digest("hex");
  return hash.repeat(hash.startsWith("00") ? 2_000 : 10);
}

/** Each member has its own clients, so a former leader keeps getting requests. */
export class RecordClients {
  readonly #ports: readonly number[];
  readonly #acknowledgements: number[];
  readonly #known = new Set<string>();
  readonly #recent: string[] = [];
  readonly #violations: string[] = [];
  readonly #stop = new AbortController();
  readonly #clients: Promise<void>[];
  readonly #pauseMsMax: number;
  #nextId = 0;
  #oldestId = 0;
  #expiringId = 0;

  constructor(ports: readonly number[], pauseMsMax = 20) {
    this.#ports = ports;
    this.#pauseMsMax = pauseMsMax;
    this.#acknowledgements = ports.map(() => 0);
    this.#clients = ports.flatMap((_, member) =>
      Array.from({ length: CLIENTS_PER_MEMBER }, () => this.#run(member)),
    );
    onTestFinished(() => this.#stop.abort());
  }

  get writes(): number {
    return this.#acknowledgements.reduce((sum, count) => sum + count);
  }

  /** Waits until a member has acknowledged 30 further writes, and returns its index. */
  serving(except?: number): Promise<number> {
    const before = [...this.#acknowledgements];
    const find = async () => {
      expect(this.#violations).toEqual([]);
      const hasServed = (count: number, at: number) => at !== except && count >= before[at] + 30;
      const member = this.#acknowledgements.findIndex(hasServed);
      return member < 0 ? undefined : member;
    };
    return until("a member acknowledges writes", find, POLLS);
  }

  /** Stops the clients, and reads every record. @returns their number */
  async check(): Promise<number> {
    const member = await this.serving();
    this.#stop.abort();
    await Promise.all(this.#clients);
    const routes = this.#known.values();
    const read = async () => {
      for (const route of routes) this.#judge(member, route, await this.#send(member, route));
    };
    await Promise.all(Array.from({ length: CLIENTS_PER_MEMBER }, read));
    expect(this.#violations).toEqual([]);
    return this.#known.size;
  }

  /** Reads the records from before the last call, and then deletes them. */
  async expire(): Promise<void> {
    [this.#oldestId, this.#expiringId] = [this.#expiringId, this.#nextId];
    const old = [...this.#known].filter((route) => idOf(route) < this.#oldestId);
    const member = await until("the old records are read", async () => {
      const member = await this.serving();
      for (const route of old) this.#judge(member, route, await this.#send(member, route));
      return member;
    });
    for (const route of old) this.#known.delete(route);
    // If the application moves meanwhile, the next call deletes them.
    for (const store of STORES)
      await this.#send(member, `${store}/${this.#oldestId}`, { method: "DELETE" }).then(
        (response) => expect(response).toEqual({ status: 200, body: "" }),
        ignoreUnavailable,
      );
  }

  async #run(member: number): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await this.#step(member, signal);
        await sleep(randomInt(this.#pauseMsMax));
      } catch (error) {
        // `fetch` reports a refused or closed connection as a TypeError with a cause.
        const isClosed = error instanceof TypeError && error.cause !== undefined;
        if (!isClosed && !signal.aborted) this.#violations.push(`member ${member}: ${error}`);
        await sleep(REDIAL_MS);
      }
    }
  }

  async #step(member: number, stop: AbortSignal): Promise<void> {
    // `fetch` removes its listener from a signal only when the request is collected.
    const signal = AbortSignal.any([stop]);
    const store = STORES[randomInt(STORES.length)];
    const choice = randomInt(4);
    if (choice === 0) {
      const { body } = await this.#send(member, store, { signal });
      for (const id of JSON.parse(body)) this.#learn(`${store}/${id}`);
    } else if (choice === 1 && this.#recent.length > 0) {
      const route = this.#recent[randomInt(this.#recent.length)];
      this.#judge(member, route, await this.#send(member, route, { signal }));
    } else {
      const route = `${store}/${this.#nextId++}`;
      const request = { method: "PUT", body: bodyOf(route), signal };
      const { status, body } = await this.#send(member, route, request);
      if (status === 200) {
        this.#learn(route);
        this.#acknowledgements[member] += 1;
      } else if (!/^(ENOSPC|SQLITE_FULL|SQLITE_IOERR_SHMSIZE)$/.test(body))
        this.#violations.push(`member ${member} has failed to store ${route}: ${body}`);
    }
  }

  async #send(member: number, route: string, request?: RequestInit) {
    const response = await fetch(`http://127.0.0.1:${this.#ports[member]}/${route}`, request);
    return { status: response.status, body: await response.text() };
  }

  #learn(route: string): void {
    if (this.#known.has(route) || idOf(route) < this.#oldestId) return;
    this.#known.add(route);
    if (this.#recent.push(route) > RECENT) this.#recent.shift();
  }

  #judge(member: number, route: string, { status, body }: { status: number; body: string }): void {
    if (body !== bodyOf(route))
      this.#violations.push(
        `member ${member} has ${status} with ${body.length} bytes for ${route}`,
      );
  }
}
