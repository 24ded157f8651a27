/** FS-14: a listed path that is new to the log gets the whole copy of one member. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../../base/message-of.ts";
import { sh } from "../../base/shell.ts";
import { replicatedFilesDirectory } from "../../data-dir/layout.ts";
import { problem } from "../../replication/catalogue.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import type { MemberResponse } from "../../replication/client/member-calls.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { delay, type Logger } from "../../runtime/index.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { FILE_LIMITS } from "../limits.ts";
import type { FileSettings } from "../listed-paths.ts";
import { randomName } from "../random-name.ts";
import { attempt } from "../unlisted/record.ts";
import {
  type CopyReport,
  type CopyReports,
  decideFirstCopy,
  type FirstCopy,
  holdersOf,
} from "./first-copy.ts";
import { Inventories } from "./inventory.ts";

/** The topic, the request and the response are a peer format. */
const TOPIC = "files seed";
const POLL_MS = 50;
/** The pause between two surveys grows while the members are undecided. */
const SURVEY_MS = { min: 200, max: 2_000 };
/** A member that has just started does not serve the topic yet, like one that lists no path. */
const STARTING_MS = 10_000;
/** The members of a new cluster rarely start at the same moment. */
const QUIET_WAIT_MS = 3_000;

interface SeedRequest {
  /** Starts or polls the publication of the member's copy of `roots`. */
  readonly id?: string;
  readonly roots?: readonly string[];
  /** Starts or polls the reading of the member's report. */
  readonly survey?: Survey;
  /** The operator has named this member. */
  readonly chosen?: string;
  /** The log has all the new paths. */
  readonly isFinished?: boolean;
}

interface Survey {
  readonly id: string;
  readonly roots: readonly string[];
  readonly readsContent: boolean;
}

interface SeedResponse {
  readonly isDone: boolean;
  readonly failure?: string | undefined;
  /** To a leader on 0.10.0: the application must not start without this member's files. */
  readonly isRefused?: boolean;
  readonly report?: CopyReport;
  /** The leader's response to `chosen`: the members among which the operator can choose. */
  readonly candidates?: readonly string[] | undefined;
  /** Only 0.10.0 sends it. */
  readonly wasAdopted?: boolean;
}

const NO_FILES: CopyReport = { copies: {}, unlisted: [], begun: [], ranLastInstance: false };

export interface SeedingDeps {
  readonly replicator: AnyReplicator;
  readonly settings: FileSettings;
  readonly logger: Logger;
  ranLastInstance(): Promise<boolean>;
  /** Publishes this member's files for another member's request. */
  supply(roots: readonly string[]): Promise<void>;
}

export class Seeding {
  readonly #deps: SeedingDeps;
  readonly #inventories: Inventories;
  /** Has the paths that this member has begun to supply, so that no other completes them. */
  readonly #begunFile: string;
  #job: { readonly id: string; response: SeedResponse } | undefined;
  /** While this leader waits for members, or for the operator. */
  #wait: { readonly problem: HealthProblem; readonly candidates: string[] } | undefined;
  #chosen: string[] = [];

  constructor(deps: SeedingDeps) {
    this.#deps = deps;
    this.#inventories = new Inventories(deps.settings);
    this.#begunFile = path.join(replicatedFilesDirectory(deps.settings), "supplying.json");
    deps.replicator.memberCalls.serve(TOPIC, (request: SeedRequest) => this.#respond(request));
  }

  problems(): HealthProblem[] {
    return this.#wait ? [this.#wait.problem] : [];
  }

  /**
   * Waits until it is known whose copy each path gets, and has that member publish it.
   * @param own - publishes the leader's files
   */
  async collect(
    roots: readonly string[],
    own: (roots: readonly string[]) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const suppliers = await this.#decide(roots, signal).finally(() => {
      this.#wait = undefined;
      this.#chosen = [];
    });
    for (const [member, supplied] of Map.groupBy(roots, (root) => suppliers.get(root) as string)) {
      if (member === this.#deps.replicator.nodeId()) await this.#begin(supplied, own);
      else await this.#ask(member, { id: randomName(), roots: supplied }, signal);
    }
  }

