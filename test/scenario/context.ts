import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { Agent, request } from "undici";
import type { ReplicatorClient } from "../../pkg/replication/index.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/index.ts";
import { Links } from "./links.ts";
import { Member } from "./member.ts";

const WAIT_TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 25;
const CONNECTIONS_MAX = 128;

export interface NodeResponse {
  readonly status: number;
  readonly location: string | undefined;
  // biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
  readonly body: any;
}

/** The state of one script: its nodes, the links between them, and its write counter. */
export class ScenarioContext {
  readonly links = new Links();
  /** The embedded replicators created by the `open` command. */
  readonly libraries = new Map<string, ReplicatorClient>();
  readonly home = mkdtempSync(path.join(tmpdir(), "nornic-scenario-"));
  readonly #members = new Map<string, Member>();
  readonly #agent = new Agent({ connections: CONNECTIONS_MAX });
  /** The term and leader recorded by the `mark` command. */
  mark: { readonly term: number; readonly leader: string | null } = { term: 0, leader: null };
  #written = 0;

  /** A unique id for the next graph node. */
  nextId(): string {
    this.#written += 1;
    return `w${this.#written}`;
  }

  members(): readonly Member[] {
    return [...this.#members.values()];
  }

  member(id: string): Member {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`unknown node ${id}`);
    return member;
  }

  library(name: string): ReplicatorClient {
    const library = this.libraries.get(name);
    if (library === undefined) throw new Error(`${name} has not been opened`);
    return library;
  }

  async ensureMember(id: string): Promise<Member> {
    const known = this.#members.get(id);
    if (known !== undefined) return known;
    const made = await Member.make(id, this.home, this.links);
    this.#members.set(id, made);
    return made;
  }

  async request(id: string, method: "GET" | "PUT" | "POST", route: string, body?: unknown) {
    const {
      statusCode,
      headers,
      body: stream,
    } = await request(`${this.member(id).url}${route}`, {
      method,
      dispatcher: this.#agent,
      ...(body === undefined
        ? {}
        : { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
    });
    const text = await stream.text();
    const isJson = /[/+]json/.test(String(headers["content-type"] ?? "")) && text !== "";
    const { location } = headers;
    const response: NodeResponse = {
      status: statusCode,
      location: typeof location === "string" ? location : undefined,
      body: isJson ? JSON.parse(text) : text,
    };
    return response;
  }

  /** The `replication` part of a node's health. */
  async health(id: string) {
    return (await this.request(id, "GET", "/health")).body.replication;
  }

  /**
   * Polls until the callback returns a value other than `undefined` or `false`.
   * @throws Error on timeout, with the condition and the last error
   */
  async until<T>(condition: string, probe: () => Promise<T | undefined | false>): Promise<T> {
    const deadlineMs = systemClock.monotonicMs() + WAIT_TIMEOUT_MS;
    let last = "";
    while (systemClock.monotonicMs() < deadlineMs) {
      try {
        const found = await probe();
        if (found !== undefined && found !== false) return found;
      } catch (error) {
        last = `; last error: ${error instanceof Error ? error.message : String(error)}`;
      }
      await new Promise<void>((done) => void systemTimers.after(POLL_INTERVAL_MS, done));
    }
    throw new Error(`timed out after ${WAIT_TIMEOUT_MS} ms waiting until ${condition}${last}`);
  }

  async close(): Promise<void> {
    this.links.heal();
    this.links.setDelay({ latencyMs: 0, jitterPercent: 0 });
    await Promise.all([...this.libraries.values()].map((one) => one.shutdown()));
    await Promise.all(this.members().map((member) => member.stop()));
    this.links.close();
    await this.#agent.destroy();
    rmSync(this.home, { recursive: true, force: true });
  }
}
