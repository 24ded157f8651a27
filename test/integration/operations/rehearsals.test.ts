/** Breaks a certificate or etcd, reads the verdict, and then really restarts, fails over and restores. */

import { writeFileSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { openArbiter } from "../../../pkg/replication/arbiter/index.ts";
import type { TlsOptions } from "../../../pkg/runtime/index.ts";
import { nodeHttpClient, systemTimers } from "../../../pkg/runtime/node/index.ts";
import type { Cluster } from "../../guarantees/harness/cluster.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import {
  type CertificateTraits,
  issueCertificate,
  makeAuthority,
} from "../../harness/certificates.ts";
import { EtcdProcess } from "../../harness/peers/etcd-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { doctor, expectSurvival, prepare, problemsOf } from "./rehearsed-events.ts";

describe("a renewed certificate", async () => {
  const authority = await makeAuthority("ours");
  const other = await makeAuthority("theirs");
  const day = (offset: number) => new Date(Date.now() + offset * 86_400_000);
  const having = (traits: CertificateTraits) => (id: string) =>
    issueCertificate(authority, id, undefined, "CommonName", traits);

  function install({ env }: TestNode, tls: TlsOptions): void {
    writeFileSync(env.NORNICDB_CLUSTER_TLS_CERT_FILE, tls.certificate);
    writeFileSync(env.NORNICDB_CLUSTER_TLS_KEY_FILE, tls.key);
    writeFileSync(env.NORNICDB_CLUSTER_TLS_CA_FILE, tls.authority);
  }

  async function deploy(): Promise<Cluster> {
    const cluster = await prepare("raft", { NORNICDB_CLUSTER_TLS_ENABLED: "true" });
    for (const node of cluster.members) {
      for (const file of ["CERT", "KEY", "CA"])
        Object.assign(node.env, { [`NORNICDB_CLUSTER_TLS_${file}_FILE`]: cluster.newPath() });
      install(node, await issueCertificate(authority, node.id));
    }
    await cluster.start();
    return cluster;
  }

  const DEFECTS = [
    [
      "only serverAuth",
      having({ usage: { clientAuth: false } }),
      /secret_not_loaded.*client's: its key usage/,
    ],
    [
      "an authority that only this node trusts",
      (id: string) => issueCertificate(other, id),
      /handshake_failed.*certificate/,
    ],
    [
      "only clientAuth",
      having({ usage: { serverAuth: false } }),
      /secret_not_loaded.*server's: its key usage/,
    ],
    [
      "past dates",
      having({ notBeforeDate: day(-2), notAfterDate: day(-1) }),
      /secret_not_loaded.*EXPIRED/,
    ],
    [
      "future dates",
      having({ notBeforeDate: day(1), notAfterDate: day(2) }),
      /secret_not_loaded.*NOT_YET_VALID/,
    ],
    ["another host", having({ ip: "127.0.0.2" }), /secret_not_loaded.*for the host/],
    [
      "another node's name",
      () => issueCertificate(authority, "z"),
      /secret_not_loaded.*for the node/,
    ],
    [
      "an unknown issuer",
      async (id: string) => ({ ...(await issueCertificate(other, id)), authority: authority.cert }),
      /secret_not_loaded.*issuer/,
    ],
  ] as const;

  it.each(repeated(DEFECTS.slice(0, 2), DEFECTS))(
    "with %s is reported before the restart fails",
    async (_, issue, verdict) => {
      const cluster = await deploy();
      const { leader, follower } = cluster;
      install(follower, await issue(follower.id));
      // The timeout ends before the first periodic rehearsal, so the reload must start one.
      await expect.poll(() => problemsOf(follower), { timeout: 40_000 }).toMatch(verdict);
      expect(await doctor(follower)).toMatch(/^exit 2\n/);
      expect(await doctor(leader)).toMatch(verdict);
      expect(await follower.httpStatus("/readyz")).toBe(200);
      await cluster.put(follower);

      await follower.stop();
      await follower.start();
      await expect.poll(() => problemsOf(leader, follower)).toMatch(/member_refused.*cert/);
      install(follower, await issueCertificate(authority, follower.id));
      await expectSurvival(cluster);
    },
  );

  it("that expires in use is reported before the restart fails", repetition(), async () => {
    const cluster = await deploy();
    const { leader, follower } = cluster;
    install(follower, await having({ notAfterDate: new Date(Date.now() + 15_000) })(follower.id));
    await expect.poll(() => follower.logged("reloaded")).toHaveLength(1);
    await expect
      .poll(() => doctor(leader), { interval: 2_000 })
      .toMatch(/handshake_failed.*expired/i);
    await cluster.put(follower);
    await follower.stop();
    await follower.start();
    await expect.poll(() => problemsOf(leader, follower)).toMatch(/member_refused.*cert/);
    install(follower, await issueCertificate(authority, follower.id));
    await expectSurvival(cluster);
  });

  it("without a defect passes, and so do the events", repetition(), async () => {
    const cluster = await deploy();
    for (const node of cluster.members) install(node, await issueCertificate(authority, node.id));
    for (const node of cluster.members)
      await expect.poll(() => node.logged("reloaded")).toHaveLength(1);
    await expectSurvival(cluster);
  });

  it("with another key is reported before the restart fails", repetition(), async () => {
    const cluster = await deploy();
    const { follower } = cluster;
    const valid = await issueCertificate(authority, follower.id);
    install(follower, { ...valid, key: other.key });
    await expect.poll(() => problemsOf(follower)).toContain("secret_not_loaded");
    await follower.stop();
    await expect(follower.start()).rejects.toThrow(/key/i);
    install(follower, valid);
    await expectSurvival(cluster);
  });
});

