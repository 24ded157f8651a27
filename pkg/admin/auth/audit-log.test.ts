import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { LogFields, Logger } from "../../runtime/index.ts";
import { type AuditEntry, AuditLog } from "./audit-log.ts";

const WRONG = new ReplicationError("UNAUTHENTICATED", "wrong");
const SIGN_IN: AuditEntry = {
  event: "sign_in_failed",
  protocol: "http",
  address: "a",
  actor: "ann",
  action: "sign in",
  target: "n1",
};

function openLog() {
  const lines: LogFields[] = [];
  const logger: Logger = {
    log: (_level, event, _message, fields) => void lines.push({ event, ...fields }),
    child: () => logger,
  };
  const time = new VirtualTime();
  return { lines, time, audit: new AuditLog({ logger, timers: time }) };
}

describe("SV-10 the audit log", () => {
  it("logs other clients and events during a flood, and then counts what it omitted", async () => {
    const { lines, time, audit } = openLog();
    for (let n = 0; n < 1_000; n += 1) audit.failed(SIGN_IN, WRONG);
    expect(lines.splice(0)).toHaveLength(10);
    audit.failed({ ...SIGN_IN, address: "b" }, WRONG);
    audit.failed({ ...SIGN_IN, actor: "bob" }, WRONG);
    audit.failed({ ...SIGN_IN, event: "access_denied" }, WRONG);
    expect(lines.splice(0)).toHaveLength(3);
    await time.advance(60_000);
    expect(lines.splice(0)).toMatchObject([
      { event: "audit_suppressed", omitted: "sign_in_failed", address: "a", count: 990 },
    ]);
    audit.failed(SIGN_IN, WRONG);
    expect(lines).toMatchObject([{ ...SIGN_IN, outcome: "UNAUTHENTICATED" }]);
  });

  it("bounds a flood from many addresses, and accounts for it when it closes", () => {
    const { lines, audit } = openLog();
    for (let n = 0; n < 50_000; n += 1) audit.failed({ ...SIGN_IN, address: `${n % 999}` }, WRONG);
    audit.close();
    expect(lines.length).toBeLessThanOrEqual(1_101);
    expect(lines.reduce((sum, { count = 1 }) => sum + Number(count), 0)).toBe(50_000);
  });

  it("never omits an action that has or may have taken effect", () => {
    const { lines, audit } = openLog();
    const entry: AuditEntry = { ...SIGN_IN, event: "user_command" };
    for (let n = 0; n < 100; n += 1) {
      audit.failed(entry, new ReplicationError("FORBIDDEN", "no role"));
      audit.failed(entry, new ReplicationError("COMMIT_UNKNOWN", "timeout"));
      audit.succeeded(entry);
    }
    const count = (outcome: string) => lines.filter((line) => line.outcome === outcome).length;
    expect(["FORBIDDEN", "unknown", "ok"].map(count)).toEqual([10, 100, 100]);
  });
});
