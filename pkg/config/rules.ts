import { formatHostPort, type HostPort, isLoopback, isWildcard } from "./address.ts";
import { type ClientListener, EXPOSED, exposureRemedy } from "./exposure.ts";
import type { SettingName, Values } from "./settings.ts";
import { environmentName as name, settingOf } from "./settings.ts";

/** A violated constraint between settings, attributed to the setting that is easiest to change. */
export interface Violation {
  readonly setting: SettingName;
  readonly sentence: string;
  readonly warning?: true;
}

/** Minimum length of the cluster secret; the transport enforces the same. */
export const SECRET_BYTES_MIN = 16;
/** Maximum number of regions, excluding the local one. */
const REMOTE_REGIONS_MAX = 15;
/** Maximum number of nodes in mode `ha_standby`: the primary plus its standbys. */
const HA_NODES_MAX = 15;

type Report = (setting: SettingName, sentence: string, warning?: true) => void;

/** Checks the constraints between settings. */
export function checkRules(v: Values): Violation[] {
  const violations: Violation[] = [];
  const report: Report = (setting, sentence, warning) =>
    violations.push({ setting, sentence, ...(warning ? { warning } : {}) });
  const mode = v["cluster.mode"];
  checkFrontends(v, report);
  checkAdmin(v, report);
  checkHrana(v, report);
  checkSecrets(v, report);
  checkBackup(v, report);
  if (v.witness) {
    checkWitness(v, report);
    return violations;
  }
  if (mode === "standalone") return violations;
  checkReachability(v, report);
  if (mode === "raft" || mode === "multi_region") checkRaft(v, report);
  if (mode === "ha_standby") checkHa(v, report);
  if (mode === "multi_region") checkRegions(v, report);
  return violations;
}

function checkBackup(v: Values, report: Report): void {
  for (const secret of [
    "backup.encryption_key",
    "backup.s3.access_key_id",
    "backup.s3.secret_access_key",
  ] as const) {
    if (v[secret] !== null && v[`${secret}_file`] !== null)
      report(`${secret}_file`, `is set together with ${name(secret)}; keep one`);
  }
  const isRegion = v["cluster.mode"] === "multi_region" && !v["cluster.primary_region"];
  if (v["backup.restore_if_empty"] && (v.witness || isRegion)) {
    const text = "does not apply to a witness, or to a region, which copies the others. Unset it";
    report("backup.restore_if_empty", text);
  }
  if (!v.witness && v["backup.url"]?.startsWith("s3:")) checkBucket(v, report);
}

