import type { AdminContext } from "../../../admin/http/context.ts";
import type { MemberCalls, Service } from "../../service/index.ts";
import type { DumpOptions } from "../../transfer/database.ts";
import type { Registry } from "../../txn/index.ts";

/** The context of the routes that serve the database. */
export interface HttpContext extends AdminContext {
  readonly service: Service;
  /** The sessions of this node. Without it, the routes that list and stop them are not served. */
  readonly registry?: Registry | undefined;
  /** Without it, the requests of an explicit transaction are not forwarded to its node. */
  readonly memberCalls?: MemberCalls | undefined;
  /** Streams an export of the whole store. Without it, `/export` is not served. */
  readonly dump?: ((options: DumpOptions) => AsyncIterable<string>) | undefined;
}
