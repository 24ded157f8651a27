import type { Lease } from "../../pkg/threads/index.ts";
import type { TestEngines } from "../harness/pool-engines.ts";

declare const lease: Lease<TestEngines["first"]>;

await lease.call("append", "a");
// @ts-expect-error The argument is a string.
await lease.call("append", () => {});

await lease.call("locate");
// @ts-expect-error The method has no arguments.
await lease.call("locate", []);