  /** Call when the log has the new paths. */
  finish(): void {
    this.#callAll({ isFinished: true }).catch(() => {});
  }

  /** @throws ReplicationError `CONFLICT` unless the leader waits, and that member's copy can be chosen */
  async choose(chosen: string): Promise<void> {
    const responses = await this.#callAll({ chosen });
    const [candidates] = responses.flatMap((one) =>
      "value" in one && one.value.candidates ? [one.value.candidates] : [],
    );
    if (candidates?.includes(chosen)) return;
    const cause = candidates
      ? `only the copy of ${candidates.join(" or ")} can be chosen`
      : "no leader waits for that decision";
    throw new ReplicationError("CONFLICT", `nothing was chosen, because ${cause}`, {
      hint: "see nornicctl doctor",
    });
  }

  /** @returns the supplier of each path */
  async #decide(roots: readonly string[], signal: AbortSignal): Promise<Map<string, string>> {
    const leader = this.#deps.replicator.nodeId();
    const startMs = systemClock.monotonicMs();
    const unsupportedMs = new Map<string, number>();
    const decide = (reports: CopyReports): (readonly [string, FirstCopy])[] =>
      roots.map((root) => [root, decideFirstCopy(root, reports, leader, this.#chosen)]);
    for (let pauseMs: number = SURVEY_MS.min; ; pauseMs = Math.min(2 * pauseMs, SURVEY_MS.max)) {
      let reports = await this.#survey(roots, false, unsupportedMs, signal);
      const isCompared = ([root, { kind }]: readonly [string, FirstCopy]): boolean =>
        kind !== "waiting" && holdersOf(root, reports).length > 1;
      if (decide(reports).some(isCompared))
        reports = await this.#survey(roots, true, unsupportedMs, signal);
      const suppliers = new Map<string, string>();
      for (const [root, copy] of decide(reports)) {
        if (copy.kind === "unlisted")
          throw new Error(
            `${copy.member} has files in ${sh`${root}`}, but does not list that path: restart it with the same NORNICDB_FILES`,
          );
        if (copy.kind === "supplied") suppliers.set(root, copy.member);
        else {
          const isQuiet =
            copy.kind === "waiting" && systemClock.monotonicMs() - startMs < QUIET_WAIT_MS;
          if (!isQuiet) this.#report(root, copy, reports);
          break;
        }
      }
      if (suppliers.size === roots.length) return suppliers;
      await delay(systemTimers, pauseMs, signal);
    }
  }

  #report(
    root: string,
    copy: Extract<FirstCopy, { kind: "waiting" | "differs" }>,
    reports: CopyReports,
  ): void {
    const present = [...reports.keys()].filter((one) => reports.get(one)).sort();
    const choose = "nornicctl files choose MEMBER";
    const [cause, text] =
      copy.kind === "waiting"
        ? [
            `${copy.silent.join(", ")} may have the data of ${sh`${root}`}`,
            `start every member; or, to start without that data, name a running member with ${choose}`,
          ]
        : [
            `the copies of ${sh`${root}`} on ${copy.holders.join(", ")} differ in ${namesOf(copy.files)}`,
            `name the member that has the right copy with ${choose}; the other copies are then set aside`,
          ];
    const found = problem("files_undecided", `no instance starts, because ${cause}`, {
      remedy: { text },
    });
    if (found.message !== this.#wait?.problem.message)
      this.#deps.logger.log("error", "files_undecided", `[files] ${found.message}`);
    this.#wait = {
      problem: found,
      candidates: copy.kind === "waiting" ? present : [...copy.holders],
    };
  }

  /** @param unsupportedMs - since when each member has not served the topic */
  async #survey(
    roots: readonly string[],
    readsContent: boolean,
    unsupportedMs: Map<string, number>,
    signal: AbortSignal,
  ): Promise<CopyReports> {
    const request = { survey: { id: randomName(), roots, readsContent } };
    const reportOf = async (one: MemberResponse<SeedResponse>): Promise<CopyReport | undefined> => {
      if ("value" in one) {
        if (one.value.wasAdopted !== undefined) return { ...NO_FILES, copies: null };
        return (await this.#ask(one.node, request, signal)).report;
      }
      if (one.failure !== "unsupported") return undefined;
      const nowMs = systemClock.monotonicMs();
      return nowMs - unsupportedMs.getOrInsert(one.node, nowMs) < STARTING_MS
        ? undefined
        : NO_FILES;
    };
    const responses = await this.#callAll(request);
    return new Map(
      await Promise.all(responses.map(async (one) => [one.node, await reportOf(one)] as const)),
    );
  }

  /** Repeats the request until the member's job is done. @throws Error if it has failed */
  async #ask(node: string, request: SeedRequest, signal: AbortSignal): Promise<SeedResponse> {
    const { replicator } = this.#deps;
    for (;;) {
      const [response] =
        node === replicator.nodeId()
          ? [await replicator.memberCalls.callOwn<SeedResponse>(node, TOPIC, request)]
          : await this.#call(node, request);
      if (response === undefined || !("value" in response))
        throw new Error(`${node} does not respond`);
      if (response.value.failure !== undefined)
        throw new Error(`on ${node}, ${response.value.failure}`);
      if (response.value.isDone) return response.value;
      await delay(systemTimers, POLL_MS, signal);
    }
  }

