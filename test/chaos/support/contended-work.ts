import type { Driver, QueryConfig } from "neo4j-driver";

/** The size of the contended workload. */
export interface WorkloadSize {
  readonly jobs: number;
  readonly additions: number;
  readonly keys: number;
}

/** Adds a request id, so that retrying a transaction after a lost response is idempotent. */
const withRequestId = (requestId: string): QueryConfig => ({
  transactionConfig: { metadata: { requestId } },
});

/** The number of transactions completed so far. */
export interface Progress {
  completed: number;
}

/**
 * Runs three contended workloads at once: a job queue, a shared counter, and `MERGE` of the same
 * keys.
 */
export async function contend(
  driver: Driver,
  { jobs, additions, keys }: WorkloadSize,
  progress: Progress,
) {
  const change = async (text: string, parameters: Record<string, unknown>, requestId: string) => {
    const { records } = await driver.executeQuery(text, parameters, withRequestId(requestId));
    progress.completed += 1;
    return records;
  };
  await driver.executeQuery("CREATE CONSTRAINT FOR (t:Key) REQUIRE t.number IS UNIQUE");
  await driver.executeQuery("CREATE INDEX FOR (j:Job) ON (j.state)");
  await driver.executeQuery("CREATE (:Counter {sum: 0})");
  await driver.executeQuery(
    "UNWIND range(1, toInteger($jobs)) AS number CREATE (:Job {number: number, state: 'open'})",
    { jobs },
  );
  const taken: number[] = [];
  const work = async (_: unknown, worker: number) => {
    for (let round = 0; ; round += 1) {
      const [job] = await change(
        `MATCH (j:Job {state: 'open'}) WITH j LIMIT 1
         SET j.state = 'taken', j.by = $by RETURN j.number AS number`,
        { by: `${worker}-${round}` },
        `job-${worker}-${round}`,
      );
      if (job === undefined) return;
      taken.push(job.get("number"));
    }
  };
  const add = async (_: unknown, client: number) => {
    for (let round = 0; round < additions; round += 1) {
      const text = "MATCH (c:Counter) SET c.sum = c.sum + 1";
      await change(text, {}, `add-${client}-${round}`);
    }
  };
  const merge = async (_: unknown, client: number) => {
    for (let number = 0; number < keys; number += 1) {
      const text = "MERGE (t:Key {number: $number}) ON CREATE SET t.by = $client";
      await change(text, { number, client }, `merge-${client}-${number}`);
    }
  };
  await Promise.all([
    ...Array.from({ length: WORKERS }, work),
    ...Array.from({ length: CLIENTS }, add),
    ...Array.from({ length: WORKERS }, merge),
  ]);
  const { records } = await driver.executeQuery(
    `MATCH (c:Counter) MATCH (j:Job) WITH c, count(j.by) AS done
     MATCH (t:Key) RETURN c.sum AS sum, done, count(t) AS keys, count(DISTINCT t.number) AS different`,
  );
  return { taken, ...records[0]?.toObject() };
}

const WORKERS = 16;
export const CLIENTS = 64;
