import { expect, it } from "vitest";
import { until } from "../../harness/until.ts";
import { basic } from "../../harness/users.ts";
import { AS_ROOT, type CurrentRoute, clientsOf, openElsewhere, TX, unique } from "./route.ts";

export function transactionFeatures(route: CurrentRoute): void {
  forwardingFeatures(route);
  interruptionFeatures(route);
  registryFeatures(route);
}

function forwardingFeatures(route: CurrentRoute): void {
  it("HT-42 a transaction continues on any node, and a retried request runs once", async () => {
    const clients = [clientsOf(route()), clientsOf(route().other)] as const;
    for (const [at, { http }] of clients.entries()) {
      const label = unique("Tx");
      const statement = `CREATE (:${label}) RETURN $big, $float`;
      const request = `{"statement":"${statement}","parameters":{"big":9007199254740993,"float":1.0}}`;
      // Generating this document registers the routes again, which must not affect forwarding.
      await http("GET", "/openapi.json");
      const begun = await http("POST", TX, request);
      const path = `${TX}/${begun.body.transaction.id}`;
      const ordered = at === 0 ? clients.toReversed() : clients;
      for (const url of [path, `${path}/commit`]) {
        const key = { "idempotency-key": unique("key") };
        const texts = [];
        for (const one of ordered) texts.push((await one.http("POST", url, request, key)).text);
        expect(texts[0]).toContain("[[9007199254740993,1.0]]");
        expect(texts[1]).toBe(texts[0]);
      }
      expect(await clients[0].rows(`MATCH (n:${label}) RETURN count(n)`)).toEqual([[3]]);
    }
  });

  it("HT-42 a rollback or an error on another node ends the transaction", async () => {
    const { http, rows } = clientsOf(route());
    const label = unique("Tx");
    const first = await openElsewhere(route(), `CREATE (:${label} {n: 1})`);
    expect((await http("DELETE", first.path)).status).toBe(200);
    const second = await openElsewhere(route(), `CREATE (:${label} {n: 2})`);
    const failed = await http("POST", second.path, { statement: "RETURN 1 / 0" });
    expect(failed).toMatchObject({
      status: 400,
      body: { errors: [{ code: "Neo.ClientError.Statement.ArithmeticError" }] },
    });
    for (const { path } of [first, second])
      expect((await http("POST", `${path}/commit`, {})).status).toBe(404);
    expect(await rows(`MATCH (n:${label}) RETURN n`)).toEqual([]);
  });
}

function interruptionFeatures(route: CurrentRoute): void {
  /** Sends a statement of another node's transaction, which then waits for a lock. */
  const blockStatement = async (signal: AbortSignal | null = null) => {
    const clients = clientsOf(route());
    const label = unique("Locked");
    await clients.rows(`CREATE (:${label} {n: 0})`);
    const blocker = await openElsewhere(route(), `MATCH (n:${label}) SET n.n = 10`);
    const waiter = await openElsewhere(route(), `CREATE (:${label} {n: 20})`);
    const request = { statement: `MATCH (n:${label}) SET n.n = n.n + 1` };
    const key = { "idempotency-key": unique("key") };
    const response = fetch(route().url + waiter.path, {
      method: "POST",
      headers: { ...AS_ROOT, ...key, "content-type": "application/json" },
      body: JSON.stringify(request),
      signal,
    }).then((one) => one.text(), String);
    const status = () => clients.rows(`SHOW TRANSACTIONS '${waiter.id}' YIELD status`);
    await until("the statement waits", async () => /^Blocked/.test(String(await status())));
    const commit = async ({ path }: typeof waiter) =>
      (await clients.http("POST", `${path}/commit`, {})).status;
    const values = () => clients.rows(`MATCH (n:${label}) RETURN n.n ORDER BY n.n`);
    const retry = () => clientsOf(route().other).http("POST", waiter.path, request, key);
    return { blocker, waiter, response, status, commit, values, retry };
  };

  it("HT-42 a retry of a statement that still runs does not run it again", async () => {
    const { blocker, waiter, response, commit, values, retry } = await blockStatement();
    const retried = retry();
    expect(await commit(blocker)).toBe(202);
    expect((await retried).text).toBe(await response);
    expect(await commit(waiter)).toBe(202);
    expect(await values()).toEqual([[11], [21]]);
  });

  it("HT-42 a client that disconnects during a statement rolls its transaction back", async () => {
    const connection = new AbortController();
    const { blocker, waiter, status, commit, values } = await blockStatement(connection.signal);
    connection.abort();
    await until("the transaction has ended", async () => (await status()).length === 0);
    expect([await commit(blocker), await commit(waiter)]).toEqual([202, 404]);
    expect(await values()).toEqual([[10]]);
  });

  it("TX-9 nornicctl cancels a statement on another node", async () => {
    const { blocker, waiter, response, commit, values } = await blockStatement();
    await clientsOf(route()).ctl(["transactions", "cancel", waiter.id]);
    expect(await response).toContain("Terminated");
    expect(await commit(blocker)).toBe(202);
    expect(await values()).toEqual([[10]]);
  });
}

function registryFeatures(route: CurrentRoute): void {
  type Clients = ReturnType<typeof clientsOf>;
  it.for<[string, (clients: Clients, id: string) => Promise<unknown>]>([
    ["HTTP", ({ http }, id) => http("POST", `/admin/transactions/${id}/terminate`)],
    ["Cypher", ({ rows }, id) => rows(`TERMINATE TRANSACTIONS '${id}'`)],
    ["nornicctl", ({ ctl }, id) => ctl(["transactions", "terminate", id])],
  ])("TX-9 %s terminates a blocker on another node", async ([, terminate]) => {
    const clients = clientsOf(route());
    const label = unique("Locked");
    await clients.rows(`CREATE (:${label} {n: 0})`);
    const { id, path } = await openElsewhere(route(), `MATCH (n:${label}) SET n.n = 10`);
    const blocked = clients.rows(`MATCH (n:${label}) SET n.n = n.n + 1 RETURN n.n`);
    await until("the blocker and its waiter are listed", async () => {
      const statuses = await clients.rows("SHOW TRANSACTIONS YIELD transactionId, status");
      return [id, `Blocked by: [${id}]`].every((text) => statuses.flat().includes(text));
    });
    expect(await clients.ctl(["transactions", "list"])).toContain("SET n.n = 10");
    await terminate(clients, id);
    expect(await blocked).toEqual([[1]]);
    expect((await clients.http("POST", `${path}/commit`, {})).status).toBe(404);
  });

  it("TX-9 a user neither sees, stops nor continues another's transaction", async () => {
    const { http } = clientsOf(route());
    const user = { name: unique("eve"), password: "long-password", roles: ["write"] };
    await http("POST", "/admin/users", user);
    const as = basic(user.name, user.password);
    const { id, path } = await openElsewhere(route(), `CREATE (:${unique("Private")})`);
    expect((await http("GET", "/admin/transactions", undefined, as)).body.transactions).toEqual([]);
    expect((await http("POST", `/admin/transactions/${id}/terminate`, {}, as)).status).toBe(404);
    expect((await http("POST", `${path}/commit`, {}, as)).status).toBe(404);
    expect((await http("POST", `${path}/commit`, {})).status).toBe(202);
  });
}
