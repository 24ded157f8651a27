import { ReplicationError } from "../../replication/errors.ts";

/** The command as a whole is too large, so splitting it helps. */
export class CommandSizeError extends ReplicationError {}
