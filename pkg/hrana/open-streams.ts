import type { Client } from "../admin/listeners/access.ts";
import type { Clock, Histogram, Logger, Metrics } from "../runtime/index.ts";

const DURATION_BUCKETS = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60];
const STATEMENT_CHARS_MAX = 1_000;

export interface OpenStreamsDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly slowQueryMs?: number | null;
}

interface ListedStream {
  readonly client: Client;
  readonly isAutocommit: boolean;
  expire(): void;
}

/** What an operator sees of a stream. */
export interface Activity {
  readonly stream: ListedStream;
  /** Assigned by a listing. Each transaction, and each pause between two, has its own. */
  id?: string | undefined;
  /** The start of the latest transaction or autocommit statement. */
  beganAtMs?: number;
  statement: string;
  isRunning: boolean;
  changedAtMs: number;
}

/** The open streams of a listener, and the measurements of their statements. */
export class OpenStreams {
  readonly all = new Set<Activity>();
  /** Called when the last stream has closed. */
  onEmpty: (() => void) | undefined;
  readonly #deps: OpenStreamsDeps;
  readonly #durations: Histogram[] = [];

  constructor(deps: OpenStreamsDeps) {
    this.#deps = deps;
  }

  recordIn(metrics: Metrics): void {
    const help = "Duration of the statements and self-contained batches of libSQL clients";
    this.#durations.push(
      metrics.histogram("nornicdb_hrana_statement_seconds", help, DURATION_BUCKETS, ["outcome"]),
    );
  }

  add(stream: ListedStream): Activity {
    const activity = {
      stream,
      statement: "",
      isRunning: false,
      changedAtMs: this.#deps.clock.wallMs(),
    };
    this.all.add(activity);
    return activity;
  }

  remove(activity: Activity): void {
    this.all.delete(activity);
    if (this.all.size === 0) this.onEmpty?.();
  }

  async observe<T extends object>(
    activity: Activity,
    sql: string,
    run: () => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    let outcome = "error";
    // A slice alone would keep a large statement in memory.
    activity.statement =
      sql.length > STATEMENT_CHARS_MAX
        ? Buffer.from(sql.slice(0, STATEMENT_CHARS_MAX)).toString()
        : sql;
    activity.isRunning = true;
    activity.changedAtMs = clock.wallMs();
    if (activity.stream.isAutocommit) {
      activity.id = undefined;
      activity.beganAtMs = activity.changedAtMs;
    }
    try {
      const result = await run();
      if (!("error" in result)) outcome = "ok";
      return result;
    } finally {
      if (activity.stream.isAutocommit) activity.id = undefined;
      activity.isRunning = false;
      activity.changedAtMs = clock.wallMs();
      this.#record(activity, clock.monotonicMs() - startMs, outcome);
    }
  }

  #record({ stream, statement }: Activity, ms: number, outcome: string): void {
    const { logger, slowQueryMs } = this.#deps;
    for (const histogram of this.#durations) histogram.observe(ms / 1_000, { outcome });
    if (!slowQueryMs || ms < slowQueryMs) return;
    const { origin, principal } = stream.client;
    const durationMs = Math.round(ms);
    const fields = { ...origin, user: principal.name, durationMs, outcome, statement };
    logger.log("warn", "slow_query", `A statement took ${durationMs / 1_000} s`, fields);
  }
}
