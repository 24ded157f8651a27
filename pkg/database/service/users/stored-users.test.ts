import { describe, expect, it } from "vitest";
import { settle, VirtualTime } from "../../../../test/support/index.ts";
import { createTestService } from "../../../../test/support/service.ts";
import { parsePasswordPolicy } from "../../../admin/auth/authentication.ts";
import type { Principal } from "../../../admin/auth/principal.ts";
import { type ScramChallenge, ScramSalts } from "../../../admin/auth/scram.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/index.ts";
import { systemRandom } from "../../../runtime/node/index.ts";
import { createMemoryStorage, encodeUserCommand } from "../../../storage/index.ts";
import type { UserRequest } from "./user-request.ts";

const PASSWORD = "password of ann";
const ANN: UserRequest & { readonly kind: "create" } = {
  kind: "create",
  name: "ann",
  password: PASSWORD,
  roles: ["read"],
  changeRequired: false,
  suspended: false,
  onConflict: "replace",
};

let nodes = 0;
const policyOf = (text: string) => parsePasswordPolicy(text, new ScramSalts(Buffer.of(nodes++)));

function startNode(storage?: ReturnType<typeof createMemoryStorage>, policy = "root:configured") {
  const time = new VirtualTime();
  const deps = { clock: time, timers: time, authentication: policyOf(policy) };
  const { service, replicator } = createTestService(
    { ...deps, random: systemRandom },
    undefined,
    storage,
  );
  const { authenticator } = service;
  const signIn = (user: string, password: string, source = "here") =>
    authenticator.authenticate({ kind: "basic", user, password }, source);
  return {
    time,
    service,
    replicator,
    authenticator,
    signIn,
    outcome: async (...given: Parameters<typeof signIn>) => {
      try {
        return (await signIn(...given)).name;
      } catch (error) {
        return (error as ReplicationError).code;
      }
    },
    change: async (...requests: readonly UserRequest[]) => {
      const transaction = service.beginUsers(undefined);
      for (const request of requests) await transaction.add(request);
      await transaction.commit();
    },
  };
}

describe("SV-8 stored users", () => {
  it("have salted verifiers, and a verified password needs no second derivation", async () => {
    const { change, signIn, replicator } = startNode();
    await change(ANN, { ...ANN, name: "twin" });
    const [ann, twin] = await replicator.storage.users(NO_POSITION);
    expect(ann?.verifier).toMatch(/^SCRAM-SHA-256\$4096:/);
    expect(ann?.verifier.slice(-40)).not.toBe(twin?.verifier.slice(-40));
    const first = signIn("ann", PASSWORD);
    expect(first).toBeInstanceOf(Promise);
    expect(await first).toBe(signIn("ann", PASSWORD));
  });

  it("count concurrent guesses one by one, and limit the right one among them", async () => {
    for (const [user, password] of [
      ["ann", PASSWORD],
      ["root", "configured"],
    ] as const) {
      const { change, outcome } = startNode();
      await change(ANN);
      expect(await outcome("ann", PASSWORD, "home")).toBe("ann");
      const guesses = [...Array.from({ length: 12 }, (_, n) => `guess ${n}`), password];
      expect(await Promise.all(guesses.map((guess) => outcome(user, guess, "guesser")))).toEqual([
        ...Array(10).fill("UNAUTHENTICATED"),
        ...Array(3).fill("OVERLOADED"),
      ]);
    }
  });

  it("are not locked out by guesses from an address at which they have signed in", async () => {
    const { change, outcome } = startNode();
    await change(ANN);
    await outcome("ann", PASSWORD);
    for (let n = 0; n < 11; n += 1) await outcome("nobody", `guess ${n}`);
    expect([await outcome("ann", "wrong"), await outcome("ann", PASSWORD)]).toEqual([
      "OVERLOADED",
      "ann",
    ]);
  });

  it("cannot be told from unknown names by comparing the SCRAM salts of two nodes", async () => {
    const storage = createMemoryStorage();
    const [one, other] = [startNode(storage), startNode(storage)];
    await one.change(ANN);
    const saltOf = async ({ authenticator }: typeof one, name: string) => {
      const { salt, iterations } = (await authenticator.challenge(name)) as ScramChallenge;
      return `${salt.toString("hex")} ${iterations}`;
    };
    const unknown = await saltOf(one, "nobody");
    expect(unknown).toMatch(/^\w{32} 4096$/);
    await one.change({ ...ANN, name: "bob" }, { kind: "drop", name: "ann", ifExists: false });
    expect(await saltOf(other, "nobody")).toBe(unknown);
    expect(await saltOf(other, "somebody")).not.toBe(unknown);
  });

  it("lose their connections to a suspension that a node never observed", async () => {
    const storage = createMemoryStorage();
    const [one, other] = [startNode(storage), startNode(storage)];
    await one.change(ANN);
    other.service.watchUsers();
    const grant = other.authenticator.grantOf(await other.signIn("ann", PASSWORD));
    for (const suspended of [true, false])
      await one.change({ kind: "alter", name: "ann", ifExists: false, suspended });
    expect(grant.revocation).toBeUndefined();
    await other.time.advance(100);
    await settle();
    expect(grant.revocation?.code).toBe("UNAUTHENTICATED");
    expect(await other.outcome("ann", PASSWORD)).toBe("ann");
    other.service.close();
  });

  it("are hidden by a configured name, which is the way back in", async () => {
    const { change, signIn, outcome, authenticator } = startNode();
    await change(ANN);
    const grant = authenticator.grantOf(await signIn("ann", PASSWORD));
    authenticator.reload(policyOf("ann:emergency"));
    expect(grant.revocation).toBeDefined();
    expect(await outcome("ann", PASSWORD)).toBe("UNAUTHENTICATED");
    expect((signIn("ann", "emergency") as Principal).role).toBe("admin");
  });

  it("sign in from the local state without a leader, but not from corrupt state", async () => {
    const { change, outcome, replicator } = startNode();
    await change(ANN);
    replicator.read = () => Promise.reject(new ReplicationError("NO_LEADER", "no leader"));
    expect(await outcome("ann", PASSWORD)).toBe("ann");
    replicator.storage.users = () =>
      Promise.reject(new ReplicationError("STORAGE_FAILED", "corrupt"));
    expect(await outcome("ann", PASSWORD, "elsewhere")).toBe("UNAUTHENTICATED");
    expect(await outcome("root", "configured")).toBe("root");
  });

  it("are limited in number", async () => {
    const { change, replicator } = startNode();
    await change(ANN);
    const [ann] = await replicator.storage.users(NO_POSITION);
    const copyOf = (n: number) =>
      ({ ...ann!, op: "create", name: `u${n}`, onConflict: "fail" }) as const;
    await replicator.apply(encodeUserCommand(Array.from({ length: 999 }, (_, n) => copyOf(n))));
    await change(ANN);
    await expect(change({ ...ANN, name: "one more" })).rejects.toMatchObject({ code: "TOO_LARGE" });
  });
});

