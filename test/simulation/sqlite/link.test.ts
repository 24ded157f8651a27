import { expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { DriverLink, LOST } from "../../../pkg/sqlite/drivers/link/link.ts";
import { planOf } from "../../../pkg/sqlite/drivers/plan.ts";
import { NEW_STATE } from "../../../pkg/sqlite/drivers/protocol.ts";
import { mayCommit } from "../../../pkg/sqlite/drivers/route.ts";
import { LocalClients } from "../../../pkg/sqlite/drivers/server/clients.ts";
import { unwrap } from "../../../pkg/sqlite/remote/protocol.ts";
import { closedError } from "../../../pkg/sqlite/replica/thread.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const OPTIONS = {
  isReadOnly: false,
  mustExist: false,
  isBlocking: true,
  hasForeignKeys: true,
  busyMs: 5_000,
};

/** A client of one member, whose process can die at any instant and start again. */
function clientOf({ time }: SqliteCluster, member: SqliteMember) {
  let lose: (() => void) | undefined;
  let isUp = true;
  const link = new DriverLink({
    timers: time,
    clientId: "client",
    absence: closedError,
    notify: () => {},
    async connect({ onLost }) {
      if (!isUp) return undefined;
      const connectionDeps = { ...member.connectionDeps, resolveMs: 15_000 };
      const serverDeps = () => ({
        connectionDeps,
        beforeOpen: async () => {},
        afterStatement() {},
      });
      const client = new LocalClients({ ...connectionDeps, serverDeps } as never).add(
        {} as never,
        {} as never,
      );
      const lost = new Promise((resolve) => {
        lose = () => resolve(void onLost());
      }).then(() => LOST);
      // A response takes time, during which the write has happened and the client does not know it.
      const call = (method, args) =>
        client.call(method, args).then((response) => delay(time, 2).then(() => response));
      return {
        isInProcess: false,
        close: client.close,
        call: (...one) => Promise.race([lost, call(...one)]),
      };
    },
  });
  const restart = async (downMs: number) => {
    isUp = false;
    member.kill();
    lose?.();
    await delay(time, downMs);
    await member.start();
    isUp = true;
  };
  let state = NEW_STATE;
  const execute = async (sql: string) => {
    const options = { mayCommit: mayCommit(planOf(sql), state) };
    const response = unwrap(await link.call("execute", [1, sql, [], options]));
    state = response.state;
    return unwrap(response);
  };
  return { link, restart, execute };
}

const insert = (...values: string[]) => `INSERT INTO t VALUES ${values.map((one) => `('${one}')`)}`;

/** Each writes two rows atomically. */
const FORMS = [
  (a: string, b: string) => [insert(a, b)],
  (a: string, b: string) => ["BEGIN", insert(a), insert(b), "COMMIT"],
  (a: string, b: string) => [
    "SAVEPOINT one",
    insert(a),
    "SAVEPOINT two",
    insert(b),
    "RELEASE two",
    "RELEASE one",
  ],
];

async function simulate(
  mode: "standalone" | "raft" | "ha_standby",
  seed: number,
  seen: Set<string>,
) {
  const cluster = await SqliteCluster.start(mode, "CREATE TABLE t (v)", { seed });
  const random = cluster.world.random.fork("link");
  const { link, restart, execute } = clientOf(
    cluster,
    seed % 2 ? cluster.follower : cluster.leader,
  );
  await cluster.run(link.call("open", [1, OPTIONS]));
  const outcomes: string[] = [];
  const write = async (statements: string[], fatal: string, onFatal: () => void) => {
    try {
      for (const sql of statements) {
        if (sql === fatal) onFatal();
        await execute(sql);
      }
      return "acknowledged";
    } catch (error) {
      await execute("ROLLBACK").catch(() => {});
      return error.code === "COMMIT_UNKNOWN" ? "unknown" : "failed";
    }
  };
  for (let n = 0; n < 12; n += 1) {
    const form = n % FORMS.length;
    const isLong = random.between(0, 9) === 0;
    const statements = FORMS[form](`${n}a`, `${n}b`);
    const downMs = isLong ? 70_000 : random.between(0, 3_000);
    // Half of the processes die in the statement that commits.
    const fatal = statements.at(
      random.between(0, 1) ? -1 : random.between(0, statements.length - 1),
    );
    let restarted: Promise<void> | undefined;
    const outcome = await cluster.run(
      write(statements, fatal, () => {
        restarted = delay(cluster.time, random.between(0, 12)).then(() => restart(downMs));
      }),
    );
    await cluster.run(restarted);
    if (!isLong)
      expect(outcome, `seed ${seed}, write ${n}`).toMatch(
        form === 0 ? /acknowledged/ : /acknowledged|failed/,
      );
    outcomes.push(outcome);
    seen.add(outcome);
    await cluster.time.advance(5_000);
  }
  const { rows } = await cluster.run(
    execute("INSERT INTO t VALUES ('last') RETURNING (SELECT json_group_array(v) FROM t)"),
  );
  const values: string[] = JSON.parse(rows[0][0]);
  for (const [n, outcome] of outcomes.entries()) {
    const found = values.filter((value) => Number.parseInt(value, 10) === n).join();
    const allowed = { acknowledged: [`${n}a,${n}b`], failed: [""], unknown: [`${n}a,${n}b`, ""] };
    expect(allowed[outcome], `seed ${seed}, write ${n} was ${outcome}`).toContain(found);
  }
  await cluster.run(link.call("stop", []));
  cluster.destroy();
}

it.each(["standalone", "raft", "ha_standby"] as const)(
  "DL-1 in %s, a write takes effect once, and as reported to the client, wherever its node dies",
  async (mode) => {
    const seen = new Set<string>();
    const seeds = runsOf(32);
    for (let seed = 1; seed <= seeds; seed += 1) await simulate(mode, seed, seen);
    expect([...seen]).toEqual(expect.arrayContaining(["acknowledged", "failed"]));
  },
);