describe("etcd", requires("etcd"), () => {
  async function startEtcd() {
    const etcd = await EtcdProcess.start();
    onTestFinished(() => etcd.close());
    const [address] = etcd.addresses;
    const post = async (route: string, body: object, headers = {}) => {
      const options = { method: "POST", headers, body: JSON.stringify(body) };
      const response = await fetch(`http://${address}/v3/${route}`, options);
      expect(response.status, route).toBe(200);
      return response.json();
    };
    return {
      post,
      settings: { NORNICDB_CLUSTER_HA_ARBITER: "etcd", NORNICDB_CLUSTER_HA_ARBITER_ADDR: address },
    };
  }

  /** Requires the cause in the verdict, and then in the standby's failure to take over. */
  async function expectPredicted(cluster: Cluster, cause: string): Promise<void> {
    const { leader, follower } = cluster;
    await expect
      .poll(() => doctor(follower), { interval: 2_000 })
      .toMatch(new RegExp(`^exit 2\n[^]*arbiter_unusable.*${cause}`));
    expect(await follower.admin("status")).toMatch(/^survives .*no loss of a node/m);
    await cluster.put(follower);
    await leader.stop();
    await expect
      .poll(() => problemsOf(follower))
      .toMatch(new RegExp(`promotion_blocked.*${cause}`));
  }

  it("AR-34 with the alarm NOSPACE is reported before the failover fails", async () => {
    const { post, settings } = await startEtcd();
    const cluster = await prepare("ha_standby", settings);
    await cluster.start();
    const { header } = await post("maintenance/status", {});
    const alarm = (action: string) =>
      post("maintenance/alarm", { action, memberID: header.member_id, alarm: "NOSPACE" });
    await alarm("ACTIVATE");
    await expectPredicted(cluster, "database space exceeded");
    await alarm("DEACTIVATE");
    await expectSurvival(cluster);
  });

  it(
    "AR-34 that lets the standby only read is reported before the failover fails",
    repetition(),
    async () => {
      const { post, settings } = await startEtcd();
      for (const name of ["root", "reader"]) {
        await post("auth/user/add", { name, password: "secret" });
        await post("auth/role/add", { name });
        await post("auth/user/grant", { user: name, role: name });
      }
      await post("auth/role/grant", {
        name: "reader",
        perm: { permType: "READ", key: btoa("/"), range_end: btoa("0") },
      });
      await post("auth/enable", {});
      const cluster = await prepare("ha_standby", {
        ...settings,
        NORNICDB_CLUSTER_HA_ARBITER_AUTH: "root:secret",
      });
      Object.assign(cluster.members[1].env, { NORNICDB_CLUSTER_HA_ARBITER_AUTH: "reader:secret" });
      await cluster.start();
      await expectPredicted(cluster, "permission denied");
      await cluster.stop();
      Object.assign(cluster.members[1].env, { NORNICDB_CLUSTER_HA_ARBITER_AUTH: "root:secret" });
      await expectSurvival(cluster);
    },
  );

  it(
    "AR-34 with a changed password is reported before the restart fails",
    repetition(),
    async () => {
      const { post, settings } = await startEtcd();
      const user = { name: "root", password: "secret" };
      await post("auth/user/add", user);
      await post("auth/user/grant", { user: "root", role: "root" });
      await post("auth/enable", {});
      const cluster = await prepare("ha_standby", {
        ...settings,
        NORNICDB_CLUSTER_HA_ARBITER_AUTH: "root:secret",
      });
      await cluster.start();
      const { token } = await post("auth/authenticate", user);
      await post("auth/user/changepw", { ...user, password: "new" }, { authorization: token });
      await expect
        .poll(() => doctor(cluster.follower), { interval: 2_000 })
        .toMatch(/^exit 2\n.*arbiter_un.*authentication failed/s);
      await cluster.stop();
      for (const node of cluster.members) await node.start();
      await expect.poll(() => problemsOf(...cluster.members)).toContain("promotion_blocked");
      await cluster.stop();
      for (const { env } of cluster.members) env.NORNICDB_CLUSTER_HA_ARBITER_AUTH = "root:new";
      await expectSurvival(cluster);
    },
  );

  it("AR-34 gets no revision from a rehearsal", async () => {
    const { post, settings } = await startEtcd();
    const addresses = [settings.NORNICDB_CLUSTER_HA_ARBITER_ADDR];
    const arbiter = openArbiter(
      { kind: "etcd", clusterId: "c", addresses, leaseTtlMs: 60_000 },
      { http: nodeHttpClient(), timers: systemTimers },
    );
    onTestFinished(() => arbiter.close());
    expect(await arbiter.rehearse()).toMatchObject({ holder: null });
    expect((await post("maintenance/status", {})).header.revision).toBe("1");
  });
});