describe("SV-9 without authentication", () => {
  const DROP: UserRequest = { kind: "drop", name: "ann", ifExists: false };
  const startOpenNodes = () => {
    const storage = createMemoryStorage();
    return [startNode(storage, "none"), startNode(storage, "none")] as const;
  };

  it("any credentials are an administrator's while there has never been a user", async () => {
    const [{ signIn, authenticator }] = startOpenNodes();
    const principal = await signIn("neo4j", "anything");
    expect(principal.role).toBe("admin");
    expect(signIn("neo4j", "something else")).toBe(principal);
    expect(await authenticator.challenge("postgres")).toBe("none");
    authenticator.reload(policyOf("root:configured"));
    expect(authenticator.grantOf(principal).revocation).toBeDefined();
  });

  it("a node that never saw the dropped user refuses its name, other names and tokens", async () => {
    const [one, other] = startOpenNodes();
    await one.change(ANN);
    await one.change(DROP);
    for (const name of ["ann", "neo4j", ":dropped"])
      expect(await other.outcome(name, PASSWORD)).toBe("UNAUTHENTICATED");
    expect(() => other.authenticator.authenticate({ kind: "bearer", token: "t" }, "")).toThrow();
    expect(await other.authenticator.challenge("ann")).toHaveProperty("salt");
    expect(await other.outcome("", "")).toBe("everybody");
    expect(await other.service.beginUsers(undefined).list()).toEqual([]);
  });

  it("a node closes what it admitted without a leader, once it learns of users", async () => {
    const [one, other] = startOpenNodes();
    const grantOf = async (name: string) =>
      other.authenticator.grantOf(await other.signIn(name, PASSWORD));
    const confirmed = await grantOf("neo4j");
    other.replicator.read = () => Promise.reject(new ReplicationError("NO_LEADER", "no leader"));
    const unconfirmed = await grantOf("ann");
    await one.change(ANN, DROP);
    other.service.watchUsers();
    await settle();
    other.service.close();
    expect(unconfirmed.revocation?.code).toBe("UNAUTHENTICATED");
    expect(confirmed.revocation).toBeUndefined();
  });

  it("SV-12 a node asks for the users before its first anonymous client, and distrusts corrupt ones", async () => {
    const [one, other] = startOpenNodes();
    const corrupt = startNode(undefined, "none");
    await one.change({ ...ANN, roles: ["admin"] });
    corrupt.replicator.storage.users = () =>
      Promise.reject(new ReplicationError("STORAGE_FAILED", "corrupt"));
    for (const [{ authenticator }, code] of [
      [other, "UNAUTHENTICATED"],
      [corrupt, "STORAGE_FAILED"],
    ] as const) {
      authenticator.reload({ kind: "owner" });
      const admission = authenticator.authenticate({ kind: "none" }, "", { isOwner: () => true });
      await expect(admission).rejects.toMatchObject({ code });
    }
  });

  it("corrupt users admit nobody by name", async () => {
    const { outcome, replicator } = startNode(undefined, "none");
    replicator.storage.users = () =>
      Promise.reject(new ReplicationError("STORAGE_FAILED", "corrupt"));
    expect(await outcome("ann", PASSWORD)).toBe("STORAGE_FAILED");
  });
});