function checkBucket(v: Values, report: Report): void {
  const endpoint = v["backup.s3.endpoint"];
  if (endpoint === null) {
    report("backup.s3.endpoint", `is missing; an s3:// URL in ${name("backup.url")} needs it`);
  } else if (v["backup.s3.addressing"] === "virtual") {
    const { hostname, protocol } = new URL(endpoint);
    // A wildcard certificate covers only one label.
    const label = protocol === "https:" ? /^[a-z\d-]{3,63}$/ : /^[a-z\d.-]{3,63}$/;
    if (/^\[|^[\d.]+$/.test(hostname) || !label.test(v["backup.url"]?.split("/")[2] ?? ""))
      report("backup.s3.addressing", "must be path: the bucket and the endpoint form no host name");
  }
  const secret = v["backup.s3.secret_access_key"] ?? v["backup.s3.secret_access_key_file"];
  const id = v["backup.s3.access_key_id"] ?? v["backup.s3.access_key_id_file"] ?? null;
  if ((secret === null) !== (id === null)) {
    const missing = secret === null ? "backup.s3.secret_access_key" : "backup.s3.access_key_id";
    report(missing, "is missing; set both keys, or neither to use the AWS credential chain");
  }
  const encryption = "backup.s3.server_side_encryption";
  if (v["backup.s3.kms_key_id"] !== null && !v[encryption]?.startsWith("aws:kms"))
    report("backup.s3.kms_key_id", `needs ${name(encryption)}=aws:kms`);
}

function checkWitness(v: Values, report: Report): void {
  if (v["cluster.mode"] !== "standalone") {
    const other = `${name("cluster.mode")}=${v["cluster.mode"]}`;
    report(
      "witness",
      `cannot be combined with ${other}: a witness is a separate process without data`,
    );
  }
  checkReachability(v, report);
}

function checkExposure(
  v: Values,
  listener: ClientListener,
  address: HostPort,
  report: Report,
): void {
  const hasCredentials = v.auth?.kind === "password" || v.auth_tokens_file !== null;
  const protection = hasCredentials ? "credentials" : v.auth === null ? "default" : "disabled";
  const remedy = exposureRemedy(listener, address, protection);
  if (remedy !== undefined) report(`${listener}.addr`, `${EXPOSED}; ${remedy}`);
}

function checkFrontends(v: Values, report: Report): void {
  const seen = new Map<SettingName, HostPort>();
  if (v.witness || v["cluster.mode"] !== "standalone") {
    seen.set("cluster.bind_addr", v["cluster.bind_addr"]);
  }
  for (const program of ["http", "bolt", "sql"] as const) {
    if (!v[`${program}.enabled`]) continue;
    const setting = `${program}.addr` as const;
    const address = v[setting];
    if (!v.witness || program === "http") checkExposure(v, program, address, report);
    const advertise = v[`${program}.advertise_addr`];
    if (advertise && isWildcard(advertise.host)) {
      report(
        `${program}.advertise_addr`,
        "is a wildcard; set an address that clients can connect to",
      );
    }
    const other = [...seen].find(([, taken]) => overlap(taken, address))?.[0];
    if (other)
      report(setting, `conflicts with the address of ${name(other)}; use different addresses`);
    seen.set(setting, address);
  }
}

function checkAdmin(v: Values, report: Report): void {
  const address = v["admin.addr"];
  const advertise = v["admin.advertise_addr"];
  if (advertise && isWildcard(advertise.host))
    report("admin.advertise_addr", "is a wildcard; set an address that clients can connect to");
  if (address === null) {
    if (advertise) report("admin.advertise_addr", `needs ${name("admin.addr")}`);
  } else if (v.witness) {
    report(
      "admin.addr",
      `does not apply to a witness, which serves its health on ${name("http.addr")}; unset it`,
    );
  } else if (v["cluster.mode"] !== "standalone" && overlap(address, v["cluster.bind_addr"])) {
    report(
      "admin.addr",
      `conflicts with the address of ${name("cluster.bind_addr")}; use different addresses`,
    );
  }
  if (address !== null && !v.witness) checkExposure(v, "admin", address, report);
}

function checkHrana(v: Values, report: Report): void {
  const address = v["hrana.addr"];
  if (address === null) return;
  if (v.witness) report("hrana.addr", "has no effect on a witness: set it on the nodes", true);
  else checkExposure(v, "hrana", address, report);
}

/** Whether two listeners would conflict. Port 0 never does. */
function overlap(a: HostPort, b: HostPort): boolean {
  if (a.port === 0 || a.port !== b.port) return false;
  return isWildcard(a.host) || isWildcard(b.host) || addressKey(a) === addressKey(b);
}

/** Normalizes an address for comparison. */
function addressKey({ host, port }: HostPort): string {
  const known = host.toLowerCase();
  return formatHostPort({ host: known === "localhost" ? "127.0.0.1" : known, port });
}

function checkSecrets(v: Values, report: Report): void {
  if (v.auth !== null && v.auth_tokens_file !== null) {
    const other = name("auth_tokens_file");
    report(
      "auth",
      `has no effect when ${other} is set: only its tokens are accepted; keep one`,
      true,
    );
  }
  const secret = v["cluster.secret"];
  if (secret && v["cluster.secret_file"]) {
    report("cluster.secret_file", `is set together with ${name("cluster.secret")}; keep one`);
  }
  const secretBytes = new TextEncoder().encode(secret?.reveal() ?? "").length;
  if (secret && secretBytes < SECRET_BYTES_MIN) {
    const isUsed = v.witness || v["cluster.mode"] !== "standalone";
    const sentence = `has ${secretBytes} bytes; at least ${SECRET_BYTES_MIN} are needed`;
    report("cluster.secret", sentence, isUsed ? undefined : true);
  }
  checkPreviousSecret(v, report);
  checkClientTls(v, report);
  const tls = v["cluster.tls.enabled"];
  const files = ["cluster.tls.cert_file", "cluster.tls.key_file", "cluster.tls.ca_file"] as const;
  for (const file of files) {
    if (tls && v[file] === null) {
      if (file === "cluster.tls.ca_file" && v["cluster.tls.insecure_skip_verify"]) continue;
      report(file, `is missing; ${name("cluster.tls.enabled")} needs certificate, key and CA`);
    }
    if (!tls && v[file] !== null) {
      report(file, `has no effect without ${name("cluster.tls.enabled")}=true; set that too`);
    }
  }
}

function checkPreviousSecret(v: Values, report: Report): void {
  const previous = v["cluster.previous_secret"];
  const file = v["cluster.previous_secret_file"];
  const given = previous === null ? "cluster.previous_secret_file" : "cluster.previous_secret";
  if (previous === null && file === null) return;
  if (previous !== null && file !== null) {
    const other = name("cluster.previous_secret");
    report("cluster.previous_secret_file", `is set together with ${other}; keep one`);
  }
  if (v["cluster.secret"] === null && v["cluster.secret_file"] === null) {
    const other = name("cluster.secret_file");
    report(given, `has no effect without the new secret; set ${other} too`);
  }
  const bytes = new TextEncoder().encode(previous?.reveal() ?? "").length;
  if (previous !== null && bytes < SECRET_BYTES_MIN) {
    report(given, `has ${bytes} bytes; at least ${SECRET_BYTES_MIN} are needed`);
  }
}

function checkClientTls(v: Values, report: Report): void {
  const tls = v["tls.enabled"];
  for (const file of ["tls.cert_file", "tls.key_file"] as const) {
    if (tls && v[file] === null) {
      report(file, `is missing; ${name("tls.enabled")} needs certificate and key`);
    }
    if (!tls && v[file] !== null) {
      report(file, `has no effect without ${name("tls.enabled")}=true; set that too`);
    }
  }
  if (!tls && v["bolt.tls_level"] !== "required") {
    report("bolt.tls_level", `has no effect without ${name("tls.enabled")}=true`, true);
  }
}

function checkReachability(v: Values, report: Report): void {
  if (isLoopback(v["cluster.bind_addr"].host)) return;
  const tls =
    v["cluster.tls.enabled"] &&
    v["cluster.tls.verify_client"] &&
    !v["cluster.tls.insecure_skip_verify"];
  const secret = v["cluster.secret"] !== null || v["cluster.secret_file"] !== null;
  if (tls || secret || v["cluster.insecure"]) return;
  report(
    "cluster.bind_addr",
    `accepts remote connections without authentication; set ` +
      `${name("cluster.tls.enabled")}=true with its files and client verification, or ` +
      `${name("cluster.secret")}, or allow it with ${name("cluster.insecure")}=true`,
  );
}

function checkPeerList(
  v: Values,
  setting: "cluster.raft.peers" | "cluster.ha.peers",
  report: Report,
): void {
  const own = v["cluster.node_id"];
  const ownAddress = ownAddressOf(v);
  // Raft reads its peer list only at bootstrap. After that, a stale entry that gives this node's
  // address to another id is harmless, so it is not reported as an error.
  const isRead = setting === "cluster.ha.peers" || v["cluster.raft.bootstrap"];
  const ids = new Set<string>();
  const addresses = new Set<string>();
  for (const peer of v[setting]) {
    const address = addressKey(peer);
    if (ids.has(peer.id)) report(setting, `names ${peer.id} twice`);
    if (addresses.has(address)) report(setting, `has ${address} under two names`);
    if (isRead && peer.id !== own && address === ownAddress) {
      report(setting, `gives ${peer.id} this node's own address ${address}`);
    }
    if (isWildcard(peer.host))
      report(setting, `has the wildcard address ${address}, which peers cannot connect to`);
    ids.add(peer.id);
    addresses.add(address);
  }
}

function ownAddressOf(v: Values): string {
  return addressKey(v["cluster.advertise_addr"] ?? v["cluster.bind_addr"]);
}

function checkJoin(v: Values, report: Report): void {
  const setting = "cluster.raft.join";
  if (v[setting].length === 0) return;
  if (v["cluster.raft.bootstrap"]) {
    report(
      setting,
      `cannot be combined with ${name("cluster.raft.bootstrap")}: a joining node is not an initial member; remove one of them`,
    );
  }
  for (const address of v[setting].filter(({ host }) => isWildcard(host))) {
    report(setting, `has the wildcard address ${addressKey(address)}; give a member's address`);
  }
  if (v[setting].every((address) => addressKey(address) === ownAddressOf(v))) {
    report(setting, "names only this node's own address; give the address of another member");
  }
}

function checkRaft(v: Values, report: Report): void {
  const election = v["cluster.raft.election_timeout"];
  if (election <= v["cluster.raft.heartbeat_timeout"]) {
    report(
      "cluster.raft.election_timeout",
      `must be longer than ${name("cluster.raft.heartbeat_timeout")}, ideally ten times as long`,
    );
  }
  if (v["cluster.raft.leader_lease_timeout"] > election) {
    report(
      "cluster.raft.leader_lease_timeout",
      `must not be longer than ${name("cluster.raft.election_timeout")}, or two leaders could serve reads`,
    );
  }
  checkPeerList(v, "cluster.raft.peers", report);
  checkJoin(v, report);
  const peers = v["cluster.raft.peers"];
  if (v["cluster.raft.bootstrap"] && peers.length > 0 && v["cluster.node_id"] === null) {
    report(
      "cluster.node_id",
      "must be set to bootstrap a cluster, so that peers can list this node",
    );
  }
  if (v["cluster.raft.bootstrap"] && v["cluster.raft.learner"]) {
    report(
      "cluster.raft.learner",
      `cannot be combined with ${name("cluster.raft.bootstrap")}: initial members are voters`,
    );
  }
  const own = v["cluster.node_id"];
  const voters = peers.length + (own === null || peers.some((peer) => peer.id === own) ? 0 : 1);
  if (voters > 0 && voters % 2 === 0) {
    const fewer = `${voters} voters tolerate no more failures than ${voters - 1}`;
    report("cluster.raft.peers", `${fewer}; add or remove one`, true);
  }
}

function checkHa(v: Values, report: Report): void {
  if (v["cluster.ha.role"] === null) {
    report("cluster.ha.role", "is missing; ha_standby needs primary or standby");
  }
  const peer = v["cluster.ha.peer_addr"];
  if (peer === null && v["cluster.ha.peers"].length === 0) {
    report("cluster.ha.peer_addr", `is missing; set it, or ${name("cluster.ha.peers")}`);
  }
  if (peer !== null && v["cluster.ha.peers"].length > 0) {
    report("cluster.ha.peer_addr", `is set together with ${name("cluster.ha.peers")}; keep one`);
  }
  if (peer !== null && addressKey(peer) === ownAddressOf(v)) {
    report("cluster.ha.peer_addr", "is this node's own address");
  }
  checkPeerList(v, "cluster.ha.peers", report);
  if (v["cluster.ha.peers"].length > HA_NODES_MAX) {
    report("cluster.ha.peers", `lists more than ${HA_NODES_MAX} nodes`);
  }
  if (v["cluster.ha.failover_timeout"] <= v["cluster.ha.heartbeat_ms"]) {
    report("cluster.ha.failover_timeout", `must be longer than ${name("cluster.ha.heartbeat_ms")}`);
  }
  const contact = v["cluster.ha.contact_timeout"];
  if (
    contact !== null &&
    (contact < 3 * v["cluster.ha.heartbeat_ms"] || contact > v["cluster.ha.failover_timeout"])
  ) {
    const range = `three times ${name("cluster.ha.heartbeat_ms")} and ${name("cluster.ha.failover_timeout")}`;
    report("cluster.ha.contact_timeout", `must be between ${range}`);
  }
  // The primary's lease must last for two heartbeat intervals, plus a margin for clock drift.
  if (v["cluster.ha.lease_ttl"] < 3 * v["cluster.ha.heartbeat_ms"]) {
    const other = name("cluster.ha.heartbeat_ms");
    report("cluster.ha.lease_ttl", `must be at least three times ${other}`);
  }
  if (v["cluster.ha.sync_fallback"].kind !== "refuse" && v["cluster.ha.sync_mode"] !== "sync") {
    const only = `${name("cluster.ha.sync_mode")}=sync`;
    report("cluster.ha.sync_fallback", `has no effect without ${only}`, true);
  }
  if (v["cluster.ha.max_reconnect_backoff"] < v["cluster.ha.reconnect_interval"]) {
    const other = name("cluster.ha.reconnect_interval");
    report("cluster.ha.max_reconnect_backoff", `must not be shorter than ${other}`);
  }
  const arbiter = v["cluster.ha.arbiter"];
  if (arbiter !== "peer" && v["cluster.ha.arbiter_addr"].length === 0) {
    const cause = `${name("cluster.ha.arbiter")}=${arbiter} needs it`;
    report("cluster.ha.arbiter_addr", `is missing; ${cause}`);
  }
  if (arbiter === "witness" && v["cluster.ha.arbiter_addr"].length > 1) {
    report("cluster.ha.arbiter_addr", "lists several witnesses; set exactly one");
  }
  const members = [
    ownAddressOf(v),
    ...[...(peer ? [peer] : []), ...v["cluster.ha.peers"]].map(addressKey),
  ];
  const shared = v["cluster.ha.arbiter_addr"].find((one) => members.includes(addressKey(one)));
  if (arbiter !== "peer" && shared !== undefined) {
    const address = formatHostPort(shared);
    report("cluster.ha.arbiter_addr", `has ${address}, which is the address of a node of the pair`);
  }
  if (arbiter !== "etcd" && v["cluster.ha.arbiter_auth"].kind !== "none") {
    report("cluster.ha.arbiter_auth", `has no effect without ${name("cluster.ha.arbiter")}=etcd`);
  }
}

function checkRegions(v: Values, report: Report): void {
  const own = v["cluster.region_id"];
  if (own === null) report("cluster.region_id", "is missing; multi_region needs it");
  const remotes = v["cluster.remote_regions"];
  if (remotes.some((remote) => remote.id === own)) {
    report("cluster.remote_regions", `lists this node's own ${name("cluster.region_id")}`);
  }
  if (new Set(remotes.map(({ id }) => id)).size > REMOTE_REGIONS_MAX) {
    report("cluster.remote_regions", `lists more than ${REMOTE_REGIONS_MAX} regions`);
  }
  const regionOf = new Map<string, string>();
  for (const remote of remotes) {
    const address = addressKey(remote);
    const other = regionOf.get(address);
    if (other !== undefined && other !== remote.id) {
      report("cluster.remote_regions", `has ${address} in ${other} and in ${remote.id}`);
    }
    if (address === ownAddressOf(v)) {
      report("cluster.remote_regions", `gives ${remote.id} this node's own address ${address}`);
    }
    if (isWildcard(remote.host)) {
      report(
        "cluster.remote_regions",
        `has the wildcard address ${address}, which peers cannot connect to`,
      );
    }
    regionOf.set(address, remote.id);
  }
  if (v["cluster.primary_region"]) checkPrimaryRegion(v, report);
  else if (v["cluster.cross_region_mode"] === "semi_sync" && remotes.length === 0) {
    const only = `${name("cluster.cross_region_mode")}=semi_sync`;
    report("cluster.remote_regions", `is empty; ${only} needs another region`);
  }
}

const ACTIVE_ACTIVE_SETTINGS = [
  "cluster.conflict_strategy",
  "cluster.cross_region_mode",
  "cluster.cross_region_batch_size",
  "cluster.cross_region_batch_timeout",
  "cluster.cross_region_kept_changes",
  "cluster.region_clock_drift",
  "cluster.tombstone_retention",
] as const;

function checkPrimaryRegion(v: Values, report: Report): void {
  const setting = "cluster.primary_region";
  for (const other of ACTIVE_ACTIVE_SETTINGS) {
    const { kind, default: preset } = settingOf(other);
    if (v[other] === kind.parse(preset as string)) continue;
    const cause = `with ${name(setting)}, one region commits all writes and the others follow asynchronously`;
    report(other, `applies only to active-active regions: ${cause}. Unset it`);
  }
  const remotes = v["cluster.remote_regions"];
  if (v[setting] !== v["cluster.region_id"] && !remotes.some(({ id }) => id === v[setting])) {
    const known = `neither ${name("cluster.region_id")} nor in ${name("cluster.remote_regions")}`;
    report(setting, `names ${v[setting]}, which is ${known}; correct one of them`);
  } else if (remotes.length === 0 && v["cluster.raft.bootstrap"]) {
    const risk =
      "if this region loses its disks, it bootstraps a new cluster without asking the others";
    report("cluster.remote_regions", `is empty: ${risk}; list their nodes`, true);
  }
}

/**
 * Returns the address that peers connect to. A wildcard bind address is replaced by the machine's
 * external address if there is exactly one.
 * @returns undefined if only a wildcard is available
 */
export function advertisedAddress(v: Values, interfaces: readonly string[]): HostPort | undefined {
  const given = v["cluster.advertise_addr"];
  const bind = v["cluster.bind_addr"];
  const address = given ?? bind;
  if (!isWildcard(address.host)) return address;
  const [only, ...others] = interfaces;
  return given === null && only !== undefined && others.length === 0
    ? { host: only, port: bind.port }
    : undefined;
}