  async #callAll(request: SeedRequest): Promise<MemberResponse<SeedResponse>[]> {
    const { replicator } = this.#deps;
    const own = replicator.memberCalls.callOwn<SeedResponse>(replicator.nodeId(), TOPIC, request);
    const others = replicator.mode() === "standalone" ? [] : await this.#call(null, request);
    return [await own, ...others];
  }

  #call(
    node: string | null,
    request: SeedRequest,
  ): Promise<readonly MemberResponse<SeedResponse>[]> {
    const { memberCalls } = this.#deps.replicator;
    return memberCalls.call<SeedResponse>(node, TOPIC, request, FILE_LIMITS.seedResponseMs);
  }

  #respond({ id, roots = [], survey, chosen, isFinished }: SeedRequest): SeedResponse {
    if (survey !== undefined)
      return this.#poll(survey.id, async () => ({ report: await this.#read(survey) }));
    if (id !== undefined)
      return this.#poll(id, () => this.#begin(roots, this.#deps.supply).then(() => ({})));
    if (isFinished) {
      rmSync(this.#begunFile, { force: true });
      this.#inventories.forget();
    }
    if (chosen !== undefined && this.#wait?.candidates.includes(chosen))
      this.#chosen.unshift(chosen);
    return { isDone: true, candidates: this.#wait?.candidates };
  }

  /** A job may take longer than a request may. */
  #poll(id: string, work: () => Promise<Partial<SeedResponse>>): SeedResponse {
    if (id === this.#job?.id) return this.#job.response;
    const job: { readonly id: string; response: SeedResponse } = {
      id,
      response: { isDone: false },
    };
    this.#job = job;
    void work()
      .catch((error: unknown) => ({ failure: messageOf(error), isRefused: true }))
      .then((result) => {
        job.response = { ...result, isDone: true };
      });
    return job.response;
  }

  async #begin(
    roots: readonly string[],
    publish: (roots: readonly string[]) => Promise<void>,
  ): Promise<void> {
    writeFileSync(this.#begunFile, JSON.stringify(roots), { mode: 0o600, flush: true });
    await publish(roots);
  }

  async #read({ roots, readsContent }: Survey): Promise<CopyReport> {
    const copies = [];
    for (const root of roots) {
      const inventory = await this.#inventories.of(root, readsContent);
      if (inventory !== undefined) copies.push([root, inventory] as const);
    }
    return {
      copies: Object.fromEntries(copies),
      unlisted: roots.filter((root) => !this.#deps.settings.listed.includes(root)),
      begun: attempt(() => JSON.parse(readFileSync(this.#begunFile, "utf8"))) ?? [],
      ranLastInstance: await this.#deps.ranLastInstance(),
    };
  }
}

function namesOf(files: readonly string[]): string {
  const named = files.slice(0, FILE_LIMITS.namedMax).map((one) => sh`${one}`);
  return named.join(", ") + (files.length > named.length ? " and more" : "");
}
